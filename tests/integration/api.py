"""The API as Python modules, which the tests share with everything else that speaks it."""

from chaos.clusters.python_api import SOURCE, api, error_of, generate  # noqa: F401
