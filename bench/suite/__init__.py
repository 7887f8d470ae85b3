"""Flotilla beside etcd on this machine: `make bench` and `make bench-full`."""
