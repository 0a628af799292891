"""Users of the real cluster who have only the given roles."""

from collections.abc import Generator
from contextlib import contextmanager

from tests.e2e.scenario_cluster import RealCluster
from tests.scenarios.faults import RbacFaultInjector


@contextmanager
def user_with_roles(live_cluster: RealCluster, role: str, *extra_roles: str) -> Generator[RbacFaultInjector]:
    user = RbacFaultInjector(live_cluster, role, *extra_roles)
    try:
        yield user
    finally:
        user.close()
