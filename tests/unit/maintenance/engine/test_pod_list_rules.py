"""The listing of a node's pods as tables."""

from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.maintenance.cases import DENIED, FAILED, NOW, THREE, make_other_pod, seen
from zktui.core.kube.objects import Container, OwnerReference, PodSpec, Toleration
from zktui.maintenance.engine.nodes.pod_list import ListingError, ListingFailure, list_pods
from zktui.maintenance.model.run import PodStep
from zktui.safety.model.unknown_servers import ReplacementTracker
from zktui.safety.snapshot.cluster_snapshot import Observation, OwnerKey

UNREAD, NEEDS_USER, NEEDS_REVIEW = ListingFailure
TOLERANT = PodSpec(tolerations=(Toleration(operator="Exists"),))
SERVER_SPEC = PodSpec(containers=(Container("zookeeper", "zookeeper:3.9"),))
BARE, DATABASE = make_other_pod("bare", owner=None), make_other_pod("db-0", "StatefulSet")
WEB = THREE.add(make_other_pod("web-1"))
NEW_MEMBER = make_other_pod("new-0", owner=OwnerReference("StatefulSet", "new", "sts-new"))
NEW_STATEFULSET = {"default": seen((replace(THREE.ensemble.statefulset, name="new", uid="sts-new"),))}


def list_node(case):
    ctx = case.context
    return list_pods(ctx.state, ctx.snapshot, ctx.node)


def get_run(case, name):
    return next(pod for pod in list_node(case).pods if pod.key.name == name)


def with_agent(*reads):
    """Add a pod of a DaemonSet. The first read is of that DaemonSet, and the others are of other owners."""
    owners = {OwnerKey("default", "DaemonSet", "ab"[n]): Observation(NOW, **read) for n, read in enumerate(reads)}
    return THREE.add(make_other_pod("a-1", "DaemonSet")).also_read(owners=owners)


def with_server(case, name, **fields):
    """Add a ZooKeeper server of no known ensemble, whose eviction the user has acknowledged."""
    codes = case.options.acknowledged | {f"unknown-zookeeper:default/{name}"}
    return case.add(make_other_pod(name, spec=SERVER_SPEC, **fields)).given(acknowledged=codes)


def after_server(step, name="zoo-2", siblings=()):
    """A server that was not acknowledged is on the node, and the run has `zoo-1` of another node at this step."""
    case = THREE.add(make_other_pod("zoo-1", node="node-4"), make_other_pod(name, spec=SERVER_SPEC))
    tracker = ReplacementTracker("uid-zoo", siblings=frozenset({"uid-zoo-1", *siblings}))
    return case.track("zoo-1", step, on="node-4", unknown_server=tracker)


@for_each(
    {
        "pods unreadable": (THREE.read("pods_by_node", FAILED), UNREAD),
        "member of another ensemble": (THREE.add(NEW_MEMBER).also_read(statefulsets=NEW_STATEFULSET), NEEDS_REVIEW),
        "member of another ensemble outweighs a bare pod": (
            THREE.add(BARE, NEW_MEMBER).also_read(statefulsets=NEW_STATEFULSET),
            NEEDS_REVIEW,
        ),
        "pod of another StatefulSet": (THREE.add(DATABASE), None),
        "pod of an unreadable StatefulSet": (THREE.add(DATABASE).read("statefulsets", FAILED), UNREAD),
        "unselected pod needs no read of its StatefulSet": (
            THREE.add(DATABASE).read("statefulsets", FAILED).given(pod_selector="app=zk"),
            None,
        ),
        "pod of a ReplicaSet needs no read of StatefulSets": (WEB.read("statefulsets", FAILED), None),
        "bare pod": (THREE.add(BARE), NEEDS_USER),
        "DaemonSet unreadable": (with_agent(FAILED), UNREAD),
        "DaemonSet forbidden": (with_agent(DENIED), NEEDS_USER),
        "forbidden DaemonSet outweighs an unreadable owner": (with_agent(DENIED, FAILED), NEEDS_USER),
        "replacement of an evicted server": (after_server(PodStep.DELETED), None),
        "new server whose owner has had none evicted yet": (after_server(PodStep.PENDING), NEEDS_USER),
        "sibling of an evicted server": (after_server(PodStep.DELETED, siblings=("uid-zoo-2",)), NEEDS_USER),
        "server unrelated to the evicted server": (after_server(PodStep.DELETED, "other-1"), NEEDS_USER),
    }
)
def test_why_a_listing_fails(case, expected):
    listing = list_node(case)
    assert (listing.failure if isinstance(listing, ListingError) else None) is expected


MOVED = THREE.add(make_other_pod("old-1"), make_other_pod("web-1")).track("zk-1").track("old-1").remove("old-1")


@for_each(
    {
        "members last": (WEB, ["web-1", "zk-0"]),
        "servers after other pods, and bare ones last": (
            with_server(with_server(WEB.given(force=True), "a", owner=None), "b-1"),
            ["web-1", "b-1", "a", "zk-0"],
        ),
        "deleted pods stay listed": (MOVED, ["old-1", "web-1", "zk-1", "zk-0"]),
    }
)
def test_pods_are_listed_in_eviction_order(case, expected):
    assert [pod.key.name for pod in list_node(case).pods] == expected


@for_each(
    {
        "ordinary pod keeps its step": row(WEB.track("web-1", PodStep.TERMINATING), step=PodStep.TERMINATING),
        "member keeps its step": row(THREE.track("zk-0", PodStep.TERMINATING), pod="zk-0", step=PodStep.TERMINATING),
        "unselected pod is ignored with a note": row(WEB.given(pod_selector="app=zk"), step=PodStep.IGNORED),
    },
    pod="web-1",
)
def test_step_of_a_listed_pod(case, pod, step):
    run = get_run(case, pod)
    assert run.step is step and bool(run.note) is (step is PodStep.IGNORED)


TRACKER, WITH_SIBLINGS = ReplacementTracker("uid-web"), ReplacementTracker("uid-web", siblings=frozenset({"uid-web-1"}))


@for_each(
    {
        "ordinary pod is not tracked": row(WEB),
        "pod that tolerates the cordon is tracked": row(WEB.pod("web-1", spec=TOLERANT), tracker=TRACKER),
        "unselected tolerant pod is not tracked": row(WEB.pod("web-1", spec=TOLERANT).given(pod_selector="app=zk")),
        "unknown server is tracked as a server": row(with_server(THREE, "web-1"), unknown_server=TRACKER),
        "unknown server keeps its recorded siblings": row(
            with_server(THREE, "web-1").track("web-1", unknown_server=WITH_SIBLINGS), unknown_server=WITH_SIBLINGS
        ),
    },
    tracker=None,
    unknown_server=None,
)
def test_whose_replacement_is_tracked(case, tracker, unknown_server):
    run = get_run(case, "web-1")
    assert (run.tracker, run.unknown_server) == (tracker, unknown_server)


def test_pod_is_new_unless_it_was_planned_or_listed_or_stays():
    case = WEB.add(make_other_pod("web-2"), make_other_pod("static", mirror=True)).track("web-2").planned_for()
    ctx = case.at(name="node-4").second.context
    other, own = ctx.run.plan.nodes
    ctx.update_run(plan=replace(ctx.run.plan, nodes=(replace(other, members=()), own)))
    assert [pod.key.name for pod in list_pods(ctx.state, ctx.snapshot, ctx.node).new_pods] == ["web-1"]
