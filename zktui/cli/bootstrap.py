"""The composition root, and the only module that imports every layer.

It connects the clients, starts the streams, and closes them again.
"""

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
from pathlib import Path
from typing import Any

from zktui.config.settings import EMPTY_CONFIG, Settings, UserConfig, is_absent
from zktui.core.advice import command_hints
from zktui.core.interfaces import Clock, ClusterContext, DeltaSource, FaultInjector
from zktui.core.interfaces.deltas import SourceFailure, SourceKind
from zktui.readers.store import Store
from zktui.session import Session
from zktui.util import debug_log, gc_tuning, structs, terminal
from zktui.util.bounded_read import read_regular_file
from zktui.util.concurrency import cancel_and_wait, cancel_leftover_tasks, report_handled_error, spawn_task
from zktui.util.crash_report import CrashReporter
from zktui.util.errors import EXIT_FAILED, EXIT_INTERRUPTED, UsageError, ZktuiError
from zktui.util.redact import redact_secrets
from zktui.util.text import sanitize
lazy from zktui.cli.demo_launcher import DemoFaultInjector, export_demo_environment, launch_demo
lazy from zktui.cli.handlers.maintain import attach_to_run, detach_from_run
lazy from zktui.cli.handlers.plain import PlainShell
lazy from zktui.cli.ui_signals import close_ui_on_signal
lazy from zktui.clients.kube.connect import ClusterConnection, UnreachableContextError, connect
lazy from zktui.clients.kube.kubeconfig.loader import SERVICE_ACCOUNT_DIR, find_default_server
lazy from zktui.clients.zookeeper.admin.port_inspector import PodPortInspector
lazy from zktui.clients.zookeeper.client_probe import SessionProbe
lazy from zktui.clients.zookeeper.status.member_client import PodMemberClient
lazy from zktui.clients.zookeeper.status.multi_owner import MultiOwnerClient
lazy from zktui.clients.zookeeper.status.watcher import MemberWatcher
lazy from zktui.clients.zookeeper.write_check import SessionWriteChecker
lazy from zktui.clients.zookeeper.znode_connect import InvalidAddressError, PodConnector, parse_connect_string
lazy from zktui.clients.zookeeper.znode_connect import connect as connect_to_address
lazy from zktui.config.loader import read_config
lazy from zktui.core.interfaces.znodes import ClientCredentials, ZnodeClient
lazy from zktui.demo.__main__ import main as demo_main
lazy from zktui.maintenance.planner.own_machine import OwnMachine
lazy from zktui.maintenance.service import MaintenanceService
lazy from zktui.maintenance.state.exec_process import ShellLauncher
lazy from zktui.operations.checks.inventory.collect import InventoryClients
lazy from zktui.operations.checks.service import CheckService
lazy from zktui.operations.drills.model import DrillClients
lazy from zktui.operations.drills.service import DrillService
lazy from zktui.readers.containers.exec_batch import BatchingExecutor
lazy from zktui.readers.view_changes import log_view_changes
lazy from zktui.tui.app import ZktuiApp
lazy from zktui.tui.offer_contexts import OfferContextsApp
lazy from zktui.znodes.browser_session import AnonymousConnector

BOOT_ID_FILE = Path("/proc/sys/kernel/random/boot_id")
REOPEN_DELAY = 2.0
"""Seconds to wait before reopening a source that ended with an internal error."""
SESSION_CLOSE_TIMEOUT = 0.5
"""Seconds to wait for ZooKeeper sessions to close. A dropped session remains on its server until it expires."""


def run_with_session(settings: Settings, command: Callable[[Session], Awaitable[int]], *, poll: bool = True) -> int:
    """Run a command against a cluster and return its exit code. Raises ZktuiError."""
    config = _load_config(settings)
    connection = _connect(settings, config)

    async def run_command(_: CrashReporter) -> int:
        async with open_session(settings, connection, config, poll=poll) as session, cancel_leftover_tasks():
            session.start_streams()
            gc_tuning.freeze_startup_objects()
            return await command(session)

    return _run_event_loop(settings, run_command)


