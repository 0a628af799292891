"""Makes the shared demo cluster fixture available to the tour tests."""

from tests.embedded.conftest import cluster

__all__ = ["cluster"]
