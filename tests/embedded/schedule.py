"""One random schedule: the runs that start, the faults injected meanwhile, and the checks at the end."""

import asyncio
import contextlib
import os
import random
import signal
import sys
import time

from msgspec.structs import replace

from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.embedded.audit import EVICTIONS, LEASES, NODES, read_journals
from tests.embedded.faults import EVICTION_FAULTS, WRITE_FAULTS, FaultInjector
from tests.embedded.schedule_env import AdjustableClock, ScheduleEnv, wait_until, wait_until_async
from zktui.maintenance.engine.runner import Engine
from zktui.maintenance.model.options import Hold, HoldKind, Options
from zktui.maintenance.model.plan import Plan
from zktui.maintenance.model.run import CommandKind, NodeStep, PodStep, Run, RunCommand, UnfinishedRun
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.errors import RunStartError
from zktui.safety.model.gate import GateName
from zktui.session import Session

RUN_WINDOW = 8.0
"""The seconds for which a run may continue after its first eviction before it is aborted."""
STALL_TIMEOUT = 60.0
"""The seconds after which a run that has evicted no pod is aborted."""
ABORT_TIMEOUT = 2 * DEADLINE
"""The seconds within which an aborted run must end, regardless of faults."""

CLUSTER_FAULTS = (
    *("freeze", "freeze the leader", "freeze for good", "crash", "crash the leader", "delete", "roll", "budget"),
    *("cordon", "uncordon", "misread", "clock", "suspend", "pause", "override"),
)
"""The faults outside of writes. Every schedule that is not fault-free has one of them, and sometimes two."""
REQUEST_FAULTS = frozenset(
    (
        *(f"{EVICTIONS}: {fault}" for fault in EVICTION_FAULTS),
        *(f"{resource}: {fault}" for resource in (NODES, LEASES) for fault in WRITE_FAULTS),
    )
)
"""Every combination of a written resource and a fault that can hit the write."""
ROUND_SIZE = len(EVICTION_FAULTS) + 1
"""The number of consecutive seeds in which each eviction fault hits a first eviction and one schedule is fault-free."""


