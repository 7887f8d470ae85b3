"""Rehearsals on real processes: of intruders, of a total loss, and of an upgrade."""
