"""One moment of a healthy cluster and of a run on it, from which each test of a rule differs in one thing.

Nothing is simulated, so a case can be a state that a simulated run passes through too quickly, or never reaches.
"""

import dataclasses
from collections.abc import Mapping
from functools import partialmethod

from msgspec.structs import asdict, replace

from tests.unit.core.builders import make_budget, make_config, make_pod, make_report, make_statefulset
from zktui.core.interfaces import Success
from zktui.core.kube.labels import Requirement, Selector
from zktui.core.kube.objects import (
    HOSTNAME_TOPOLOGY,
    AffinityTerm,
    ContainerExit,
    Lease,
    Node,
    NodeInfo,
    OwnerReference,
    PersistentVolume,
    PodSpec,
    VolumeClaim,
)
from zktui.core.zookeeper.peer_paths import PathResult, PathStatus
from zktui.core.zookeeper.types import DataDirs, Ensemble, PeerAddress, ServerMode
from zktui.maintenance.engine.lifecycle import lease_renewal
from zktui.maintenance.model.options import NO_HOLD, Options
from zktui.maintenance.model.plan import NodePlan, Plan
from zktui.maintenance.model.run import NodeRun, PodRun, PodStep, Run
from zktui.maintenance.planner.build_plan import build_plan
from zktui.maintenance.state import effects
from zktui.maintenance.state.lease_record import decode_record
from zktui.maintenance.state.node_annotations import build_cordon_annotations
from zktui.maintenance.state.run_state import LeaseState, MachineState, StepContext
from zktui.maintenance.state.waits import Awaited, WaitKey
from zktui.safety.gates.request import GateInput
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.object_names import LEASE_NAME, RUN_ANNOTATION, STATE_ANNOTATION
from zktui.safety.model.placement import Placement, PlannedMember
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation
from zktui.safety.snapshot.paths import list_paths
from zktui.safety.snapshot.scope import SnapshotScope

NOW, TIMESTAMP = 1000.0, 1_700_000_000.0
RUN_ID, HOLDER = "run-1", "ann@laptop/7 (run-1)"
LEASE = Lease("default", LEASE_NAME, "lease", "7", HOLDER, 40, TIMESTAMP, TIMESTAMP)
INITIAL_STATE = MachineState(
    None, (), HOLDER, leases=LeaseState({"default": LEASE}, {"default": NOW}, acquired=frozenset({"default"}))
)
MEMBER_SPEC = PodSpec(anti_affinity=(AffinityTerm(HOSTNAME_TOPOLOGY, Selector.from_labels({"app": "zk"})),))
OPTIONS = Options(ignore_daemonsets=True, hold=NO_HOLD, dwell=10.0)
FULL_SCOPE = SnapshotScope((), for_gates=True, for_drain_filters=True, uncached_node_pods=True)

# The ways in which a read can turn out, for `Case.read`.
STALE = {"at": NOW - 2.5}
FAILED = {"value": None, "reason": "timed out"}
DENIED = {"value": None, "reason": "forbidden", "denied": True}
ABSENT = {"value": None, "reason": "not found", "absent": True}
UNREAD = None
OPEN_PATH = PathResult(PathStatus.OPEN, at=NOW)


def seen(value):
    return Observation(NOW, value, "")


def make_node(name, **fields):
    labels = {HOSTNAME_TOPOLOGY: name, **fields.pop("labels", {})}
    return replace(
        Node(name, f"uid-{name}", "1", ready=True, labels=labels, pod_limit=110, info=NodeInfo("a")), **fields
    )


def make_other_pod(name, kind="ReplicaSet", **fields):
    """Return a pod that is no member, on node-1. The part of its name before the dash is its owner's name."""
    owner = name.partition("-")[0]
    pod = make_pod(name, labels={"app": owner}, owner=OwnerReference(kind, owner, f"uid-{owner}", "apps/v1"))
    return replace(pod, **fields)


