"""Tries every door of a cluster of its own: make security-test."""
