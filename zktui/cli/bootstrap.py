"""The composition root: the one module that sees every layer. It connects, starts the streams, and closes all again."""

from __future__ import annotations

import asyncio
import contextlib
import getpass
import os
import signal
import socket
import threading
from collections.abc import AsyncGenerator, Awaitable, Callable, Collection, Coroutine, Sequence
from contextlib import asynccontextmanager
from dataclasses import replace
from importlib import import_module
from typing import TYPE_CHECKING, Any

from zktui.config.settings import EMPTY_CONFIG, Settings, UserConfig, is_absent
from zktui.core import command_hints
from zktui.core.cache.store import Store
from zktui.core.deltas import SourceFailure, SourceKind
from zktui.core.interfaces import Clock, ClusterContext, DeltaSource, FaultInjector
from zktui.core.interfaces.clock import SystemClock
from zktui.session import Session
from zktui.util import gc_tuning, terminal
from zktui.util.concurrency import cancel_leftover_tasks, report_handled_error, spawn_task
from zktui.util.crash_report import CrashReporter
from zktui.util.errors import EXIT_FAILED, EXIT_INTERRUPTED, UsageError, ZktuiError
from zktui.util.redact import redact_secrets
from zktui.util.text import sanitize

if TYPE_CHECKING:
    from zktui.clients.kube.connect import ClusterConnection
    from zktui.clients.zookeeper.client_probe import SessionProbe
    from zktui.clients.zookeeper.znode_connect import PodConnector
    from zktui.core.interfaces.znodes import ClientCredentials, ZnodeClient
    from zktui.maintenance.service import MaintenanceService
    from zktui.operations.checks.service import CheckService
    from zktui.operations.drills.service import DrillService


REOPEN = 2.0
"""Seconds before a source is opened again that ended by a fault of zktui's own."""
GOODBYE = 0.5
"""Seconds for ZooKeeper sessions to close: one that is just dropped stays on its server until it expires."""


def with_session(settings: Settings, command: Callable[[Session], Awaitable[int]], *, poll: bool = True) -> int:
    """Carry out a command on a cluster. Returns its exit code; raises ZktuiError."""
    config = _configured(settings)
    connection = _connected(settings, config)

    async def carry_out(_: CrashReporter) -> int:
        async with open_session(settings, connection, config, poll=poll) as session, cancel_leftover_tasks():
            session.start_streams()
            gc_tuning.freeze_startup_objects()
            return await command(session)

    return _run(settings, carry_out)


def with_servers(
    settings: Settings,
    address: str,
    command: Callable[[Callable[[str, ClientCredentials], ZnodeClient]], Awaitable[int]],
) -> int:
    """Carry out a command on the servers of a connect string, without a cluster. As `with_session` otherwise.

    The command gets what opens a session through the member of that name, or through any.
    """
    from zktui.clients.zookeeper.znode_connect import InvalidAddressError, connect, parse_connect_string

    try:
        parse_connect_string(address)
    except InvalidAddressError as error:
        raise UsageError(str(error), "--connect takes HOST:PORT,…/chroot.") from None

    def way(member: str, access: ClientCredentials) -> ZnodeClient:
        try:
            return connect(address, access, member)
        except InvalidAddressError as error:
            raise UsageError(str(error)) from None

    gc_tuning.freeze_startup_objects()
    return _run(settings, lambda _: _awaited(command(way)))


async def _awaited(work: Awaitable[int]) -> int:
    return await work


def run_interactive(settings: Settings, breaker: FaultInjector | None = None) -> int:
    """The interactive program. Returns its exit code; raises ZktuiError for what is wrong before the screen.

    On a rehearsal cluster a `breaker` breaks what the operator wants to see broken.
    """
    gc_tuning.use_single_malloc_arena()
    if settings.plain:
        from zktui.cli.handlers.plain import Dialogue

        return with_session(settings, lambda session: Dialogue(session).hold())
    config = _configured(settings)
    connection, shown = _connected(settings, config), config
    while True:
        code, wanted = _on_screen(settings, connection, shown, breaker)
        if wanted is None:
            return code
        # Between two screens a login plugin has the terminal, as at the start.
        terminal.write_stdout("Connecting ...\n")
        wanted = replace(wanted, read_only=settings.read_only, read_only_reason=settings.read_only_reason)
        try:
            connection, settings, shown = _connected(wanted, config), wanted, replace(config, warnings=())
        except ZktuiError as error:
            if connection.context.contexts:  # the kubeconfig's current one may be another by now
                settings = replace(settings, context=connection.context.context)
            connection = _connected(settings, config)
            shown = replace(config, warnings=(sanitize(redact_secrets(f"Not switched. {error}")),))