def run_with_servers(
    settings: Settings,
    address: str,
    command: Callable[[Callable[[str, ClientCredentials], ZnodeClient]], Awaitable[int]],
) -> int:
    """Run a command against the servers of a connect string, without a cluster. See `run_with_session`.

    The command receives a function that opens a session to the named member, or to any member if the name is empty.
    """
    try:
        parse_connect_string(address)
    except InvalidAddressError as error:
        raise UsageError(str(error), "Use --connect HOST:PORT[,HOST:PORT...][/CHROOT].") from None

    def open_client(member: str, credentials: ClientCredentials) -> ZnodeClient:
        try:
            return connect_to_address(address, credentials, member)
        except InvalidAddressError as error:
            raise UsageError(str(error)) from None

    gc_tuning.freeze_startup_objects()
    return _run_event_loop(settings, lambda _: _as_coroutine(command(open_client)))


async def _as_coroutine(awaitable: Awaitable[int]) -> int:
    return await awaitable


def run_interactive(settings: Settings, fault_injector: FaultInjector | None = None) -> int:
    """Run the interactive program and return its exit code. Raises ZktuiError for errors before the UI starts.

    On a demo cluster, `fault_injector` injects the faults that the user selects.
    """
    gc_tuning.use_single_malloc_arena()
    if settings.plain:
        return run_with_session(settings, lambda session: PlainShell(session).run())

    config = _load_config(settings)
    settings, connection = _connect_or_offer_contexts(settings, config)
    ui_config = config
    while True:
        code, next_settings = _run_app(settings, connection, ui_config, fault_injector)
        if next_settings is None:
            return code

        # Between two runs of the app, a login plugin can use the terminal, as it can at startup.
        terminal.write_stdout("Connecting...\n")
        next_settings = replace(next_settings, read_only=settings.read_only, read_only_reason=settings.read_only_reason)
        try:
            connection = _connect(next_settings, config)
            settings = next_settings
            ui_config = replace(config, warnings=())
        except ZktuiError as error:
            debug_log.main_log.debug("context not switched: %s", debug_log.describe_exception(error))
            if connection.context.contexts:  # the kubeconfig's current context may have changed
                settings = replace(settings, context=connection.context.name)
            connection = _connect(settings, config)
            ui_config = replace(config, warnings=(sanitize(redact_secrets(f"Context not switched. {error}")),))


def _connect_or_offer_contexts(settings: Settings, config: UserConfig) -> tuple[Settings, ClusterConnection]:
    """Connect to the cluster. If the current context is unreachable, let the user choose others until one connects.

    A user who quits instead gets the error of the current context.
    """
    try:
        return settings, _connect(settings, config)
    except UnreachableContextError as error:
        has_others = len(error.context.contexts) > 1
        if settings.context is not None or settings.served or not has_others:
            raise
        first_error = error

    failed = first_error.context
    reason = first_error.message
    while (chosen := _offer_contexts(settings, config, failed, reason)) is not None:
        terminal.write_stdout("Connecting...\n")
        try:
            return chosen, _connect(chosen, config)
        except ZktuiError as error:
            failed = replace(failed, name=chosen.context or failed.name)
            # The hint of an unreachable context suggests --context, which the list replaces.
            reason = error.message if isinstance(error, UnreachableContextError) else str(error)
    raise first_error


def _offer_contexts(settings: Settings, config: UserConfig, failed: ClusterContext, reason: str) -> Settings | None:
    """Show the list of contexts. Return the settings for the chosen one, or None if the user quits."""
    app = OfferContextsApp(settings, config, failed, redact_secrets(reason))

    async def run_ui(crashes: CrashReporter) -> int:
        with close_ui_on_signal(lambda _: app.exit(), crashes), terminal.screen_mode():
            await app.run_async()
        return 0

    _run_event_loop(settings, run_ui)
    return app.next_settings


