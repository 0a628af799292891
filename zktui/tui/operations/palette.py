"""The command palette's entries for operations on an ensemble."""

from collections.abc import Callable, Iterator
from functools import partial

from textual.app import App

from zktui.core.advice import command_hints
from zktui.core.cache.view import EnsembleView
from zktui.monitoring.live_diagnosis import LiveDiagnosis
from zktui.session import Session
from zktui.tui.operations.operation import Operation, OperationRunner
from zktui.tui.support.repaint import Painter
from zktui.tui.widgets.command_palette import Command, ViewCommand
lazy from zktui.operations.drills.service import DrillService
lazy from zktui.operations.rollout.manifest import DeploySpec
lazy from zktui.operations.rollout.resources import ResourceRequirements
lazy from zktui.operations.rollout.update_plan import UpdateAction
lazy from zktui.tui.operations.deploy import DeployFormScreen, DeployOperation
lazy from zktui.tui.operations.drill import FinishDrillOperation, ProcessDrillOperation, StorageDrillOperation
lazy from zktui.tui.operations.operation_screen import OperationScreen
lazy from zktui.tui.operations.resources_form import ResourcesFormScreen
lazy from zktui.tui.operations.rollout import ACTION_TITLES, HISTORY_TITLE, HistoryOperation, UpdateOperation

PREVIEW_HINT = "Shows a preview first"


def iter_operation_commands(
    app: App[object],
    session: Session,
    painter: Painter,
    diagnosis: LiveDiagnosis,
    runner: OperationRunner,
    ensemble_view: EnsembleView | None,
) -> Iterator[Command]:
    """Yield the palette's commands. Each opens a preview screen, and nothing changes until the user confirms there."""

    def open_operation(operation: Operation | None) -> None:
        key = ensemble_view.key if ensemble_view is not None else None
        app.push_screen(OperationScreen(session, painter, diagnosis, runner, operation, key=key))

    if runner.active_run is not None:
        yield ViewCommand(
            f"Running: {runner.active_run.operation.title}", "Show its progress", lambda: open_operation(None)
        )
    if session.drills is not None:
        yield from _iter_finish_commands(session.drills, open_operation)

    # Rollouts and drills support only ensembles that consist of a single StatefulSet.
    sts_view = ensemble_view if ensemble_view is not None and ensemble_view.ensemble.is_statefulset else None
    if sts_view is not None and session.objects is not None:
        yield from _iter_rollout_commands(app, session, sts_view, open_operation)
    if session.objects is not None and not session.settings.all_namespaces:
        yield _build_deploy_command(app, session, open_operation)
    if sts_view is not None and session.drills is not None:
        yield from _iter_drill_commands(session.drills, sts_view, open_operation)


def _build_deploy_command(
    app: App[object], session: Session, open_operation: Callable[[Operation | None], None]
) -> Command:
    def on_submitted(spec: DeploySpec | None) -> None:
        if spec is not None and session.rollouts is not None:
            open_operation(DeployOperation(session.rollouts, spec))

    return Command(
        "Deploy an ensemble",
        PREVIEW_HINT,
        lambda: app.push_screen(DeployFormScreen(session.context.namespace), on_submitted),
        command_line=command_hints.format_zktui("deploy"),
    )


def _iter_rollout_commands(
    app: App[object], session: Session, view: EnsembleView, open_operation: Callable[[Operation | None], None]
) -> Iterator[Command]:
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

    for action in UpdateAction:
        if action is UpdateAction.SET_RESOURCES:  # its command line needs the values from the form
            yield Command(ACTION_TITLES[action], PREVIEW_HINT, open_resources_form)
        else:
            command_line = format_command("rollout", action.value)
            yield Command(ACTION_TITLES[action], PREVIEW_HINT, partial(open_update, action), command_line=command_line)
    history = format_command("rollout", "history")
    yield ViewCommand(HISTORY_TITLE, "Show what each revision changed", open_history, command_line=history)


def _iter_finish_commands(
    drills: DrillService, open_operation: Callable[[Operation | None], None]
) -> Iterator[Command]:
    """Yield a command per interrupted drill. No ensemble is needed, because the drill may have to restore it."""
    for drill in drills.list_unfinished():
        create_operation = partial(FinishDrillOperation, drills, drill)
        title = f"Drill: finish the interrupted storage drill on {drill.namespace}/{drill.name}"
        yield Command(
            title,
            PREVIEW_HINT,
            lambda create=create_operation: open_operation(create()),
            command_line=drill.finish_command,
        )


def _iter_drill_commands(
    drills: DrillService, view: EnsembleView, open_operation: Callable[[Operation | None], None]
) -> Iterator[Command]:
    ensemble = view.ensemble

    def build_command(title: str, create_operation: Callable[[], Operation], *args: str) -> Command:
        return Command(
            f"Drill: {title}",
            PREVIEW_HINT,
            lambda: open_operation(create_operation()),
            command_line=command_hints.format_zktui("drill", *args, namespace=ensemble.namespace),
            is_minor=True,
        )

    for member in view.members:
        name = member.pod.name
        kill = partial(ProcessDrillOperation, drills, ensemble, name)
        yield build_command(f"kill the ZooKeeper process in {name}", kill, "process", name)

    title = "delete and recreate the StatefulSet"
    recreate = partial(StorageDrillOperation, drills, ensemble)
    args = ("storage", ensemble.name)
    yield build_command(f"{title} (pods keep running)", partial(recreate, orphan=True), *args)
    outage_args = (*args, "--cascade", "background", "--accept-outage")
    yield build_command(f"{title} (with outage)", partial(recreate, orphan=False), *outage_args)
