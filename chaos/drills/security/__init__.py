"""Tries every door of a cluster of its own: scripts/security-test."""