def _run_app(
    settings: Settings, connection: ClusterConnection, config: UserConfig, fault_injector: FaultInjector | None
) -> tuple[int, Settings | None]:
    """Run the app on one connection. Return its exit code and, if the user switches context, the new settings."""
    next_settings: Settings | None = None

    async def run_ui(crashes: CrashReporter) -> int:
        nonlocal next_settings
        deferred = (SourceKind.OTHER_PODS,)
        async with open_session(settings, connection, config, deferred=deferred) as session, cancel_leftover_tasks():
            # Start the streams first: the cluster responds in less time than the UI takes to import.
            session.start_first_streams()
            await asyncio.to_thread(import_module, "zktui.tui.app")
            gc_tuning.freeze_startup_objects()
            app = ZktuiApp(session, crashes.add, fault_injector)
            # After an error in the background the screen cannot be trusted, so the app exits.
            crashes.install_hooks(app.exit)
            signals = list[signal.Signals]()

            def on_signal(signum: signal.Signals) -> None:
                signals.append(signum)
                app.exit()

            try:
                with close_ui_on_signal(on_signal, crashes), terminal.screen_mode():
                    await app.run_async()
            except Exception as error:  # noqa: BLE001  # an active run must not be left unattended after any error
                crashes.add(error)

            # Do not interrupt an operation started in the UI in the middle of a change.
            await app.operation_runner.stop()
            crashes.print_pending()
            next_settings = None if signals else app.next_settings
            # A user who terminates the program or closes its terminal is not waiting for the run to finish.
            unattended = app.leave_unattended or bool(signals) or settings.served
            code = await _finish_active_run(session, unattended=unattended)
            if code:
                return code
            if signals:
                return EXIT_INTERRUPTED
            return app.return_code or 0

    code = _run_event_loop(settings, run_ui)
    return code, next_settings


def _run_event_loop(settings: Settings, work: Callable[[CrashReporter], Coroutine[Any, Any, int]]) -> int:
    """Run `work` in an event loop, report any crashes, and return the exit code.

    After a crash, an exit code of 0 becomes EXIT_FAILED.
    """
    crashes = CrashReporter(settings.state_dir)
    previous_hook = threading.excepthook

    async def run_work() -> int:
        crashes.install_hooks()
        return await work(crashes)

    try:
        code = asyncio.run(run_work())
    finally:
        threading.excepthook = previous_hook
        crashes.print_pending()
    if not code and crashes.has_crashes:
        return EXIT_FAILED
    return code


async def _finish_active_run(session: Session, *, unattended: bool) -> int:
    """Continue an active run in the terminal after the UI has closed or crashed, and return the exit code.

    With `unattended`, detach from the run instead.
    """
    engine = session.engine
    if engine is None or engine.run.status.has_ended:
        return 0
    if unattended:
        return await detach_from_run(session.maintenance, engine)
    return await attach_to_run(engine)


def _load_config(settings: Settings) -> UserConfig:
    """Read the user's configuration file, and print its warnings to standard error."""
    if settings.config_path is None or is_absent(settings.config_path):
        return EMPTY_CONFIG
    config = read_config(settings.config_path)
    for warning in config.warnings:
        terminal.write_stderr(f"zktui: {warning}\n")
    return config


def resolve_context(settings: Settings) -> ClusterContext:
    """Connect to the cluster that the settings select, and return its context. Raises ZktuiError."""
    with contextlib.closing(_connect(settings, _load_config(settings), watches=False)) as connection:
        return connection.context


def _connect(settings: Settings, config: UserConfig, *, watches: bool = True) -> ClusterConnection:
    """Connect to the cluster. With `watches`, the first lists of a session are requested meanwhile.

    Call this before any event loop or UI starts, so that a wrong context is reported in the terminal and Ctrl-C ends a
    long wait.
    """
    connection = connect(settings.kubeconfig, settings.context, settings.namespace, rules=config.rules)
    try:
        if watches:
            connection.request_lists(_get_watched_namespace(settings, connection))
            import_module("zktui.clients.zookeeper.status.watcher")  # `open_session` needs it once they have arrived
        connection.prepare()
    except BaseException:
        connection.close()
        raise
    return connection


def _get_watched_namespace(settings: Settings, connection: ClusterConnection) -> str | None:
    return None if settings.all_namespaces else connection.context.namespace


def _build_write_checker(client: PodMemberClient, clock: Clock) -> SessionWriteChecker:
    return SessionWriteChecker(client.session_dialer, clock, client.limits, client.resumer)


