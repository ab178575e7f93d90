"""Where streams take their items from, and how code outside of programs reads a stream."""
