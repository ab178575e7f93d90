"""Pictures of flows: the layout (`shapes`) and its text for Mermaid (`mermaid`)."""
