"""Fake clusters that change at random: with the real engine, between prepared states, or with crashing members."""

import asyncio
import dataclasses
from collections import defaultdict
from contextlib import suppress

from tests.ui import fakes
from tests.ui.checks import sample_reports
from tests.ui.fake_cluster import FakeMembers
from tests.ui.fake_load import FakeServer, LoadedMembers
from tests.ui.maintenance import run_states, work_states
from tests.ui.maintenance.fake_service import FakeMaintenanceService
from tests.ui.maintenance.simulated_store import sync_store
from tests.ui.operations.driver import FakeOperation
from tests.ui.pane_app import make_log_line
from tests.ui.znodes.shared_tree import FakeSharedClient, make_shared_session
from tests.unit.maintenance.sim.fakes import make_harness
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.zookeeper.types import ServerMode
from zktui.maintenance.model.options import NO_HOLD, ExecCommand, Options
from zktui.readers.failures.lookups import FIRST_LOOKUP_DELAY
from zktui.readers.store import Store
from zktui.safety.model.errors import RunStartError
from zktui.tui.maintenance.run_screen import RunScreen
from zktui.tui.operations.operation_screen import OperationScreen

LOG_LINES = (
    "2026-09-21 14:13:20,000 [myid:1] - INFO  [main:QuorumPeer@1] - FOLLOWING",
    "2026-09-21 14:13:21,000 [myid:1] - WARN  [SyncThread:1:FileTxnLog@4] - fsync-ing the write ahead log took 2100ms",
    "2026-09-21 14:13:22,000 [myid:1] - ERROR [main:Learner@9] - [/red] \x1b[2J 日本語 " + "long " * 80,
    "\tat org.apache.zookeeper.server.quorum.Learner.connectToLeader(Learner.java:229)",
)
LAST_WORDS = (
    ("java.io.IOException: No space left on device",),
    ("cp: [/red] is read-only", "日本語" * 60, "x"),
    LOG_LINES[2:],
)
"""What a member logs before it crashes."""
ZNODE_VALUES = (b"", None, b"text", b'{"a": [1, 2], "b": "[/red]"}', b"\x00\xff\x1b[2J", b"line\n" * 200)
ZNODE_PATHS = ("/app/config", "/app/locks/lock-0000000001", "/app/[b]", "/big", "/services/a", "/services/b/c")
MEMBER_MODES = (ServerMode.FOLLOWER, ServerMode.FOLLOWER, ServerMode.LEADER, ServerMode.UNREACHABLE)


def show_run(app):
    if app.is_running and len(app.screen_stack) == 1:
        app.push_screen(RunScreen(app.session, app.session.engine))


class AnyMembers(LoadedMembers):
    def __init__(self, world):
        super().__init__(world)
        self.servers = defaultdict(FakeServer, self.servers)


class ChangingCluster:
    """What all clusters share: znodes and logs."""

    def __init__(self, rng, state_dir):
        self.rng = rng
        self.starts_runs = rng.random() < 0.5
        """Whether a run starts without the user's help. It rules out a switch of context."""
        self.world = fakes.FakeWorld()
        self.world.inspector.report = sample_reports.MIXED_REPORT
        self.znodes = FakeSharedClient()
        for path in ZNODE_PATHS:
            self.znodes.put(path, rng.choice(ZNODE_VALUES))
        self.session = make_shared_session(self.world, self.znodes, state_dir)

    async def stop(self):
        """End what would outlive the test."""

    def write_log(self, app):
        for pod in self.session.store.get_view().pods:
            self.world.logs.write(pod.key, *self.rng.choices(LOG_LINES, k=3))

    def write_znode(self, app):
        path = f"/services/n{self.rng.randrange(1000)}"
        if path not in self.znodes.nodes:
            self.znodes.put(path, self.rng.choice(ZNODE_VALUES))

    def lose_watch(self, app):
        kind = self.rng.choice((SourceKind.PODS, SourceKind.NODES, SourceKind.BUDGETS, SourceKind.STATEFULSETS))
        self.session.store.apply((fakes.SourceFailure(kind, "connection refused", self.session.clock.now()),))


class JumpingCluster(ChangingCluster):
    """A cluster whose objects come and go at once, and whose run goes from any state to any other."""

    def __init__(self, rng, state_dir):
        super().__init__(rng, state_dir)
        self.world.set_ensemble()
        self.members = AnyMembers(self.world)
        self.service = FakeMaintenanceService()
        self.service.task = None
        self.session = dataclasses.replace(self.session, members=self.members, make_maintenance=lambda: self.service)

    async def change(self, app):
        changes = (self.write_log, self.write_znode, self.lose_watch, self.replace_ensemble, self.remove_object)
        changes += (self.poll, self.add_ensemble, self.jump_run, self.jump_run, self.start_or_end_operation)
        self.world.clock.advance(1)
        self.rng.choice(changes)(app)

    def replace_ensemble(self, app):
        self.world.set_ensemble(members=self.rng.choice((1, 3, 3, 5)), leader=self.rng.choice((0, None)))

    def remove_object(self, app):
        view = self.session.store.get_view()
        statefulsets = self.world.list_objects(SourceKind.STATEFULSETS)
        kinds = {SourceKind.PODS: view.pods, SourceKind.NODES: view.nodes, SourceKind.STATEFULSETS: statefulsets}
        kind = self.rng.choice(list(kinds))
        if kinds[kind]:
            self.world.remove(kind, self.rng.choice(kinds[kind]).uid)

    def poll(self, app):
        if self.rng.random() < 0.7:
            self.members.advance()
        else:
            self.world.poll(*self.rng.choices(MEMBER_MODES, k=5))

    def add_ensemble(self, app):
        ensembles = self.session.store.get_view().ensembles
        if len(ensembles) == 1 and ensembles[0].ensemble.is_statefulset:
            fakes.add_ensemble(self.world)

    def jump_run(self, app):
        run = self.rng.choice([*run_states.STATES.values(), *work_states.STATES.values()])()
        if self.service.engine is not None:
            self.service.engine.set_run(run)
        elif self.starts_runs:
            self.session.maintenance.engine = run_states.make_engine(run)
            show_run(app)

    def start_or_end_operation(self, app):
        if (run := app.operation_runner.active_run) is not None:
            run.operation.gate.set()
        elif app.is_running and len(app.screen_stack) == 1:
            app.push_screen(
                OperationScreen(app.session, app.painter, app.diagnosis, app.operation_runner, FakeOperation())
            )


