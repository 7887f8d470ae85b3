"""Applies to all Python tests."""

from chaos.clusters import environment

environment.isolate()
