"""The tarball: the programs with all their libraries, for any Linux distribution."""
