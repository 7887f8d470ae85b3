"""make migration-test, and what the integration tests of `flotilla copy` share with it."""
