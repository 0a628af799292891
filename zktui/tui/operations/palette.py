"""The command palette's entries for operations on an ensemble."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from typing import TYPE_CHECKING

from textual.app import App, SystemCommand

from zktui.core.advice import command_hints
from zktui.core.cache.view import EnsembleView
from zktui.monitoring.live_diagnosis import LiveDiagnosis
from zktui.session import Session
from zktui.tui.operations.operation import Operation, OperationRunner
from zktui.tui.support.repaint import Painter
from zktui.tui.widgets.command_palette import ViewCommand

if TYPE_CHECKING:
    from zktui.operations.drills.service import DrillService


def iter_operation_commands(
    app: App[object],
    session: Session,
    painter: Painter,
    diagnosis: LiveDiagnosis,
    runner: OperationRunner,
    ensemble_view: EnsembleView | None,
) -> Iterator[SystemCommand]:
    """Yield the palette's commands. Each opens a preview screen, and nothing changes until the user confirms there."""
    # Imported on first use, to keep the first paint fast.
    from zktui.tui.operations.operation_screen import OperationScreen  # noqa: PLC0415

    def open_operation(operation: Operation | None) -> None:
        key = ensemble_view.key if ensemble_view is not None else None
        app.push_screen(OperationScreen(session, painter, diagnosis, runner, operation, key=key))

    if runner.active_run is not None:
        yield ViewCommand(
            f"Running: {runner.active_run.operation.title}", "Show its progress", lambda: open_operation(None)
        )
    if session.objects is not None and not session.settings.all_namespaces:
        yield _build_deploy_command(app, session, open_operation)

    # Rollouts and drills support only ensembles that consist of a single StatefulSet.
    sts_view = ensemble_view if ensemble_view is not None and ensemble_view.ensemble.is_statefulset else None
    if sts_view is not None and session.objects is not None:
        yield from _iter_rollout_commands(app, session, sts_view, open_operation)
    if session.drills is not None:
        yield from _iter_finish_commands(session.drills, open_operation)
    if sts_view is not None and session.drills is not None:
        yield from _iter_drill_commands(session.drills, sts_view, open_operation)


def _build_deploy_command(
    app: App[object], session: Session, open_operation: Callable[[Operation | None], None]
) -> SystemCommand:
    from zktui.operations.rollout.manifest import DeploySpec  # noqa: PLC0415  # as above
    from zktui.tui.operations.deploy import DeployFormScreen, DeployOperation  # noqa: PLC0415  # as above

    def on_submitted(spec: DeploySpec | None) -> None:
        if spec is not None and session.rollouts is not None:
            open_operation(DeployOperation(session.rollouts, spec))

    return SystemCommand(
        "Deploy an ensemble",
        f"{command_hints.format_zktui('deploy')} (shows a preview first)",
        lambda: app.push_screen(DeployFormScreen(session.context.namespace), on_submitted),
    )


def _iter_rollout_commands(
    app: App[object], session: Session, view: EnsembleView, open_operation: Callable[[Operation | None], None]
) -> Iterator[SystemCommand]:
    from zktui.operations.rollout.resources import ResourceRequirements  # noqa: PLC0415  # as above
    from zktui.operations.rollout.update_plan import UpdateAction  # noqa: PLC0415  # as above
    from zktui.tui.operations.resources_form import ResourcesFormScreen  # noqa: PLC0415  # as above
    from zktui.tui.operations.rollout import ACTION_TITLES, HISTORY_TITLE, HistoryOperation, UpdateOperation  # noqa: PLC0415

    ensemble = view.ensemble

    def open_update(action: UpdateAction, resources: ResourceRequirements | None = None) -> None:
        if session.rollouts is not None:
            open_operation(UpdateOperation(session.rollouts, ensemble, action, resources))

    def open_history() -> None:
        if session.rollouts is not None:
            open_operation(HistoryOperation(session.rollouts, ensemble))

    def on_resources_entered(resources: ResourceRequirements | None) -> None:
        if resources is not None:
            open_update(UpdateAction.SET_RESOURCES, resources)

    def open_resources_form() -> object:
        return app.push_screen(ResourcesFormScreen(), on_resources_entered)

    def format_command(*args: str) -> str:
        return command_hints.format_zktui(*args, ensemble.name, namespace=ensemble.namespace)

    yield ViewCommand(
        HISTORY_TITLE, f"{format_command('rollout', 'status')}, {format_command('rollout', 'history')}", open_history
    )
    for action in UpdateAction:
        if action is UpdateAction.SET_RESOURCES:
            command = format_command(action.value)
            callback = open_resources_form
        else:
            command = format_command("rollout", action.value)
            callback = partial(open_update, action)
        yield SystemCommand(ACTION_TITLES[action], f"{command} (shows a preview first)", callback)


def _iter_finish_commands(
    drills: DrillService, open_operation: Callable[[Operation | None], None]
) -> Iterator[SystemCommand]:
    """Yield a command per interrupted drill. No ensemble is needed, because the drill may have to restore it."""
    from zktui.tui.operations.drill import FinishDrillOperation  # noqa: PLC0415  # as above

    for drill in drills.list_unfinished():
        create_operation = partial(FinishDrillOperation, drills, drill)
        title = f"Drill: finish the interrupted storage drill on {drill.namespace}/{drill.name}"
        yield SystemCommand(
            title,
            f"{drill.finish_command} (shows a preview first)",
            lambda create=create_operation: open_operation(create()),
        )


def _iter_drill_commands(
    drills: DrillService, view: EnsembleView, open_operation: Callable[[Operation | None], None]
) -> Iterator[SystemCommand]:
    from zktui.tui.operations.drill import ProcessDrillOperation, StorageDrillOperation  # noqa: PLC0415  # as above

    hint = "(shows a preview first)"
    for member in view.members:
        name = member.pod.name
        create_operation = partial(ProcessDrillOperation, drills, view.ensemble, name)
        command = f"{command_hints.format_zktui('drill', 'process', name, namespace=view.ensemble.namespace)} {hint}"
        yield SystemCommand(
            f"Drill: kill the ZooKeeper process in {name}",
            command,
            lambda create=create_operation: open_operation(create()),
        )

    for orphan, scope in ((True, "pods keep running"), (False, "with outage")):
        create_operation = partial(StorageDrillOperation, drills, view.ensemble, orphan=orphan)
        title = f"Drill: delete and recreate the StatefulSet ({scope})"
        command = command_hints.format_zktui("drill", "storage", view.ensemble.name, namespace=view.ensemble.namespace)
        yield SystemCommand(title, f"{command} {hint}", lambda create=create_operation: open_operation(create()))
