"""What the command palette offers beside the keys: works on the ensemble."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from typing import TYPE_CHECKING

from textual.app import App, SystemCommand

from zktui.core import command_hints
from zktui.core.cache.view import EnsembleView
from zktui.session import Session
from zktui.tui.operations.task import Work, Works
from zktui.tui.support.repaint import Painter

if TYPE_CHECKING:
    from zktui.operations.drills.service import DrillService


def work_commands(
    app: App[object], session: Session, painter: Painter, works: Works, ensemble: EnsembleView | None
) -> Iterator[SystemCommand]:
    """Each opens a screen that shows what would happen; nothing is done before a question there."""
    # Imported at first use: the first paint does not pay for them.
    from zktui.tui.operations.task_screen import WorkScreen  # noqa: PLC0415

    def open_work(work: Work | None) -> None:
        app.push_screen(WorkScreen(session, painter, works, work, ensemble.key if ensemble is not None else None))

    if works.under_way is not None:
        yield SystemCommand(f"Under way: {works.under_way.work.title}", "show its progress", lambda: open_work(None))
    if session.objects is not None and not session.settings.all_namespaces:
        yield _deployment(app, session, open_work)
    # What changes a workload, or breaks it for a drill, knows single StatefulSets alone.
    single = ensemble if ensemble is not None and ensemble.ensemble.is_statefulset else None
    if single is not None and session.objects is not None:
        yield from _rollouts(app, session, single, open_work)
    if session.drills is not None:
        yield from _cut_off(session.drills, open_work)
    if single is not None and session.drills is not None:
        yield from _drills(session.drills, single, open_work)


def _deployment(app: App[object], session: Session, open_work: Callable[[Work | None], None]) -> SystemCommand:
    from zktui.operations.rollout.manifest import DeploySpec  # noqa: PLC0415  # as above
    from zktui.tui.operations.deploy import DeployWork  # noqa: PLC0415  # as above
    from zktui.tui.operations.deploy_form import DeployForm  # noqa: PLC0415  # as above

    def filled_in(wanted: DeploySpec | None) -> None:
        if wanted is not None and session.workloads is not None:
            open_work(DeployWork(session.workloads, wanted))

    return SystemCommand(
        "Deploy an ensemble",
        f"{command_hints.format_zktui('deploy')}: shows what would be created first",
        lambda: app.push_screen(DeployForm(session.context.namespace), filled_in),
    )


def _rollouts(
    app: App[object], session: Session, view: EnsembleView, open_work: Callable[[Work | None], None]
) -> Iterator[SystemCommand]:
    from zktui.operations.rollout.resources import ResourceRequirements  # noqa: PLC0415  # as above
    from zktui.operations.rollout.template_change import UpdateAction  # noqa: PLC0415  # as above
    from zktui.tui.operations.resources_form import WishScreen  # noqa: PLC0415  # as above
    from zktui.tui.operations.rollout import HISTORY, TITLES, History, Rollout  # noqa: PLC0415  # as above

    ensemble = view.ensemble

    def change(verb: UpdateAction, wish: ResourceRequirements | None = None) -> None:
        if session.workloads is not None:
            open_work(Rollout(session.workloads, ensemble, verb, wish))

    def look() -> None:
        if session.workloads is not None:
            open_work(History(session.workloads, ensemble))

    def opener(verb: UpdateAction) -> Callable[[], object]:
        if verb is UpdateAction.SET_RESOURCES:
            return lambda: app.push_screen(WishScreen(), lambda wish: change(verb, wish) if wish is not None else None)
        return lambda: change(verb)

    def line(*words: str) -> str:
        return command_hints.format_zktui(*words, namespace=ensemble.namespace)

    yield SystemCommand(HISTORY, f"{line('rollout', 'status')}, {line('rollout', 'history')}", look)
    for verb in UpdateAction:
        command = line(*((verb.value,) if verb is UpdateAction.SET_RESOURCES else ("rollout", verb.value)))
        yield SystemCommand(TITLES[verb], f"{command}: shows what would happen first", opener(verb))


def _cut_off(drills: DrillService, open_work: Callable[[Work | None], None]) -> Iterator[SystemCommand]:
    """Also where no ensemble is left: its StatefulSet may be what such a drill has to bring back."""
    from zktui.tui.operations.drill import FinishWork  # noqa: PLC0415  # as above

    for which in drills.list_unfinished():
        work = partial(FinishWork, drills, which)
        title = f"Drill: finish the one of {which.namespace}/{which.name} that was cut off"
        yield SystemCommand(
            title, f"{which.finish_command}: shows what would happen first", lambda made=work: open_work(made())
        )


def _drills(
    drills: DrillService, view: EnsembleView, open_work: Callable[[Work | None], None]
) -> Iterator[SystemCommand]:
    from zktui.tui.operations.drill import ProcessWork, StorageWork  # noqa: PLC0415  # as above

    told = "shows what would happen first, and asks for a typed name"
    for member in view.members:
        name = member.pod.name
        work = partial(ProcessWork, drills, view.ensemble, name)
        command = f"{command_hints.format_zktui('drill', 'process', name, namespace=view.ensemble.namespace)}: {told}"
        yield SystemCommand(f"Drill: end the server of {name}", command, lambda made=work: open_work(made()))
    for orphan, what in ((True, "keep its pods"), (False, "and its pods, an outage")):
        work = partial(StorageWork, drills, view.ensemble, orphan=orphan)
        title = f"Drill: delete the StatefulSet, {what}"
        command = f"{command_hints.format_zktui('drill', 'storage', namespace=view.ensemble.namespace)}: {told}"
        yield SystemCommand(title, command, lambda made=work: open_work(made()))