@asynccontextmanager
async def open_session(
    settings: Settings,
    connection: ClusterConnection,
    config: UserConfig = EMPTY_CONFIG,
    *,
    poll: bool = True,
    deferred: Collection[SourceKind] = (),
) -> AsyncGenerator[Session]:
    """Open a session over the connection, and close both on exit. `Session.start_streams` starts its streams.

    Without `poll`, the members are not polled, which avoids an entry in each server's log. The sources in `deferred`
    start once the data for the first screen has loaded.
    """
    settings = settings.restrict(config.read_only_reason(connection.context.name))
    _log_guards(settings, config, connection.context)

    clock = connection.clock
    store = Store(
        clock,
        ensemble_filter=lambda ensemble: any(
            settings.selects_ensemble(ensemble.namespace, name) for name in ensemble.names
        ),
    )
    member_client = PodMemberClient(
        connection.dialer, clock, executor=connection.executor, logs=connection.logs, get_view=store.get_view
    )
    members = MultiOwnerClient(member_client)
    ports = PodPortInspector(member_client.limiter)
    watcher = MemberWatcher(
        member_client,
        clock,
        lambda: store.get_view().owner_groups,
        changes=store.subscribe,
        limits=member_client.limits,
    )
    namespace = _get_watched_namespace(settings, connection)
    sources: list[DeltaSource] = list(connection.create_sources(namespace))
    if poll:
        sources.append(watcher)
    feeds = _SourceFeeds(store, clock, sources, deferred)

    def build_probe(writes: bool) -> SessionProbe:
        return SessionProbe(member_client.probe_dialer, clock, writes=writes, limits=member_client.limits)

    def build_maintenance() -> MaintenanceService:
        return MaintenanceService(
            connection.cluster,
            members,
            clock,
            store.get_view,
            state_folder=settings.state_dir,
            holder=build_holder_identity(),
            read_only=settings.read_only,
            read_only_reason=settings.read_only_reason,
            probe_factory=build_probe,
            event_recorder=connection.event_recorder,
            store_changes=store.subscribe,
            executor=BatchingExecutor(connection.executor),
            logs=connection.logs,
            objects=connection.objects,
            launcher=None if settings.served else ShellLauncher(settings.state_dir, connection.context, clock),
            find_default_server=find_default_server,
            machine=OwnMachine(
                boot_id=_read_value(BOOT_ID_FILE),
                namespace=_read_value(SERVICE_ACCOUNT_DIR / "namespace"),
                hostname=socket.gethostname(),
            ),
        )

    def build_inspector() -> CheckService:
        clients = InventoryClients(
            cluster=connection.cluster,
            members=members,
            four_letter=members,
            objects=connection.objects,
            executor=connection.executor,
            write_checker=_build_write_checker(member_client, clock),
            clock=clock,
            logs=connection.logs,
            ports=ports,
        )
        return CheckService(clients, session.maintenance, read_only=settings.read_only)

    def build_drills() -> DrillService:
        return DrillService(
            DrillClients(
                cluster=connection.cluster,
                members=members,
                objects=connection.objects,
                executor=connection.executor,
                write_checker=_build_write_checker(member_client, clock),
                clock=clock,
                logs=connection.logs,
            ),
            state_dir=settings.state_dir,
            holder=build_holder_identity(),
            context=connection.context,
            read_only=settings.read_only,
            read_only_reason=settings.read_only_reason,
        )

    def build_connector() -> PodConnector:
        return PodConnector(
            member_client.session_dialer,
            member_client.limiter,
            connection.context.server,
            limits=member_client.limits,
            resumer=member_client.resumer,
        )

    session = Session(
        settings=settings,
        context=connection.context,
        clock=clock,
        store=store,
        cluster=connection.cluster,
        members=members,
        logs=connection.logs,
        browser_connector=AnonymousConnector(build_connector),
        make_maintenance=build_maintenance,
        make_inspector=build_inspector,
        objects=connection.objects,
        executor=connection.executor,
        event_recorder=connection.event_recorder,
        make_drills=build_drills,
        make_znode_connector=build_connector,
        make_probe=build_probe,
        config=config,
        start_streams=feeds.start,
        start_first_streams=lambda: feeds.start(without=(SourceKind.CLAIMS, SourceKind.VOLUMES)),
        ports=ports,
    )
    scope = settings.namespace or (command_hints.ALL_NAMESPACES if settings.all_namespaces else "")
    try:
        with command_hints.use_cluster(structs.replace(connection.connection_flags, scope=scope), connection.context):
            yield session
    finally:
        await feeds.stop()
        await member_client.limits.stop()
        ports.close()
        member_client.close(SESSION_CLOSE_TIMEOUT)
        connection.close()