def _on_screen(
    settings: Settings, connection: ClusterConnection, config: UserConfig, breaker: FaultInjector | None
) -> tuple[int, Settings | None]:
    """One screen on one connection: its exit code, and where the user wants to go on."""
    wanted: Settings | None = None

    async def interact(faults: CrashReporter) -> int:
        nonlocal wanted
        later = (SourceKind.OTHER_PODS,)
        from zktui.cli.handlers.console import interrupts

        async with open_session(settings, connection, config, later=later) as session, cancel_leftover_tasks():
            # The cluster answers while the interface is loaded, which takes longer than that.
            session.start_streams()
            await asyncio.to_thread(import_module, "zktui.tui.app")
            from zktui.tui.app import ZktuiApp

            gc_tuning.freeze_startup_objects()
            app = ZktuiApp(session, faults.add, breaker)
            # What went wrong unseen leaves a screen that can't be trusted.
            faults.install_hooks(app.exit)
            told = list[signal.Signals]()

            def end(number: signal.Signals) -> None:
                told.append(number)
                app.exit()

            try:
                with interrupts(end), terminal.screen_mode():
                    await app.run_async()
            except Exception as error:  # noqa: BLE001  # whatever it was, a run that goes on is not left alone
                faults.add(error)
            # What was begun on the screen is not cut off in the middle of a change.
            await app.task_manager.stop()
            faults.print_pending()
            wanted = None if told else app.next_settings
            # Anyone who ends the program or closes its terminal does not wait for the end of a run.
            code = await _see_out(session, unattended=app.leave_unattended or bool(told) or settings.served)
            return code or (EXIT_INTERRUPTED if told else app.return_code or 0)

    return _run(settings, interact), wanted


def _run(settings: Settings, work: Callable[[CrashReporter], Coroutine[Any, Any, int]]) -> int:
    """In an event loop. Returns the work's exit code, and EXIT_FAILED for 0 if there was a fault; those are told."""
    faults = CrashReporter(settings.state_dir)
    before = threading.excepthook

    async def heard() -> int:
        faults.install_hooks()
        return await work(faults)

    try:
        code = asyncio.run(heard())
    finally:
        threading.excepthook = before
        faults.print_pending()
    return code or (EXIT_FAILED if faults.has_crashes else code)


async def _see_out(session: Session, *, unattended: bool) -> int:
    """A run does not end with the screen, whether that was closed or crashed: it goes on in the terminal to its end.

    But where it is to be left unattended.
    """
    engine = session.engine
    if engine is None or engine.run.status.has_ended:
        return 0
    from zktui.cli.handlers.maintain import attend, leave

    if unattended:
        return await leave(session.maintenance, engine.run)
    return await attend(engine)


def _configured(settings: Settings) -> UserConfig:
    """What the user's configuration file says. What can't be followed is told in the terminal."""
    if settings.config_path is None or is_absent(settings.config_path):
        return EMPTY_CONFIG
    from zktui.config.loader import read_config

    config = read_config(settings.config_path)
    for words in config.warnings:
        terminal.write_stderr(f"zktui: {words}\n")
    return config


def place_of(settings: Settings) -> ClusterContext:
    """Where the settings lead, once that cluster has answered. Raises ZktuiError."""
    with contextlib.closing(_connected(settings, _configured(settings))) as connection:
        return connection.context


def _connected(settings: Settings, config: UserConfig) -> ClusterConnection:
    """Connect before any event loop or screen: a wrong context is told in the terminal, and Ctrl-C ends a long wait."""
    from zktui.clients.kube.connect import connect

    connection = connect(settings.kubeconfig, settings.context, settings.namespace, rules=config.rules)
    try:
        connection.prepare()
    except BaseException:
        connection.close()
        raise
    return connection


