"""Runs the checks of `make test` and its relatives (docs/testing.md)."""
