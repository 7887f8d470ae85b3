"""The clusters of `make demo`, `make reshard-demo`, `make coordination-demo`, `make bank-demo` and
`make up`.

Needs Debian 12's /usr/bin/python3 and its standard library, nothing else.
"""
