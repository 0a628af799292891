from tests.scenarios.conftest import cluster, folder

__all__ = ["cluster", "folder"]