class CrashingCluster(JumpingCluster):
    """A cluster in which a member is always down, so that its problem quotes a log on every screen that shows one."""

    def __init__(self, rng, state_dir):
        super().__init__(rng, state_dir)
        self.starts_runs = False
        self.shown_quotes = 0
        """How often the diagnosis had a quote when an operation's screen opened."""
        self.crash_members(None)

    async def change(self, app):
        self.world.clock.advance(FIRST_LOOKUP_DELAY)
        self.world.poll(*self._modes)
        if self.rng.random() < 0.1:
            self.crash_members(app)
        else:
            self.rng.choice((self.write_log, self.write_znode, self.start_or_end_operation))(app)

    def start_or_end_operation(self, app):
        problems = app.diagnosis.problems.get(self.world.key, ())
        if len(app.screen_stack) == 1 and any(problem.quote is not None for problem in problems):
            self.shown_quotes += 1
        super().start_or_end_operation(app)

    def crash_members(self, app):
        """Replace all pods. With two of them down, the quorum is lost."""
        self.world.set_ensemble()
        crashed = self.rng.choice(((0,), (2,), (0, 2)))
        for ordinal in crashed:
            restarts = self.rng.randrange(1, 100)
            pod = self.world.make_pod(ordinal, "node-1", reason="CrashLoopBackOff", ready=False, restarts=restarts)
            self.world.upsert(SourceKind.PODS, pod)
            texts = self.rng.choice(LAST_WORDS)
            self.world.logs.history[pod.uid] = [make_log_line(1, pod.name, text) for text in texts]

        self._modes = [ServerMode.UNREACHABLE if ordinal in crashed else ServerMode.FOLLOWER for ordinal in range(3)]
        self._modes[1] = ServerMode.LEADER if len(crashed) == 1 else ServerMode.LOOKING
        self.world.poll(*self._modes)


class SimulatedCluster(ChangingCluster):
    """A cluster on which the real planner and engine run."""

    def __init__(self, rng, state_dir):
        super().__init__(rng, state_dir)
        self.harness = make_harness(state_dir, rng.randrange(1000))
        self.harness.launcher.script = self._run_command
        world = self.harness.world
        for daemon in [pod for pod in world.pods.values() if pod.is_daemon]:
            del world.pods[daemon.uid]  # Each review would need an option for it.

        idle_members = FakeMembers(self.world)
        self.harness.members.read_counters = idle_members.read_counters
        self.harness.members.read_connections = idle_members.read_connections
        self.session = dataclasses.replace(
            self.session,
            clock=self.harness.clock,
            store=Store(self.harness.clock),
            cluster=self.harness.cluster,
            members=self.harness.members,
            make_maintenance=lambda: self.harness.service,
        )
        sync_store(self.session.store, self.harness)

    async def _run_command(self, node):
        await self.harness.clock.sleep(5)
        return self.rng.choice((0, 1))

    async def change(self, app):
        timer = asyncio.ensure_future(self.harness.clock.sleep(self.rng.choice((0.5, 2))))
        await self.harness.clock.advance_until(timer.done)
        sync_store(self.session.store, self.harness)
        engine = self.harness.service.engine
        if self.starts_runs and (engine is None or engine.run.status.has_ended) and self.rng.random() < 0.2:
            await self.start_run(app)
        elif self.rng.random() < 0.3:
            changes = (self.write_log, self.write_znode, self.lose_watch, self.crash_member, self.uncordon)
            self.rng.choice(changes)(app)

    async def start_run(self, app):
        service = self.session.maintenance
        options = self.rng.choice((Options(), Options(hold=NO_HOLD), Options(exec=ExecCommand("true"), hold=NO_HOLD)))
        plan = await self.harness.run_until_complete(service.review(("node-1", "node-2"), options))
        with suppress(RunStartError):
            service.start(plan)
            show_run(app)

    async def stop(self):
        await self.harness.run_until_complete(self.harness.service.detach())

    def crash_member(self, app):
        world = self.harness.world
        if members := world.list_members():
            world.crash(self.rng.choice(members), 3)

    def uncordon(self, app):
        world = self.harness.world
        world.kubectl_uncordon(self.rng.choice(sorted(world.nodes)))
