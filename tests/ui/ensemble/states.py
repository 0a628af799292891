"""States of the main screen with real names, for snapshots and tests."""

import dataclasses
from contextlib import asynccontextmanager

from tests.real_names import ENSEMBLE
from tests.ui.fakes import TIMESTAMP, FakeWorld, make_node
from tests.ui.helpers import wait_for_paint, wait_until
from zktui.core.interfaces import Rejection, Success
from zktui.core.interfaces.deltas import Reset, SourceKind
from zktui.core.zookeeper.types import ServerMode
from zktui.tui.app import ZktuiApp
from zktui.tui.widgets.confirm import ConfirmScreen
from zktui.tui.widgets.page import build_row, build_table_rows
from zktui.util.document import TableColumn
from zktui.util.text import format_rfc3339

STATES = ("healthy", "degraded", "quorum-lost", "no-ensemble", "details", "confirmation")
FOLLOWER, LEADER, LOOKING, DOWN = ServerMode.FOLLOWER, ServerMode.LEADER, ServerMode.LOOKING, ServerMode.UNREACHABLE


class RestartedPodApi:
    """Serves a member's pod whose container was killed once. Everything else is not found."""

    def __init__(self, world):
        self._world = world

    async def read(self, resource, namespace, name):
        pod = next((pod for pod in self._world.store.get_view().pods if pod.name == name), None)
        if pod is None:
            return Rejection(404, "NotFound", f"{name} not found", 0.0)
        container, at = pod.spec.containers[0].name, format_rfc3339(TIMESTAMP - 300)
        status = {
            "name": container,
            "restartCount": 1,
            "state": {"running": {"startedAt": at}},
            "lastState": {"terminated": {"reason": "OOMKilled", "exitCode": 137, "finishedAt": at}},
        }
        document = {
            "metadata": {"uid": pod.uid, "creationTimestamp": format_rfc3339(pod.created_at)},
            "spec": {"nodeName": pod.node, "containers": [{"name": container, "image": "zookeeper:3.9.4"}]},
            "status": {"phase": "Running", "podIP": pod.ip, "containerStatuses": [status]},
        }
        return Success(document, 0.0)

    async def list(self, resource, namespace, fields=""):
        return Success((), 0.0)


def make_world(state, names):
    world = FakeWorld(name=ENSEMBLE, context=names.context, node_names=names.nodes)
    if state == "no-ensemble":
        kinds = (SourceKind.STATEFULSETS, SourceKind.PODS, SourceKind.OTHER_PODS)
        world.store.apply(tuple(Reset(kind, (), 1.0) for kind in kinds))
        return world
    world.set_ensemble(nodes=6)
    if state in ("degraded", "quorum-lost"):
        world.upsert(SourceKind.NODES, make_node(names.nodes[2], unschedulable=True))
        pending = {"phase": "Pending", "reason": "Unschedulable", "ready": False, "containers_ready": 0}
        message = "0/6 nodes are available: 1 node(s) were unschedulable, 5 node(s) had volume node affinity conflict."
        world.upsert(SourceKind.PODS, world.make_pod(2, "", message=message, ip="", **pending))
        world.set_budget(disruptions_allowed=0, current_healthy=2)
        world.poll(FOLLOWER, LEADER, DOWN)
    if state == "quorum-lost":
        world.upsert(SourceKind.NODES, make_node(names.nodes[0], ready=None))
        world.poll(DOWN, LOOKING, DOWN)
    if state == "details":
        world.upsert(SourceKind.PODS, world.make_pod(0, names.nodes[0], restarts=1))
    return world


def make_session(world, folder):
    """Return a session whose kubeconfig also has a staging context."""
    session = world.make_session(folder)
    contexts = (world.context, world.context.removesuffix("prod") + "staging")
    context = dataclasses.replace(session.context, contexts=contexts)
    return dataclasses.replace(session, context=context, objects=RestartedPodApi(world))


def build_drain_dialog(nodes, **options):
    cells = [[str(number), node] for number, node in enumerate(nodes, 1)]
    rows = [build_row(f"{len(nodes)} nodes will be drained, one at a time.")]
    rows += build_table_rows((TableColumn("#", align_right=True), TableColumn("Node")), cells, 0)
    return ConfirmScreen(f"Drain {len(nodes)} nodes?", rows, "start", **options)


@asynccontextmanager
async def open_state(state, names, size, folder):
    world = make_world(state, names)
    app = ZktuiApp(make_session(world, folder))
    async with app.run_test(size=size) as pilot:
        await wait_for_paint(pilot)
        if state == "degraded":
            world.clock.advance(5)
            world.poll(FOLLOWER, LEADER, DOWN)
            await wait_for_paint(pilot)
            await pilot.press("n", "down", "down")
        elif state == "details":
            await pilot.press("enter")
            await wait_until(pilot, lambda: app.screen.query_one("Page").text)
        elif state == "confirmation":
            await app.push_screen(build_drain_dialog(names.nodes, confirmation=names.context, danger=True))
        await pilot.pause()
        yield pilot