def bind_to(*nodes, key=HOSTNAME_TOPOLOGY, operator="In"):
    """Return a required node affinity."""
    return ((Requirement(key, operator, nodes),),)


@dataclasses.dataclass(frozen=True)
class Case:
    """Members zk-0… on node-1…, of which zk-1 leads, a spare node, and a run of node-1 that holds its Lease.

    Each method returns a changed copy.
    """

    pods: tuple
    reports: Mapping
    nodes: tuple
    config: object
    ensemble: Ensemble
    budgets: tuple = (make_budget(resource_version="1"),)
    lease: Lease = LEASE
    options: Options = OPTIONS
    scope: SnapshotScope | None = FULL_SCOPE
    node_runs: tuple = (NodeRun("node-1", "uid-node-1", since=NOW),)
    planned: PlannedMember | None = None
    run_fields: Mapping = dataclasses.field(default_factory=dict)
    state_fields: Mapping = dataclasses.field(default_factory=dict)
    edits: tuple = ()

    def change(self, **fields):
        return dataclasses.replace(self, **fields)

    # -- the cluster --

    def get_pod(self, name):
        return next(pod for pod in self.pods if pod.name == name)

    def pod(self, name, /, **fields):
        return self.change(pods=tuple(replace(p, **fields) if p.name == name else p for p in self.pods))

    def members(self, **fields):
        return self.change(pods=tuple(replace(p, **fields) if p.name.startswith("zk-") else p for p in self.pods))

    def add(self, *pods):
        return self.change(pods=(*self.pods, *pods))

    def remove(self, *names):
        pods, nodes = (tuple(o for o in objects if o.name not in names) for objects in (self.pods, self.nodes))
        return self.change(pods=pods, nodes=nodes)

    def report(self, name, mode=None, **fields):
        uid = self.get_pod(name).uid
        report = replace(self.reports[uid], mode=mode or self.reports[uid].mode, **fields)
        return self.change(reports={**self.reports, uid: report})

    def down(self, name):
        return self.pod(name, ready=False).report(name, ServerMode.UNREACHABLE, zxid=None)

    def pending(self, name):
        return self.down(name).pod(name, node="", phase="Pending", reason="Unschedulable")

    def terminating(self, name):
        return self.pod(name, deleting_since=TIMESTAMP)

    def node(self, name="node-1", **fields):
        labels = {"labels": {HOSTNAME_TOPOLOGY: name, **fields["labels"]}} if "labels" in fields else {}
        return self.change(nodes=tuple(replace(n, **fields | labels) if n.name == name else n for n in self.nodes))

    def cordoned_by(self, run_id, name="node-1"):
        """Cordon the node as that run does, or as kubectl does if `run_id` is empty."""
        annotations, manager = ({RUN_ANNOTATION: run_id}, "zktui") if run_id else ({}, "kubectl")
        return self.node(name, unschedulable=True, annotations=annotations, cordon_managers=(manager,))

    def statefulset(self, **fields):
        return self.change(ensemble=replace(self.ensemble, statefulset=replace(self.ensemble.statefulset, **fields)))

    def budget(self, **fields):
        return self.change(budgets=(replace(self.budgets[0], **fields), *self.budgets[1:]))

    def lease_is(self, **fields):
        return self.change(lease=replace(self.lease, **fields))

    def read(self, field, outcome, key=None):
        """Let the reads in a field of the snapshot, or only the one with this key, turn out in this way."""

        def edit(snapshot):
            reads = getattr(snapshot, field)
            if isinstance(reads, Observation):
                return replace(snapshot, **{field: replace(reads, **outcome)})
            kept = {k: read for k, read in reads.items() if key not in (None, k)}
            changed = {k: replace(read, **outcome) for k, read in reads.items() if outcome and k not in kept}
            return replace(snapshot, **{field: kept | changed})

        return self.change(edits=(*self.edits, edit))

    def also_read(self, **fields):
        return self.change(edits=(*self.edits, lambda snapshot: replace(snapshot, **fields)))

    @property
    def snapshot(self):
        key, nodes = self.ensemble.key, {node.name: seen(node) for node in self.nodes}
        snapshot = ClusterSnapshot(
            NOW,
            TIMESTAMP,
            pods={key: seen(tuple(pod for pod in self.pods if pod.name.startswith("zk-")))},
            statefulsets={"default": seen((self.ensemble.statefulset,))},
            budgets={"default": seen(self.budgets)},
            configs={key: seen(self.config)},
            reports=self.reports,
            target_nodes={n.name: nodes.get(n.name, Observation(NOW, **ABSENT)) for n in self.node_runs},
            pods_by_node={n: seen(tuple(p for p in self.pods if p.node == n)) for n in {"", "node-1", *nodes}},
            nodes=seen(self.nodes),
            claims={"default": seen(())},
            volumes=seen(()),
            leases={"default": seen(self.lease)},
        )
        for edit in self.edits:
            snapshot = edit(snapshot)
        return snapshot

    # -- the run --

    def given(self, **options):
        return self.change(options=replace(self.options, **options))

    def scoped(self, **fields):
        return self.change(scope=replace(self.scope, **fields))

    def state(self, **fields):
        return self.change(state_fields={**self.state_fields, **fields})

    def _group(self, name, **fields):
        """Change fields in one group of the state."""
        return self.state(**{name: replace(self.state_fields.get(name, getattr(INITIAL_STATE, name)), **fields)})

    start_state = partialmethod(_group, "start")
    lease_state = partialmethod(_group, "leases")
    cordon_state = partialmethod(_group, "cordon")
    drain_state = partialmethod(_group, "drain")
    hold_state = partialmethod(_group, "hold")
    pause_state = partialmethod(_group, "pause")
    request_state = partialmethod(_group, "requests")
    observed_state = partialmethod(_group, "observed")

    def run(self, **fields):
        return self.change(run_fields={**self.run_fields, **fields})

    def pod_waited(self, name, seconds):
        """Let the pod have been at its step for this long."""
        return self.waited(Awaited.POD_STEP, seconds, f"uid-{name}")

    def waited(self, awaited, seconds, subject="node-1"):
        key = WaitKey(awaited, "" if awaited in (Awaited.RESUME, Awaited.FINAL_RECOVERY) else subject)
        return self.state(wait_started={**self.state_fields.get("wait_started", {}), key: NOW - seconds})

    def at(self, step=None, name="node-1", **fields):
        """Change the run's record of a node, and add the node to the run if it is new."""
        runs = {node.name: node for node in self.node_runs}
        old = runs.get(name, NodeRun(name, f"uid-{name}"))
        return self.change(node_runs=tuple({**runs, name: replace(old, step=step or old.step, **fields)}.values()))

    @property
    def second(self):
        """The case in which node-1 comes after the run's other node, and is the current one."""
        return self.change(node_runs=self.node_runs[::-1]).run(current=1)

    def own_cordon(self, step):
        annotations = build_cordon_annotations(Node("node-1", "uid-node-1"), RUN_ID, keep_node=True)
        cordoned = self.cordoned_by(RUN_ID).node(annotations=annotations)
        return cordoned.at(step, cordoned_by_us=True).drain_state(pods_listed=True)

    def track(self, name, step=PodStep.PENDING, on="node-1", **fields):
        """Set the run's record of a pod."""
        is_member = name.startswith("zk-")
        pod = PodRun(self.get_pod(name).key, is_member, step, self.ensemble.key if is_member else None, **fields)
        pods = next((node.pods for node in self.node_runs if node.name == on), ())
        return self.at(name=on, pods=tuple({p.key.name: p for p in (*pods, pod)}.values()))

    def planned_for(self, *nodes, name="zk-0"):
        """Let the plan say that the member fits on these nodes."""
        pod = self.get_pod(name).key
        return self.change(planned=PlannedMember(self.ensemble.key, pod, ServerMode.FOLLOWER, True, Placement(nodes)))

    @property
    def context(self):
        members = (self.planned,) if self.planned else ()
        node_plans = tuple(NodePlan(n.name, n.uid, False, members, ()) for n in self.node_runs)
        plan = Plan((self.ensemble.key,), node_plans, self.options, (), evictions=1, elections=9)
        run = replace(Run(RUN_ID, plan, RunStatus.RUNNING, self.node_runs, started_at=NOW - 100), **self.run_fields)
        state = replace(INITIAL_STATE, run=run, ensembles=(self.ensemble,), snapshot=self.snapshot, scope=self.scope)
        return StepContext(replace(state, **self.state_fields), NOW)

    def apply(self, step, *args, **kwargs):
        """Take a step of the engine. If it only announces a change in the Lease, confirm that and take it again."""
        ctx = self.context
        step(ctx, *args, **kwargs)
        if isinstance(change := ctx.state.pending_effect, effects.UpdateLease):
            ctx.update(pending_effect=None)
            lease_renewal.on_reply(ctx, change, Success(change.lease, NOW))
            step(ctx, *args, **kwargs)
        return ctx

    @property
    def unannounced(self):
        """The case in which the Lease cannot be written now, so that no change can be announced."""
        return self.lease_state(retry_at=NOW + 1)


