"""The namespaces in which a review asks for the right to evict."""

from types import SimpleNamespace

from tests.tables import for_each, row
from tests.unit.maintenance.cases import NOW, THREE, make_other_pod, seen
from zktui.core.interfaces import Success
from zktui.maintenance.rules.drain_filters import build_eviction_test
from zktui.safety.snapshot.cluster_snapshot import OwnerKey
from zktui.safety.snapshot.permissions import read_permissions
from zktui.safety.snapshot.scope import SnapshotScope

WEB = THREE.add(make_other_pod("web-1", namespace="apps"))
AGENT = THREE.add(make_other_pod("agent-1", "DaemonSet", namespace="apps"))
DAEMONSET = OwnerKey("apps", "DaemonSet", "agent")


@for_each(
    {
        "evicted pod": row(WEB, namespaces=["apps", "default"]),
        "node without a member": row(WEB.remove("zk-0"), namespaces=["apps"]),
        "DaemonSet's pod stays": row(AGENT.also_read(owners={DAEMONSET: seen(True)})),
        "pod of a deleted DaemonSet is evicted with --force": row(
            AGENT.also_read(owners={DAEMONSET: seen(False)}).given(force=True), namespaces=["apps", "default"]
        ),
        "bare pod is evicted with --force": row(
            WEB.pod("web-1", owner=None).given(force=True), namespaces=["apps", "default"]
        ),
        "static pod stays": row(WEB.pod("web-1", mirror=True)),
        "pod outside --pod-selector stays": row(WEB.given(pod_selector="app=zk")),
        "terminating pod needs no eviction": row(WEB.terminating("web-1")),
        "invalid --pod-selector evicts nothing": row(WEB.given(pod_selector="a in ("), namespaces=[]),
    },
    namespaces=["default"],
)
async def test_right_to_evict_is_needed_only_where_a_pod_is_evicted(case, namespaces):
    asked = []

    async def check_access(verb, resource, namespace="", subresource="", name=""):
        if subresource == "eviction":
            asked.append(namespace)
        return Success(True, NOW)

    scope = SnapshotScope((case.ensemble,), ("node-1",))
    await read_permissions(
        SimpleNamespace(check_access=check_access), scope, case.snapshot, build_eviction_test(case.options)
    )
    assert asked == namespaces
