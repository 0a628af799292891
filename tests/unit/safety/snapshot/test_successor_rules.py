"""What replaces an evicted pod, and where that fits, as tables. The objects are decoded from the API server's JSON."""

import json

import msgspec
from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.maintenance.cases import NOW, THREE, bind_to, seen
from zktui.clients.kube.codec import decode, structs
from zktui.core.interfaces import NoResponse, Rejection, Success
from zktui.core.kube.labels import Requirement, Selector
from zktui.core.kube.objects import (
    HOSTNAME_TOPOLOGY,
    REVISION_LABEL,
    AttachLimits,
    PersistentVolume,
    PodTemplate,
    Taint,
    VolumeClaim,
)
from zktui.safety.snapshot.cluster_snapshot import RevisionKey
from zktui.safety.snapshot.revisions import read_revisions
from zktui.safety.snapshot.scheduling import placement
from zktui.safety.snapshot.scheduling.pod_affinity import list_required_queries
from zktui.safety.snapshot.scheduling.scheduling_state import build_drain_state
from zktui.safety.snapshot.scheduling.successor import Templates

REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
LABELS = {"app": "zk"}
ANYWHERE = ("node-2", "node-3", "node-4")


def to_struct(body, wire_type):
    return msgspec.json.decode(json.dumps(body), type=wire_type)


def make_case(running, template, *, old=None, revision="one", resized=False, labels=LABELS, **statefulset):
    """Return a case in which zk-0 runs with one spec, and the revision `two` has another. `old` is that of `one`."""
    owner = {"kind": "StatefulSet", "name": "zk", "uid": "sts-zk", "controller": True}
    metadata = {
        "namespace": "default",
        "name": "zk-0",
        "uid": "uid-zk-0",
        "generation": 2 if resized else 1,
        "labels": {**LABELS, REVISION_LABEL: revision},
        "ownerReferences": [owner],
    }
    body = {"metadata": metadata, "spec": {"nodeName": "node-1", **running}, "status": {"phase": "Running"}}
    pod = decode.decode_pod(to_struct(body, structs.Pod))

    new = decode_template(template, labels)
    case = THREE.remove("zk-0", "zk-1", "zk-2").add(pod)
    case = case.statefulset(template=new.spec, template_labels=new.labels, update_revision="two", **statefulset)
    if old is None:
        return case
    return case.also_read(revisions={RevisionKey("default", "one"): seen(decode_template(old, LABELS))})


def decode_template(spec, labels):
    body = {"data": {"spec": {"template": {"$patch": "replace", "metadata": {"labels": labels}, "spec": spec}}}}
    return decode.decode_revision_template(to_struct(body, structs.ControllerRevision))


def find_successor(case):
    successor = Templates.from_snapshot(case.snapshot).build_successor(case.get_pod("zk-0"))
    assert Templates.from_snapshot(case.snapshot).build_successor(successor) == successor
    return successor


def find_nodes(case):
    return placement.find_placement(case.get_pod("zk-0"), build_drain_state(case.snapshot, "node-1")).nodes


def on(node):
    return {"nodeSelector": {HOSTNAME_TOPOLOGY: node}}