@asynccontextmanager
async def open_session(
    settings: Settings,
    connection: ClusterConnection,
    config: UserConfig = EMPTY_CONFIG,
    *,
    poll: bool = True,
    later: Collection[SourceKind] = (),
) -> AsyncGenerator[Session]:
    """A session over the connection, whose streams start with `Session.begin`. Closes both at the end.

    Without `poll` the members are not asked who they are, which each of them would log. What is `later` begins once the
    first screen has all that it shows.
    """
    from zktui.clients.zookeeper.status.member_client import PodMemberClient
    from zktui.clients.zookeeper.status.multi_owner import MultiOwnerClient
    from zktui.clients.zookeeper.status.watcher import MemberWatcher
    from zktui.znodes.tree_client import AnonymousConnector

    settings = settings.restrict(config.read_only_reason(connection.context.context))
    clock = SystemClock()
    store = Store(
        clock, ensemble_filter=lambda e: any(settings.selects_ensemble(e.namespace, name) for name in e.names)
    )
    asked = PodMemberClient(connection.dialer, clock, executor=connection.executor, logs=connection.logs)
    members = MultiOwnerClient(asked)
    watcher = MemberWatcher(
        asked, clock, lambda: store.get_view().owner_groups, changes=store.subscribe, limits=asked.limits
    )
    namespace = None if settings.all_namespaces else connection.context.namespace
    feeds = _Feeds(store, clock, (*connection.create_sources(namespace), *([watcher] if poll else [])), later)

    def probe(writes: bool) -> SessionProbe:
        from zktui.clients.zookeeper.client_probe import SessionProbe

        return SessionProbe(asked.probe_dialer, clock, writes=writes, limits=asked.limits)

    def desk() -> MaintenanceService:
        from zktui.maintenance.service import MaintenanceService

        return MaintenanceService(
            connection.cluster,
            members,
            clock,
            store.get_view,
            state_folder=settings.state_dir,
            holder=holder(),
            read_only=settings.read_only,
            read_only_reason=settings.read_only_reason,
            probe_factory=probe,
            event_recorder=connection.event_recorder,
            store_changes=store.subscribe,
            executor=connection.executor,
            logs=connection.logs,
            objects=connection.objects,
        )

    def inspector() -> CheckService:
        from zktui.clients.zookeeper.write_check import SessionWriteChecker
        from zktui.operations.checks.inventory.collect import InventoryClients
        from zktui.operations.checks.service import CheckService

        rounds = SessionWriteChecker(asked.session_dialer, clock, asked.limits)
        ports = InventoryClients(
            connection.cluster,
            members,
            members,
            connection.objects,
            connection.executor,
            rounds,
            clock,
            connection.logs,
        )
        return CheckService(ports, session.maintenance, read_only=settings.read_only)

    def drills() -> DrillService:
        from zktui.clients.zookeeper.write_check import SessionWriteChecker
        from zktui.operations.drills.model import DrillClients
        from zktui.operations.drills.service import DrillService

        rounds = SessionWriteChecker(asked.session_dialer, clock, asked.limits)
        return DrillService(
            DrillClients(
                connection.cluster,
                members,
                connection.objects,
                connection.executor,
                rounds,
                clock,
                logs=connection.logs,
            ),
            state_dir=settings.state_dir,
            holder=holder(),
            context=connection.context,
            read_only=settings.read_only,
            read_only_reason=settings.read_only_reason,
        )

    def links() -> PodConnector:
        from zktui.clients.zookeeper.znode_connect import PodConnector

        return PodConnector(asked.session_dialer, asked.limiter, connection.context.server, asked.limits)

    session = Session(
        settings=settings,
        context=connection.context,
        clock=clock,
        store=store,
        cluster=connection.cluster,
        members=members,
        logs=connection.logs,
        browser_connector=AnonymousConnector(links),
        make_maintenance=desk,
        make_inspector=inspector,
        objects=connection.objects,
        executor=connection.executor,
        make_drills=drills,
        make_znode_connector=links,
        make_probe=probe,
        config=config,
        start_streams=feeds.start,
    )
    try:
        with command_hints.use_cluster(connection.connection_flags, connection.context):
            yield session
    finally:
        await feeds.stop()
        await asked.limits.stop()
        asked.close(GOODBYE)
        connection.close()


class _Feeds:
    """One task for each source, carrying its batches into the store."""

    def __init__(
        self, store: Store, clock: Clock, sources: Sequence[DeltaSource], later: Collection[SourceKind] = ()
    ) -> None:
        self._store = store
        self._clock = clock
        self._sources = sources
        self._later = later
        self._tasks: list[asyncio.Task[None]] = []

    def start(self) -> None:
        """Start the streams; a second call does nothing."""
        if not self._tasks:
            self._tasks = [spawn_task(self._feed(source), type(source).__name__) for source in self._sources]

    async def stop(self) -> None:
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    async def _feed(self, source: DeltaSource) -> None:
        """For as long as it speaks. After an unexpected error what it said is stale, and it is opened again."""
        if any(kind in self._later for kind in source.kinds):
            await self._store.wait_for(lambda view: view.is_loaded, None)
        while True:
            try:
                await self._carry(source)
            except Exception as error:  # noqa: BLE001  # whatever it is, the other sources still speak
                why = report_handled_error(error, type(source).__name__)
                self._store.apply(tuple(SourceFailure(kind, why, self._clock.now()) for kind in source.kinds))
                await self._clock.sleep(REOPEN)
            else:
                return

    async def _carry(self, source: DeltaSource) -> None:
        stream = source.open()
        async with contextlib.aclosing(stream):  # pyright: ignore[reportArgumentType]  # sources are async generators
            async for batch in stream:
                self._store.apply(batch)


def holder() -> str:
    """Who this program is, for the Lease that keeps two operators apart: user, machine and process."""
    try:
        user = getpass.getuser()
    except (KeyError, OSError):
        user = str(os.getuid())
    return f"{user}@{socket.gethostname()}/{os.getpid()}"


def serve_demo(options: Sequence[str]) -> int:
    """`zktui demo --serve`: the rehearsal cluster alone, until Ctrl-C. Returns its exit code."""
    from zktui.demo.__main__ import main

    return main(options)


def run_demo(settings: Settings, options: Sequence[str]) -> int:
    """`zktui demo`: a rehearsal cluster, and the interactive program on it. Returns the program's exit code."""
    from zktui.cli.demo_launcher import Demo, running_demo

    with running_demo(options) as kubeconfig:
        its_own = replace(settings, kubeconfig=str(kubeconfig), context=None, namespace=None)
        code = run_interactive(its_own, Demo(kubeconfig))
        terminal.write_stdout("Stopping the demo cluster ...\n")
        return code
