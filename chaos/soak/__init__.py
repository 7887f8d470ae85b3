"""Runs the chaos suite for hours on one cluster whose data ages (docs/soak.md)."""
