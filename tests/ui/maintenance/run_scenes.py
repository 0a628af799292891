"""A fixed run together with a cluster that matches it, optionally with the names of a real cluster."""

import re
from contextlib import asynccontextmanager
from typing import cast

from msgspec import Struct
from msgspec.structs import asdict, replace

from tests.real_names import ENSEMBLE
from tests.ui.fakes import NOW, TIMESTAMP, FakeWorld, make_node
from tests.ui.helpers import join_rows, shows_run
from tests.ui.maintenance import run_states
from tests.ui.maintenance.fake_service import FakeMaintenanceService, FakeServiceWizardDriver
from zktui.core.interfaces.deltas import ConfigUpdate, PollResult, SourceKind
from zktui.core.zookeeper.types import MemberReport, ServerMode, ServerRole
from zktui.maintenance.model.plan import NodePlan
from zktui.maintenance.model.run import NodeRun, PodStep
from zktui.maintenance.service import MaintenanceService
from zktui.safety.model.object_names import RUN_ANNOTATION
from zktui.tui.app import ZktuiApp
from zktui.tui.maintenance.panels import details
from zktui.tui.maintenance.panels.run_view import RunInputs, build_run_view
from zktui.tui.maintenance.run_screen import RunScreen


def rename(value, names):
    """Replace node-N and zk in all strings of a record by real names."""
    if names is None:
        return value
    if type(value) is str:
        return re.sub(r"\bzk\b", ENSEMBLE, re.sub(r"\bnode-(\d+)\b", lambda m: names.nodes[int(m[1]) - 1], value))
    if isinstance(value, Struct):
        return replace(value, **{key: rename(field, names) for key, field in asdict(value).items()})
    if isinstance(value, tuple):
        items = [rename(item, names) for item in value]
        return type(value)(*items) if hasattr(value, "_fields") else tuple(items)
    return value


def add_nodes(run, total):
    """Append nodes without members to the run, up to `total`."""
    extra = [f"node-{number}" for number in range(5, total + 1)]
    plans = tuple(NodePlan(name, f"uid-{name}", False, (), ()) for name in extra)
    nodes = tuple(NodeRun(name, f"uid-{name}") for name in extra)
    return replace(run, plan=replace(run.plan, nodes=run.plan.nodes + plans), nodes=run.nodes + nodes)


def make_world(run, names=None, members=3, modes=None):
    """Return a cluster in the state that the run has brought about. `modes` sets members' replies, by ordinal."""
    world = FakeWorld(name=ENSEMBLE, context=names.context, node_names=names.nodes) if names else FakeWorld()
    world.set_ensemble(members, nodes=max(members, len(run.nodes), 4))
    for node in run.nodes:
        if node.cordoned_by_us:
            world.upsert(
                SourceKind.NODES, make_node(node.name, unschedulable=True, annotations={RUN_ANNOTATION: run.id})
            )
    config = world.store.get_view().ensembles[0].config
    observers = {ordinal + 1 for ordinal, mode in (modes or {}).items() if mode is ServerMode.OBSERVER}
    servers = tuple(replace(s, role=ServerRole.OBSERVER) if s.myid in observers else s for s in config.servers)
    world.store.apply((ConfigUpdate(world.key, replace(config, servers=servers), "", NOW),))
    replies = {}
    for pod in (pod for node in run.nodes for pod in node.pods if pod.member):
        ordinal = int(pod.key.name.rpartition("-")[2])
        if pod.step is PodStep.TERMINATING:
            world.upsert(SourceKind.PODS, replace(get_pod(world, ordinal), deleting_since=TIMESTAMP - 8))
        elif pod.step.is_deleted:
            world.remove(SourceKind.PODS, pod.key.uid)
        if pod.step.is_deleted and pod.step is not PodStep.DELETED:
            uid = pod.successor.uid if pod.successor else f"uid-new-{ordinal}"
            phase = "Pending" if pod.step is PodStep.UNSCHEDULABLE else "Running"
            world.upsert(SourceKind.PODS, world.make_pod(ordinal, pod.successor_node, uid, phase=phase))
        if pod.step.is_down:
            replies[ordinal] = ServerMode.UNREACHABLE
    poll(world, replies | (modes or {}))
    return world


def get_pod(world, ordinal):
    return next(pod for pod in world.store.get_view().pods if pod.name == f"{world.name}-{ordinal}")


def poll(world, modes):
    """Let zk-1 lead and the others follow, except for `modes` by ordinal, and update the PDB to match."""
    view, now = world.store.get_view().ensembles[0], world.clock.now()
    reports = []
    for pod in (member.pod for member in view.members):
        ordinal = int(pod.name.rpartition("-")[2])
        mode = modes.get(ordinal, ServerMode.LEADER if ordinal == 1 else ServerMode.FOLLOWER)
        reports.append(MemberReport(pod.key, now, mode))
    world.store.apply((PollResult(world.key, tuple(reports), now),))
    total, healthy = view.ensemble.statefulset.replicas, sum(report.mode.is_serving for report in reports)
    allowed = max(0, healthy - total + 1)
    world.set_budget(
        disruptions_allowed=allowed, current_healthy=healthy, desired_healthy=total - 1, expected_pods=total
    )


def build_view(run, world=None, now=NOW, **inputs):
    """Return the view of a run, by default on the cluster that matches it. The store needs an event loop."""
    cluster = (world or make_world(run)).store.get_view()
    return build_run_view(RunInputs(run, cluster, now, TIMESTAMP + now - NOW, **inputs))


def read_details(run, world=None, *, compact=False, **inputs):
    """Return the text of the main pane for the current node."""
    view = build_view(run, world, **inputs)
    return join_rows(details.build_rows(view, view.current, 137, compact=compact))


@asynccontextmanager
async def open_run_screen(folder, engine, world, size=(80, 23), service=None, prepare_session=lambda session: session):
    service = service or FakeMaintenanceService()
    service.engine = engine
    app = ZktuiApp(prepare_session(world.make_session(folder, maintenance=cast(MaintenanceService, service))))
    async with app.run_test(size=size) as pilot:
        wizard, screen = FakeServiceWizardDriver(pilot, app, service, world), RunScreen(app.session, engine)
        await wizard.wait_until(lambda: bool(app.short_names.groups))
        app.push_screen(screen)
        await wizard.wait_for_screen(RunScreen)
        await wizard.wait_until(lambda: shows_run(screen, engine.run))
        yield wizard


def make_engine(run, names=None):
    """Return `run_states.make_engine` for a run that already has these names."""
    template = run_states.make_engine(run)
    engine = run_states.FakeEngine(run, rename(template.timeline, names))
    engine.probe = template.probe
    for event in template.journal.events:
        engine.journal.append(rename(event, names))
    return engine