def _log_guards(settings: Settings, config: UserConfig, context: ClusterContext) -> None:
    guards = config.resolve_context(context.name)
    debug_log.main_log.debug(
        "guards: read_only=%s config_read_only=%s config_error=%s confirm=%s served=%s",
        settings.read_only,
        guards.read_only,
        bool(config.guard_error_reason(context.name)),
        guards.confirm,
        settings.served,
    )


class _SourceFeeds:
    """Runs one task for each source, which applies the source's batches to the store."""

    def __init__(
        self, store: Store, clock: Clock, sources: Sequence[DeltaSource], deferred: Collection[SourceKind] = ()
    ) -> None:
        self._store = store
        self._clock = clock
        self._unstarted = sources
        self._deferred = deferred
        self._tasks: list[asyncio.Task[None]] = []

    def start(self, without: Collection[SourceKind] = ()) -> None:
        """Start the streams that have not been started, except those of the kinds in `without`."""
        due = [source for source in self._unstarted if not any(kind in without for kind in source.kinds)]
        self._unstarted = [source for source in self._unstarted if source not in due]
        is_first_call = not self._tasks
        self._tasks += [spawn_task(self._feed(source), type(source).__name__) for source in due]
        if is_first_call and debug_log.is_enabled():
            self._tasks.insert(0, spawn_task(log_view_changes(self._store), "debug log"))

    async def stop(self) -> None:
        await cancel_and_wait(self._tasks)

    async def _feed(self, source: DeltaSource) -> None:
        """Feed the store until the source ends. After an unexpected error, mark its data stale and reopen it."""
        if any(kind in self._deferred for kind in source.kinds):
            await self._store.wait_for(lambda view: view.is_loaded, None)
        while True:
            try:
                await self._apply_batches(source)
            except Exception as error:  # noqa: BLE001  # the other sources must continue after any error
                reason = report_handled_error(error, type(source).__name__)
                self._store.apply(tuple(SourceFailure(kind, reason, self._clock.now()) for kind in source.kinds))
                await self._clock.sleep(REOPEN_DELAY)
            else:
                return

    async def _apply_batches(self, source: DeltaSource) -> None:
        stream = source.open()
        async with contextlib.aclosing(stream):  # pyright: ignore[reportArgumentType]  # sources are async generators
            async for batch in stream:
                self._store.apply(batch)


def _read_value(path: Path) -> str:
    try:
        return read_regular_file(path).decode(errors="replace").strip()
    except OSError:
        return ""


def build_holder_identity() -> str:
    """Return this process's Lease holder identity, as `user@host/pid`."""
    try:
        user = getpass.getuser()
    except KeyError, OSError:
        user = str(os.getuid())
    return f"{user}@{socket.gethostname()}/{os.getpid()}"


def serve_demo(options: Sequence[str]) -> int:
    """Run only the demo cluster until Ctrl-C, for `zktui demo --serve`. Return its exit code."""
    return demo_main(options)


def run_demo(settings: Settings, options: Sequence[str]) -> int:
    """Start a demo cluster and run the interactive program on it. Return the program's exit code."""
    with launch_demo(options) as kubeconfig, export_demo_environment(kubeconfig):
        demo_settings = replace(settings, kubeconfig=str(kubeconfig), context=None, namespace=None)
        code = run_interactive(demo_settings, DemoFaultInjector(kubeconfig))
        terminal.write_stdout("Stopping the demo cluster...\n")
        return code
