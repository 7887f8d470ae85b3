"""Benchmarks. The Python part is in suite/."""
