"""What Flotilla ships from Debian, and which of it has known vulnerabilities."""