def make_case(voters=3, observers=0):
    count = voters + observers
    labels = {"app": "zk", "controller-revision-hash": "one"}
    pods = tuple(
        make_pod(f"zk-{n}", node=f"node-{n + 1}", labels=labels, spec=MEMBER_SPEC, ready_since=TIMESTAMP - 900)
        for n in range(count)
    )
    modes = [ServerMode.FOLLOWER] * voters + [ServerMode.OBSERVER] * observers
    modes[min(1, voters - 1)] = ServerMode.LEADER if count > 1 else ServerMode.STANDALONE
    statefulset = make_statefulset(
        replicas=count, updated_replicas=count, current_revision="one", update_revision="one", pod_management="Parallel"
    )
    return Case(
        pods,
        {pod.uid: make_report(pod.key, mode, at=NOW) for pod, mode in zip(pods, modes, strict=True)},
        tuple(make_node(f"node-{n + 1}") for n in range(count + 1)),
        make_config(voters, observers),
        Ensemble(statefulset, "zookeeper"),
    )


ONE, TWO, THREE, FIVE = (make_case(voters) for voters in (1, 2, 3, 5))


def crash(case, name="zk-0", container="zookeeper", running_for=None):
    exits = (ContainerExit(container, 1, TIMESTAMP - 905, TIMESTAMP - 900),)
    starts = () if running_for is None else (("zookeeper", TIMESTAMP - running_for),)
    return case.down(name).pod(name, reason="CrashLoopBackOff", restarts=5, exits=exits, start_times=starts)


