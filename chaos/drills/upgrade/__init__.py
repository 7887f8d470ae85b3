"""Upgrades a cluster from each release under load, and takes it back."""
