"""Records and their codecs: what an app sends and reads, and how."""
