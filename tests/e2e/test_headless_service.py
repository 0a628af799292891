"""No member is evicted after the deletion of the headless Service, although CoreDNS still has names in its cache."""

import asyncio
import json
import time

import pytest

from tests.e2e.users import user_with_roles
from tests.scenarios.cluster import wait_for
from tests.scenarios.extra_ensembles import EXIT_NO_GO, SHORT_WAIT_FLAGS, run_kubectl
from tests.scenarios.waits import index_members, restore_cluster, wait_for_healthy, wait_for_member_names

CACHE_SECONDS = 30
SERVICE_NAME = "zk-hs.default.svc.cluster.local"
MEMBERS = ("zk-0", "zk-1", "zk-2")
RUN_FLAGS = ("--yes", "--timeout", "20s", *SHORT_WAIT_FLAGS)


def resolves(cluster, pod, name):
    return cluster.kubectl("exec", pod, "--", "getent", "ahosts", name).code == 0


def resolves_member(cluster, member):
    peer = next(other for other in MEMBERS if other != member)  # A pod finds its own name in /etc/hosts.
    return resolves(cluster, peer, f"{member}.{SERVICE_NAME}")


def list_uids(cluster):
    return {name: member["uid"] for name, member in index_members(wait_for_healthy(cluster)).items()}


def wait_for_go(cluster, node):
    wait_for("a plan without stops", lambda: cluster.zktui("maintain", node, "--plan").code == 0, interval=1.0)


def assert_refused(result):
    assert result.code == EXIT_NO_GO, result
    assert "--acknowledge peer-connections" in result.out + result.err, result


async def delete_service_and_wait(cluster, delays):
    """Delete the Service while the members' names are cached, and yield at each delay after the deletion."""
    assert all(resolves_member(cluster, member) for member in MEMBERS)
    run_kubectl(cluster, "delete", "service", "zk-hs")
    deleted_at = time.monotonic()
    for delay in delays:
        await asyncio.sleep(deleted_at + delay - time.monotonic())
        yield


@pytest.fixture
def restore_service(live_cluster, tmp_path):
    """Return a function that creates the Service again. The next test finds no failed lookup in the cache."""
    service = json.loads(run_kubectl(live_cluster, "get", "service", "zk-hs", "-o", "json", "--show-managed-fields"))
    del service["metadata"]["resourceVersion"]
    path = tmp_path / "service.json"
    path.write_text(json.dumps(service))

    def restore():
        if live_cluster.kubectl("get", "service", "zk-hs").code != 0:
            run_kubectl(live_cluster, "create", "-f", str(path))

    yield restore
    restore()
    wait_for("the Service's name", lambda: resolves(live_cluster, "zk-0", SERVICE_NAME), interval=1.0)
    wait_for_member_names(live_cluster)
    restore_cluster(live_cluster)


async def test_leader_stays_at_any_delay_until_the_service_is_restored(live_cluster, restore_service):
    uids = list_uids(live_cluster)
    node = live_cluster.find_member("leader")["node"]
    wait_for_go(live_cluster, node)  # This also puts the Service's own name into the cache.

    async for _ in delete_service_and_wait(live_cluster, delays=(0, 8, 20, CACHE_SECONDS + 1)):
        assert_refused(live_cluster.zktui("maintain", node, *RUN_FLAGS))
    assert live_cluster.zktui("maintain", node, "--plan", "--acknowledge", "peer-connections").code == 0
    assert list_uids(live_cluster) == uids

    restore_service()
    wait_for_go(live_cluster, node)


@pytest.mark.weekly
@pytest.mark.usefixtures("restore_service")
@pytest.mark.parametrize("delay", [1, 10])
async def test_services_name_stops_a_user_who_may_not_read_the_service(live_cluster, delay):
    uids = list_uids(live_cluster)
    leader = live_cluster.find_member("leader")
    with user_with_roles(live_cluster, "zktui-maintain", "zktui-check") as user:
        user.deny("get", "services")
        await asyncio.sleep(CACHE_SECONDS + 1)  # Only the members' names are to be in the cache.
        async for _ in delete_service_and_wait(live_cluster, delays=(delay,)):
            assert resolves_member(live_cluster, leader["pod"])
            assert_refused(await user.zktui("maintain", leader["node"], *RUN_FLAGS))
    assert list_uids(live_cluster) == uids


@pytest.mark.weekly
@pytest.mark.usefixtures("restore_service")
async def test_rollout_and_drill_are_refused_while_all_names_are_cached(live_cluster):
    uids = list_uids(live_cluster)
    assert resolves(live_cluster, "zk-0", SERVICE_NAME)
    async for _ in delete_service_and_wait(live_cluster, delays=(0,)):
        assert_refused(live_cluster.zktui("rollout", "restart", "zk", "--yes"))
        assert_refused(live_cluster.zktui("drill", "process", "zk-0", "--yes"))
    assert list_uids(live_cluster) == uids
