"""Upgrades a cluster from the last release under load, and takes it back."""