def plan_drain(case, *nodes):
    """Return the review of these nodes, before any run has the Lease."""
    case = case.read("leases", ABSENT)
    for node in nodes:
        case = case.at(name=node)
    return build_plan(case.snapshot, nodes, case.options, (case.ensemble,))


def with_revision(case, name, revision):
    return case.pod(name, labels={"app": "zk", "controller-revision-hash": revision})


def under_controller(case, kind="Deployment"):
    """Let a controller other than a StatefulSet own the members."""
    controller = OwnerReference(kind, "zk", "sts-zk")
    return case.change(ensemble=replace(case.ensemble, controller=controller)).members(owner=controller)


def with_weights(case, *weights):
    servers = zip(case.config.servers, weights, strict=True)
    return case.change(config=replace(case.config, servers=tuple(replace(s, group=1, weight=w) for s, w in servers)))


def with_second_statefulset(case, **fields):
    """Let the ensemble also have a StatefulSet zk-b, which is like the first but for these fields, and has no pod."""
    second = replace(case.ensemble.statefulset, name="zk-b", uid="sts-b", **fields)
    groups = (case.ensemble, replace(case.ensemble, statefulset=second))
    case = case.change(ensemble=replace(case.ensemble, owner_groups=groups))
    return case.also_read(statefulsets={"default": seen((case.ensemble.statefulset, second))})


