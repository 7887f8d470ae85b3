"""Debian's Redis libraries and job queues, unchanged, under faults."""
