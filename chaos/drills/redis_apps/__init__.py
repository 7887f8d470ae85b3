"""Debian's Redis libraries, unchanged, while a shard is split and a leader is killed."""