def with_data_on(case, **spec):
    dirs = {pod.uid: DataDirs("/data", "/data") for pod in case.pods}
    spec = replace(MEMBER_SPEC, mounts=(("data", "/data"),), **spec)
    return case.members(spec=spec).also_read(data_dirs=dirs)


def with_claim(case, node_affinity=None):
    claims = {"default": seen((VolumeClaim("default", "data", "claim", "pv"),))}
    case = with_data_on(case, claims=("data",), claim_volumes=(("data", "data"),), durable_volumes=("data",))
    return case.also_read(claims=claims, volumes=seen((PersistentVolume("pv", "pv", node_affinity),)))


def with_paths(case, *failed, status="FAILED", was_open=False):
    """Return the case with all election paths tried. Each of `failed` is like "2 1 election", by the pods' ordinals."""
    servers = (replace(s, addresses=s.addresses or (PeerAddress(s.host, 2888, 3888),)) for s in case.config.servers)
    case = case.change(config=replace(case.config, servers=tuple(servers)))
    failure = PathResult(PathStatus[status], "timed out", NOW, was_open)
    paths = {
        path: failure if f"{path.source.myid - 1} {path.target.myid - 1} {path.kind}" in failed else OPEN_PATH
        for path in list_paths(case.snapshot, case.ensemble)
    }
    return case.also_read(paths=paths)


def after(ctx, cluster):
    """Return the case in which the run goes on from `ctx`, with a new snapshot of `cluster`."""
    return cluster.state(**asdict(ctx.state) | {"snapshot": cluster.snapshot})


def list_announcements(ctx):
    """Return the changes that the records written to the Lease announce."""
    leases = (effect.lease for effect in ctx.effects if isinstance(effect, effects.UpdateLease))
    records = (decode_record(lease.annotations[STATE_ANNOTATION]) for lease in leases)
    return [" ".join(record.intent) for record in records if record.intent and not record.status.has_ended]


def unpack_evictions(effect):
    """Return the evictions that an effect sends, alone or together."""
    if isinstance(effect, effects.EvictPods):
        return effect.evictions
    return (effect,) if isinstance(effect, effects.EvictPod) else ()


def list_evictions(ctx):
    return [eviction for effect in ctx.effects for eviction in unpack_evictions(effect)]


def list_events(ctx):
    """Return the code of each journal event, or its kind if it has none."""
    events = (effect.event for effect in ctx.effects if isinstance(effect, effects.AppendEvent))
    return [event.code or event.kind for event in events if event.kind != "renew"]


def summarize(ctx):
    """Return what a step did: ended or paused the run, sent a change, or only left the node at some step."""
    if ctx.state.closing in (RunStatus.DONE, RunStatus.ABORTED):
        return ctx.state.closing
    if ctx.state.closing is not None or ctx.run.status is RunStatus.PAUSED:
        verb = "pause" if ctx.state.closing is None else "block" if ctx.run.blocked else "fail"
        return f"{verb} {ctx.run.reason_code}".strip()
    for effect in ctx.effects:
        match effect:
            case effects.EvictPod(pod):
                return f"evict {pod.name}"
            case effects.EvictPods(evictions):
                return f"evict {' '.join(eviction.pod.name for eviction in evictions)}"
            case effects.CordonNode(node, unschedulable):
                return f"{'cordon' if unschedulable else 'uncordon'} {node.name}"
            case effects.AnnotateNode(node) | effects.StartExec(node=node):
                return f"{'annotate' if isinstance(effect, effects.AnnotateNode) else 'exec'} {node.name}"
    return next(node.step for node in ctx.run.nodes if node.name == "node-1")


def build_gate_request(case, pod="zk-0", **fields):
    member, fields = case.get_pod(pod), {"leases": {"default": LEASE}, "planned": case.planned, **fields}
    return GateInput(case.ensemble, member.key, member.node, case.options, HOLDER, **fields)