def avoiding(*nodes):
    expressions = [{"key": HOSTNAME_TOPOLOGY, "operator": "NotIn", "values": [node]} for node in nodes]
    return {"affinity": {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": [{"matchExpressions": expressions}]}}}}


def apart(**term):
    term = {"topologyKey": HOSTNAME_TOPOLOGY, "labelSelector": {"matchLabels": LABELS}, **term}
    return {"affinity": {"podAntiAffinity": {REQUIRED: [term]}}}


def spread(**fields):
    constraint = {"maxSkew": 1, "topologyKey": HOSTNAME_TOPOLOGY, "whenUnsatisfiable": "DoNotSchedule", **fields}
    return {"topologySpreadConstraints": [constraint]}


def with_fellow(case, revision="one", **spec):
    """Add zk-1 on node-2."""
    fellow = THREE.get_pod("zk-1")
    spec = replace(fellow.spec, anti_affinity=(), **spec)
    return case.add(replace(fellow, labels={**LABELS, REVISION_LABEL: revision}, spec=spec))


def tainted(case):
    return case.node("node-2", taints=(Taint("pool", "NoSchedule"),))


TOLERANT = {"tolerations": [{"key": "pool", "operator": "Exists"}]}
BY_REVISION = {"matchLabelKeys": [REVISION_LABEL]}
ON_HOST_NETWORK = {"hostNetwork": True, "containers": [{"name": "zk", "ports": [{"containerPort": 2181}]}]}
CLIENT_PORT = decode_template(ON_HOST_NETWORK, LABELS).spec.host_ports
NOT_NODE_2 = ("node-3", "node-4")


@for_each(
    {
        "next revision adds a node selector": (make_case({}, on("node-3")), ("node-3",)),
        "next revision drops a node selector": (make_case(on("node-1"), {}), ANYWHERE),
        "next revision drops a node affinity": (make_case(avoiding("node-2"), {}), ANYWHERE),
        "next revision adds an anti-affinity": (with_fellow(make_case({}, apart())), NOT_NODE_2),
        "next revision drops an anti-affinity": (with_fellow(make_case(apart(), {})), ANYWHERE),
        "next revision adds a toleration": (tainted(make_case({}, TOLERANT)), ANYWHERE),
        "host network makes each port a host port": (
            with_fellow(make_case({}, ON_HOST_NETWORK), host_ports=CLIENT_PORT),
            NOT_NODE_2,
        ),
        "same revision keeps the pod's rules": (make_case(on("node-3"), {}, revision="two"), ("node-3",)),
        "resize keeps the pod's rules": (make_case(on("node-3"), {}, revision="two", resized=True), ("node-3",)),
        "unread StatefulSet leaves the pod as it is": (
            make_case({}, on("node-3")).also_read(statefulsets={}),
            ANYWHERE,
        ),
        "pod below the partition keeps its revision": (make_case({}, on("node-3"), partition=1), ANYWHERE),
        "OnDelete ignores a partition": (
            make_case({}, on("node-3"), partition=1, update_strategy="OnDelete"),
            ("node-3",),
        ),
        "updated pod below the partition goes back": (
            make_case(on("node-3"), on("node-3"), old=on("node-4"), revision="two", partition=1),
            ("node-4",),
        ),
        "updated pod stays as it is if the current revision is unread": (
            make_case(on("node-3"), on("node-3"), revision="two", partition=1),
            ("node-3",),
        ),
        "extra toleration counts as injected if the revision is unread": (tainted(make_case(TOLERANT, {})), ANYWHERE),
        "injected toleration stays": (tainted(make_case(TOLERANT, {}, old={})), ANYWHERE),
        "dropped toleration goes": (tainted(make_case(TOLERANT, {}, old=TOLERANT)), NOT_NODE_2),
        "injected node selector stays": (make_case(on("node-3"), {}, old={}), ("node-3",)),
        "injected anti-affinity stays": (with_fellow(make_case(apart(), {}, old={})), NOT_NODE_2),
        "injected node affinity stays": (make_case(avoiding("node-2"), {}, old={}), NOT_NODE_2),
        "injected node affinity narrows the new one": (
            make_case(avoiding("node-2", "node-3"), avoiding("node-4"), old=avoiding("node-2")),
            ("node-2",),
        ),
        "anti-affinity by revision ignores the old revision": (
            with_fellow(make_case({}, apart(**BY_REVISION))),
            ANYWHERE,
        ),
        "anti-affinity by revision avoids the new revision": (
            with_fellow(make_case({}, apart(**BY_REVISION)), "two"),
            NOT_NODE_2,
        ),
        "anti-affinity against other revisions ignores the new one": (
            with_fellow(make_case({}, apart(mismatchLabelKeys=[REVISION_LABEL])), "two"),
            ANYWHERE,
        ),
        "new label escapes another pod's anti-affinity": (
            make_case({}, {}, labels={"app": "new"}).add(THREE.get_pod("zk-1")),
            ANYWHERE,
        ),
    }
)
def test_nodes_for_the_successor(case, expected):
    assert find_nodes(case) == expected
    assert find_successor(case).uid == "uid-zk-0"


@for_each(
    {
        "selector counts the fellow": row(spread(labelSelector={"matchLabels": LABELS}), counts=True),
        "empty selector counts no pod": row(spread(labelSelector={}), counts=False),
        "missing selector counts no pod": row(spread(), counts=False),
        "matchLabelKeys fills an empty selector": row(spread(labelSelector={}, **BY_REVISION), counts=True),
        "key that the pod lacks leaves it empty": row(spread(labelSelector={}, matchLabelKeys=["x"]), counts=False),
        "matchLabelKeys does not fill a missing selector": row(spread(**BY_REVISION), counts=False),
    }
)
def test_spread_in_the_pod_and_in_the_template(case, counts):
    for variant in (make_case(case, case, revision="two"), make_case({}, case)):
        assert find_nodes(with_fellow(variant, "two")) == (NOT_NODE_2 if counts else ANYWHERE)

        unread = build_drain_state(variant.also_read(pods_by_node={}).snapshot, "node-1")
        assert bool(list_required_queries(variant.get_pod("zk-0"), unread)) is counts


def test_empty_spread_selector_still_needs_the_topology_key():
    assert find_nodes(make_case({}, spread(labelSelector={}, topologyKey="rack"))) == ()


def container(cpu=None, name="zk", kind="requests"):
    return {"name": name, "resources": {kind: {"cpu": f"{cpu}m"}} if cpu else {}}


def asking(cpu=None, *others, **spec):
    return {"containers": [container(cpu), *others], **spec}


PROXY = container(50, "proxy")
NATIVE_PROXY = {**PROXY, "restartPolicy": "Always"}
RESIZED = {"revision": "two", "resized": True}


@for_each(
    {
        "next revision asks for more": (make_case(asking(100), asking(300)), 300),
        "next revision asks for less": (make_case(asking(300), asking(100)), 100),
        "limit without a request is the request": (
            make_case(asking(100), {"containers": [container(400, kind="limits")]}),
            400,
        ),
        "next revision adds a container": (make_case(asking(100), asking(100, PROXY)), 150),
        "injected sidecar stays": (make_case(asking(100, PROXY), asking(300)), 350),
        "injected native sidecar adds to the init phase": (
            make_case(asking(100, initContainers=[NATIVE_PROXY]), asking(100, initContainers=[container(500, "i")])),
            550,
        ),
        "dropped sidecar goes": (make_case(asking(100, PROXY), asking(300), old=asking(100, PROXY)), 300),
        "overhead stays": (make_case(asking(100, overhead={"cpu": "20m"}), asking(300)), 320),
        "default of a LimitRange stays": (make_case(asking(100), asking()), 100),
        "dropped request goes": (make_case(asking(100), asking(), old=asking(100)), 0),
        "pod-level request replaces the sum": (
            make_case(asking(100), asking(100, resources={"requests": {"cpu": "1"}})),
            1000,
        ),
        "webhook's change stays in the same revision": (make_case(asking(700), asking(100), revision="two"), 700),
        "webhook's change stays if the template's request does": (
            make_case(asking(700), asking(100), old=asking(100)),
            700,
        ),
        "resize up is undone": (make_case(asking(700, PROXY), asking(100), **RESIZED), 150),
        "resize down is undone": (make_case(asking(100), asking(700), **RESIZED), 700),
        "resize keeps the default of a LimitRange": (make_case(asking(100), asking(), **RESIZED), 100),
        "resize below the partition goes back to the current revision": (
            make_case(asking(700), asking(300), old=asking(100), resized=True, partition=1),
            100,
        ),
    }
)
def test_requested_cpu(case, expected):
    assert find_successor(case).spec.cpu == expected


HIGH = {"priority": 1000, "priorityClassName": "high"}


@for_each(
    {
        "same class": (make_case(HIGH, {"priorityClassName": "high"}), True),
        "default class": (make_case(HIGH, {}), True),
        "another class has an unknown priority": (make_case(HIGH, {"priorityClassName": "low"}), False),
        "dropped class": (make_case(HIGH, {}, old={"priorityClassName": "high"}), False),
    }
)
def test_successor_can_preempt(case, expected):
    spec = find_successor(case).spec
    assert (spec.priority, spec.can_preempt) == (1000, expected)


def with_local_volume(source):
    """Return a case whose pod has a PVC of this source, with a volume on node-1."""
    spec = {"volumes": [{"name": "data", **source}]}
    claims = {"default": seen((VolumeClaim("default", "zk-0-data", "claim", "pv"),))}
    volumes = seen((PersistentVolume("pv", "pv", bind_to("node-1"), driver="lvm"),))
    return make_case(spec, {}).also_read(claims=claims, volumes=volumes)


EPHEMERAL = with_local_volume({"ephemeral": {}})
NO_ATTACHMENTS = seen((AttachLimits("node-2", {"lvm": 0}),))


@for_each(
    {
        "PVC that only the pod has pins it": (
            with_local_volume({"persistentVolumeClaim": {"claimName": "zk-0-data"}}),
            (),
        ),
        "ephemeral volume does not": (EPHEMERAL, ANYWHERE),
        "ephemeral volume need not be read": (EPHEMERAL.also_read(claims={}), ANYWHERE),
        "ephemeral volume of a Deployment's pod does not pin it": (EPHEMERAL.also_read(statefulsets={}), ANYWHERE),
        "new ephemeral volume needs an attachment": (EPHEMERAL.also_read(attach_limits=NO_ATTACHMENTS), NOT_NODE_2),
        "Pending pod keeps its ephemeral volume": (EPHEMERAL.pod("zk-0", node="", phase="Pending"), ()),
    }
)
def test_volumes(case, expected):
    assert find_nodes(case) == expected


def test_pod_is_its_own_successor_if_nothing_differs():
    assert Templates.from_snapshot(THREE.snapshot).build_successor(THREE.pods[0]) is THREE.pods[0]


def test_every_search_places_the_successor():
    case = make_case({}, on("node-3"))
    pod = case.get_pod("zk-0")
    state = build_drain_state(case.snapshot, "node-1")
    assert placement.find_first_node(pod, state) == "node-3"
    assert list(placement.iter_candidate_nodes([pod], case.nodes, state)) == ["node-3"]
    assert placement.find_unfit_nodes(pod, state) == {"node-1", "node-2", "node-4"}

    cordoned = case.cordoned_by("", "node-2").cordoned_by("", "node-3")
    assert placement.find_uncordon_candidates(pod, cordoned.snapshot) == ("node-3",)

    with_victim = build_drain_state(with_fellow(case, priority=-1).snapshot, "node-1")
    assert list(placement.iter_preemption_nodes(pod, with_victim)) == []


@for_each({"added anti-affinity": (make_case({}, apart()), 1), "dropped anti-affinity": (make_case(apart(), {}), 0)})
def test_move_leaves_the_successor_on_the_node(case, expected):
    state = build_drain_state(case.snapshot, "node-1").move(case.get_pod("zk-0"), "node-3")
    assert state.pods_by_node["node-3"] == (replace(find_successor(case), node="node-3"),)
    assert len(state.repelling_pods) == expected


def test_spread_by_revision_selects_the_next_one():
    successor = find_successor(make_case({}, spread(labelSelector={}, **BY_REVISION)))
    assert successor.spec.spread[0].selector == Selector((Requirement(REVISION_LABEL, "In", ("two",)),))


class FakeRevisions:
    def __init__(self, *, is_allowed, reply):
        self.is_allowed = is_allowed
        self.reply = reply
        self.requests = []

    async def check_access(self, verb, resource, namespace, name):
        self.requests.append("review")
        return Success(self.is_allowed, NOW)

    async def get_revision_template(self, namespace, name):
        self.requests.append(name)
        return self.reply


STAGED = make_case({}, {})


@for_each(
    {
        "unchanged members need no request": row(THREE, requests=[]),
        "resized member of the newest revision needs none": row(make_case({}, {}, **RESIZED), requests=[]),
        "earlier revision is read once": row(STAGED, requests=["review", "one"]),
        "missing revision is read once": row(STAGED, reply=Rejection(404, "", "", NOW), requests=["review", "one"]),
        "failed read is repeated": row(STAGED, reply=NoResponse("timed out", NOW), requests=["review", "one"] * 2),
        "nothing is read without permission": row(STAGED, is_allowed=False, requests=["review"]),
    },
    is_allowed=True,
    reply=Success(PodTemplate(), NOW),
)
async def test_requests_for_two_snapshots(case, is_allowed, reply, requests):
    cluster = FakeRevisions(is_allowed=is_allowed, reply=reply)
    revisions = await read_revisions(cluster, case.snapshot, case.pods)
    await read_revisions(cluster, replace(case.snapshot, revisions=revisions), case.pods)
    assert cluster.requests == requests