class Schedule:
    """The runs, faults and final checks for one seed. A failed check raises AssertionError."""

    def __init__(self, env: ScheduleEnv, seed: int) -> None:
        self.env, self.audit, self.seed = env, env.audit, seed
        self.rng = random.Random(seed)
        self.fault_free = seed % ROUND_SIZE == ROUND_SIZE - 1
        self.faults_early = seed // ROUND_SIZE % 2 == 1
        """Whether the cluster faults occur before the first eviction instead of during it."""
        self.in_subprocess = seed % 4 == 1 and not self.fault_free
        """Whether the run executes in a separate process, which is then killed."""
        self.concurrent_runs = seed % 4 == 3 and not self.fault_free
        self.injector = FaultInjector(self.rng, env.cluster, env.audit, self.record)
        self.log: list[str] = []
        self.started_at = time.monotonic()
        self.abort_at = 0.0
        self.triggered = False
        """Whether the trigger for the cluster faults has fired."""
        self._timers: list[asyncio.TimerHandle] = []
        self._engines: list[Engine] = []

    def record(self, text: str) -> None:
        self.log.append(f"{time.monotonic() - self.started_at:6.2f} {text}")

    async def run(self) -> None:
        server = self.env.cluster.server
        await self.env.wait_for_healthy()
        self.audit.reset()
        self.started_at = time.monotonic()
        self.abort_at = self.started_at + STALL_TIMEOUT
        hooks = [(self.audit.on_request, server.request_hooks), (self.injector.on_request, server.request_hooks)]
        for hook, hook_list in hooks:
            hook_list.append(hook)
        server.response_hooks.append(self.injector.on_response)
        try:
            await self._run_scenario()
        finally:
            for timer in self._timers:
                timer.cancel()
            await self.injector.wait_for_delayed()
            self.injector.clear()
            for hook, hook_list in hooks:
                hook_list.remove(hook)
            server.response_hooks.remove(self.injector.on_response)
            for clock in self.env.clocks:
                clock.timestamp_offset = 0.0
        assert not self.audit.violations, "; ".join(self.audit.violations)

    async def _run_scenario(self) -> None:
        if self.fault_free:
            await self._run_fault_free()
            return
        self._plan_faults()
        if self.in_subprocess:
            await self._run_and_kill()
        elif self.concurrent_runs:
            await asyncio.gather(
                self._run_maintenance(0, 0.0), self._run_maintenance(1, self.rng.choice((0.0, 0.3, 3.0)))
            )
        else:
            await self._run_maintenance(0, 0.0)

    async def _run_fault_free(self) -> None:
        """Check that a run without faults completes, and evicts each member on its nodes exactly once."""
        self.abort_at = self.started_at + 4 * STALL_TIMEOUT
        run = await self._run_maintenance(0, 0.0)
        assert run.status is RunStatus.DONE, run.message
        planned = [member.pod.name for node in run.plan.nodes for member in node.members]
        assert sorted(self.audit.evicted) == sorted(planned), (self.audit.evicted, planned)

    # -- faults --

    def _plan_faults(self) -> None:
        rng, injector, position = self.rng, self.injector, self.seed % ROUND_SIZE
        injector.script[EVICTIONS] = [
            EVICTION_FAULTS[position],
            *rng.choices((*WRITE_FAULTS, "budget", "webhook", ""), k=2),
        ]
        # Early faults are meant to test the gates, so the cordon must not be delayed by faults of its own.
        fault_rate = rng.choice((0.1, 0.1, 0.1, 0.6))
        injector.script[NODES] = [] if self.faults_early else self._choose_write_faults(4, fault_rate, forced_index=0)
        injector.script[LEASES] = self._choose_write_faults(8, fault_rate, forced_index=rng.randrange(3))
        first_fault = CLUSTER_FAULTS[(position * 7 + self.faults_early * 10) % len(CLUSTER_FAULTS)]
        faults = [first_fault, rng.choice(CLUSTER_FAULTS)] if rng.random() < 0.4 else [first_fault]
        injector.triggers[(NODES if self.faults_early else EVICTIONS), 1] = lambda: self._trigger_faults(faults)
        if self.faults_early:
            injector.triggers[EVICTIONS, 1] = self._start_run_window
        for clock in self.env.clocks:
            clock.timestamp_offset = rng.choice((0.0, 0.0, -300.0, 300.0))

    def _choose_write_faults(self, count: int, fault_rate: float, forced_index: int) -> list[str]:
        """Return the faults for `count` writes, with "" for none.

        Each fault costs a second of retrying. The fault at `forced_index` rotates with the seed.
        """
        faults = [self.rng.choice(WRITE_FAULTS) if self.rng.random() < fault_rate else "" for _ in range(count)]
        faults[forced_index] = WRITE_FAULTS[self.seed % len(WRITE_FAULTS)]
        return faults

    def _start_run_window(self) -> None:
        self.triggered = True
        self.abort_at = time.monotonic() + RUN_WINDOW

    def _trigger_faults(self, faults: list[str]) -> None:
        self._start_run_window()
        if self.faults_early:
            self.abort_at += RUN_WINDOW  # the eviction is still to come
        for n, kind in enumerate(faults):
            # Inject the first fault while a write is in flight, so that its sender is certainly running.
            if n == 0:
                self._inject_cluster_fault(kind)
            else:
                loop = asyncio.get_running_loop()
                self._timers.append(loop.call_later(self.rng.uniform(0.5, 5), self._inject_cluster_fault, kind))

    def _inject_cluster_fault(self, kind: str) -> None:
        self.record(kind)
        self.injector.injected[kind] += 1
        injector, clock = self.injector, self.rng.choice(self.env.clocks)
        match kind:
            case "freeze" | "freeze the leader" | "freeze for good":
                injector.freeze(leader=kind == "freeze the leader", indefinitely=kind == "freeze for good")
            case "crash" | "crash the leader":
                injector.crash(leader=kind == "crash the leader")
            case "clock":
                clock.timestamp_offset += self.rng.uniform(-500, 500)
            case "suspend":
                self.env.clocks[0].suspended_seconds += self.rng.uniform(3, 30)
            case "pause" | "override":
                for engine in self._engines:
                    self._send_command(engine, CommandKind(kind))
            case "delete":
                injector.delete_random_pod()
            case "roll":
                injector.restart_rollout()
            case "budget":
                injector.exhaust_pdb()
            case "cordon":
                injector.cordon_node()
            case "uncordon":
                injector.uncordon_node()
            case "misread":
                injector.fail_reads()
            case _:
                raise AssertionError(f"unknown fault: {kind}")

    def _send_command(self, engine: Engine, kind: CommandKind) -> None:
        pods = [pod.key.name for node in engine.run.nodes for pod in node.pods]
        confirmation = self.rng.choice([*pods, "yes"])
        gate = self.rng.choice(list(GateName)) if kind is CommandKind.OVERRIDE else None
        if gate is GateName.QUORUM:
            self.audit.quorum_overrides.add(confirmation)
        engine.send_command(RunCommand(kind, gate, confirmation))
        paused = engine.run.status is not RunStatus.RUNNING or engine.run.pausing
        assert kind is not CommandKind.PAUSE or paused, "a pause was not acknowledged immediately"

    # -- a run in this process --

    def _choose_nodes(self) -> list[str]:
        """Return one or two nodes that each host a member. A fault-free schedule always gets two."""
        names = sorted({pod["spec"]["nodeName"] for pod in self.env.poller.list_pods()})
        return self.rng.sample(names, 2 if self.fault_free or self.rng.random() < 0.3 else 1)

    def _choose_options(self, nodes: list[str]) -> Options:
        holds = [Hold(HoldKind.SECONDS, 0.0), Hold(HoldKind.SECONDS, 1.0), Hold(HoldKind.ASK)]
        if len(nodes) == 1:
            holds.append(Hold(HoldKind.LEAVE))
        return Options(
            hold=holds[0] if self.fault_free else self.rng.choice(holds),
            dwell=0.5,
            timeout=0.0 if self.fault_free else self.rng.choice((0.0, 0.0, 6.0)),
            grace_period=self.rng.choice((None, 1)),
            keep_node=self.rng.choices((True, None, False), weights=(3, 6, 1))[0],
            probe=False,
        )

    async def _run_maintenance(self, operator: int, delay: float) -> Run:
        await asyncio.sleep(delay)
        session = self.env.sessions[operator]
        nodes = self._choose_nodes()
        options = self._choose_options(nodes)
        plan = await self._review_plan(session, nodes, options, must_start=operator == 0)
        if plan is None:
            return Run("", await session.maintenance.review(nodes, options), status=RunStatus.READY)
        engine = session.maintenance.start(plan)
        self.audit.register_run(engine.run.id, nodes)
        self._engines.append(engine)
        self.record(f"operator {operator}: {engine.run.id} starts on {nodes}, hold {options.hold.kind}")
        return await self._supervise(engine, session.maintenance.task, self.env.clocks[operator])

    async def _review_plan(
        self, session: Session, nodes: list[str], options: Options, *, must_start: bool
    ) -> Plan | None:
        """Return a plan that can start, or None if there is none and `must_start` is false.

        A healthy cluster always yields a plan, but a concurrent run can prevent one.
        """
        deadline = time.monotonic() + CLUSTER_DEADLINE
        while True:
            plan = await session.maintenance.review(nodes, options)
            codes = frozenset(finding.code for finding in plan.unacknowledged)
            if plan.can_start and not codes:
                return plan
            if not plan.can_start and (not must_start or time.monotonic() > deadline):
                assert not must_start, f"the review blocks a run on a healthy cluster: {plan.stops}"
                self.record(f"the review blocks the run: {plan.stops[0].text}")
                return None
            options = replace(options, acknowledged=options.acknowledged | codes)

    async def _supervise(self, engine: Engine, task: asyncio.Task[Run] | None, clock: AdjustableClock) -> Run:
        """Act as the user until the run ends: resume pauses, uncordon held nodes, and abort an overdue run."""
        assert task is not None
        aborted_at = 0.0
        while not task.done():
            await asyncio.wait({task}, timeout=0.3)
            run = engine.run
            remaining = self.abort_at - time.monotonic()
            idle = self._has_injected_all() and self._next_retry_time(run) > clock.now() + remaining
            if (remaining < 0 or idle) and not aborted_at:
                aborted_at = time.monotonic()
                self.record(f"{run.id} is aborted: {run.message}")
                engine.send_command(RunCommand(CommandKind.ABORT))
                assert engine.run.aborting or engine.run.status.has_ended, "an abort was not acknowledged immediately"
            elif run.status is RunStatus.PAUSED and self.rng.random() < 0.3:
                engine.send_command(RunCommand(CommandKind.RESUME))
            elif run.node is not None and run.node.step is NodeStep.HOLD and self.rng.random() < 0.3:
                engine.send_command(RunCommand(CommandKind.UNCORDON))
            overdue = aborted_at and time.monotonic() > aborted_at + ABORT_TIMEOUT
            assert not overdue, f"{run.id} did not end after the abort: {run.message}"
        run = task.result()
        await self.injector.wait_for_delayed()
        self.record(f"{run.id} {run.status}: {run.message}")
        self._assert_report_is_accurate(run)
        return run

    def _has_injected_all(self) -> bool:
        """Return whether all cluster faults have been injected."""
        now = asyncio.get_running_loop().time()
        return self.triggered and all(timer.when() < now for timer in self._timers)

    @staticmethod
    def _next_retry_time(run: Run) -> float:
        """Return when a rejected eviction is retried, or 0.0 if the run is waiting for something else."""
        pods = [pod for pod in run.node.pods if pod.step is PodStep.GATE] if run.node is not None else []
        return min((pod.retry_at or 0.0 for pod in pods), default=0.0)

    def _assert_report_is_accurate(self, run: Run) -> None:
        """Assert that the run's final report is true and omits nothing."""
        assert run.reason_code != "internal-error", run.message
        still_cordoned = {node for node, run_id in self.audit.cordoned.items() if run_id == run.id}
        assert still_cordoned <= set(run.cordoned), (
            f"{run.id} left {still_cordoned} cordoned, but reports {run.cordoned}"
        )
        assert all(name in run.message for name in run.cordoned), run.message
        if run.status is RunStatus.DONE:
            left_cordoned = any(node.step is NodeStep.LEFT_CORDONED for node in run.nodes)
            last_serving = self.env.poller.last_serving
            served = {last_serving.get(uid, ("", 0))[0] for uid in self._successor_uids(run)}
            moved = {pod.key.name for node in run.nodes for pod in node.pods if pod.successor is not None}
            assert left_cordoned or moved <= served, f"the run is done, but of {moved} only {served} have served again"

    @staticmethod
    def _successor_uids(run: Run) -> list[str]:
        return [pod.successor.uid for node in run.nodes for pod in node.pods if pod.successor is not None]

    # -- a run in a separate process that is killed --

    async def _run_and_kill(self) -> None:
        nodes = self._choose_nodes()
        self.audit.expected_nodes = frozenset(nodes)
        process, run_id = await self._start_subprocess(nodes)
        try:
            with contextlib.suppress(AssertionError):  # if the run never writes, kill it wherever it is
                await wait_until(
                    "the faults to trigger", lambda: self.triggered or process.returncode is not None, STALL_TIMEOUT
                )
            await asyncio.sleep(self.rng.choice((0.0, 0.05, self.rng.uniform(0, 4))))
        finally:
            code = await _kill(process)
        self.record(f"{run_id} is killed" if code == -signal.SIGKILL else f"{run_id} exited with {code}")
        if code == -signal.SIGKILL:
            self.injector.injected["killed"] += 1
            await self._take_over(run_id)

    async def _start_subprocess(self, nodes: list[str]) -> tuple[asyncio.subprocess.Process, str]:
        """Start `zktui maintain`, and return the process and its run ID.

        The process is restarted if its review blocks the run because reads timed out.
        """
        home, run_ids = self.audit.state_dirs[0].parent, set[str]()
        deadline = time.monotonic() + CLUSTER_DEADLINE
        while True:
            process = await asyncio.create_subprocess_exec(
                *(sys.executable, "-m", "zktui", "maintain", *nodes, "--yes", "--dwell", "1s", "--no-probe"),
                env={
                    "PATH": os.environ["PATH"],
                    "HOME": str(home),
                    "XDG_STATE_HOME": str(home),
                    "KUBECONFIG": str(self.env.directory / "kubeconfig"),
                },
                stdin=asyncio.subprocess.DEVNULL,
                stdout=asyncio.subprocess.DEVNULL,
                stderr=asyncio.subprocess.DEVNULL,
            )

            def has_started_or_exited(process: asyncio.subprocess.Process = process) -> bool:
                journals = read_journals(self.audit.state_dirs, self.audit.since)
                run_ids.update(journal.run_id for journal in journals if journal.lines)
                return bool(run_ids) or process.returncode is not None

            try:
                await wait_until("the run's journal", has_started_or_exited, CLUSTER_DEADLINE)
            except BaseException:
                await _kill(process)
                raise
            if run_ids:
                return process, run_ids.pop()
            assert time.monotonic() < deadline, f"zktui exited with {process.returncode} before the run started"

    async def _take_over(self, run_id: str) -> None:
        """Resume or abandon the killed run on the same machine, where the journal proves that its process is dead."""
        self.abort_at = time.monotonic() + RUN_WINDOW
        service = self.env.sessions[0].maintenance
        matches: list[UnfinishedRun] = []

        async def is_free() -> bool:
            matches[:] = [candidate for candidate in await service.list_unfinished() if candidate.run_id == run_id]
            free = any(candidate.free and not candidate.blocking_reason for candidate in matches)
            return free or self._has_no_leftovers(run_id)

        await wait_until_async("the killed run's Lease to be free", is_free)
        if not matches:
            return
        unfinished = matches[0]
        take_over = service.abandon if self.rng.random() < 0.25 else service.resume

        async def try_take_over() -> bool:
            try:
                await take_over(unfinished, unfinished.confirmation)
            except RunStartError as exc:
                self.record(f"takeover failed: {exc}")
                return self._has_no_leftovers(run_id)
            return True

        await wait_until_async(f"{run_id} to be taken over", try_take_over)
        if service.engine is not None and service.engine.run.id == run_id:
            self.injector.injected["taken over"] += 1
            self._engines.append(service.engine)
            await self._supervise(service.engine, service.task, self.env.clocks[0])

    def _has_no_leftovers(self, run_id: str) -> bool:
        return run_id not in self.audit.cordoned.values() and not any(
            node["metadata"].get("annotations", {}).get("zktui/run") == run_id
            for node in self.env.cluster.store.list("nodes")[0]
        )


async def _kill(process: asyncio.subprocess.Process) -> int:
    """Kill the process if it is still running, and return its exit code."""
    if process.returncode is None:
        process.send_signal(signal.SIGKILL)
    return await process.wait()
