"""Starts the clusters of tests, demos, drills, benchmarks and chaos runs (docs/testing.md)."""
