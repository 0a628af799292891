"""Every screen and dialog shows the context and its color in its first line."""

import dataclasses
from typing import cast

import pytest
from textual.color import Color
from textual.screen import Screen

from tests.ui.fakes import FakeFaultInjector, FakeWorld
from tests.ui.helpers import read_screen, wait_for_paint
from tests.ui.maintenance import run_states
from tests.ui.maintenance.fake_service import FakeMaintenanceService
from tests.ui.operations.driver import FakeOperation
from tests.ui.pane_app import make_log_line
from tests.ui.screens.all_classes import list_subclasses
from zktui.config.settings import ContextSettings, UserConfig
from zktui.core.interfaces.znodes import BrowserError
from zktui.maintenance.service import MaintenanceService
from zktui.tui.app import ZktuiApp
from zktui.tui.maintenance.review import ReviewDraft
from zktui.tui.screens.too_small import MIN_TERMINAL_SIZE
from zktui.tui.widgets.form import FormField
from zktui.tui.widgets.page import build_row
from zktui.tui.widgets.question import Question
from zktui.tui.znodes.search import USAGE_TABLE
from zktui.znodes.edit.apply_diff import Comparison

CONTEXT = "prod-eu"
OPENED_BY_KEYS = {
    "MainScreen": (None, ()),
    "DashboardScreen": (None, ("H",)),
    "OptionsScreen": ("ReviewScreen", ("o",)),
}
"""Screens that are easier to reach than to build: the screen to start from, and the keys."""
TESTED_APART = {"WizardScreen", "UnreachableScreen", "TooSmallScreen"}
"""A base class, the screen before there is a context, and one that closes itself at this size."""


def refuse_session():
    raise BrowserError("No server.")


def list_arguments(app):
    """Return the constructor's arguments for each screen, by its name."""
    session = app.session
    view = session.store.get_view().ensembles[0]
    pod = view.members[0].pod
    taller_than_screen = [build_row(f"line {number}") for number in range(40)]
    return {
        "ComparisonScreen": (Comparison("/a", ""), "/b"),
        "ConfirmScreen": ("Delete?", taller_than_screen, "delete"),
        "ContextsScreen": (session.settings, session.context, app.context_names),
        "DeployFormScreen": ("default",),
        "DetailsScreen": (session, app.painter, pod, app.diagnosis),
        "DiffScreen": (["/a"], []),
        "EditorScreen": ("text", "/a"),
        "EnsemblesScreen": (app.painter, view.key, dict),
        "FaultMenuScreen": (FakeFaultInjector(),),
        "FormScreen": ("Create", [FormField(f"field{number}", "name") for number in range(40)], "create", dict),
        "HelpScreen": ([], {}),
        "IncidentScreen": (session, view),
        "LeaveScreen": (lambda: session.engine.run,),
        "LogEventScreen": ([make_log_line(number) for number in range(40)],),
        "LogsScreen": (session, view.key),
        "NoteScreen": ("",),
        "OperationScreen": (session, app.painter, app.diagnosis, app.operation_runner, FakeOperation()),
        "Palette": ([],),
        "PipeScreen": ("/a", "true", b""),
        "PreviousLogScreen": (session, pod),
        "ProblemsScreen": (app.painter, view.key, dict),
        "ProgressScreen": ("Deleting", lambda task: task.start_phase("Deleting", 1).stop.wait()),
        "QuestionScreen": (Question("Abort?", [], "abort"),),
        "RepliesScreen": (session, pod.name, lambda: None),
        "ResourcesFormScreen": (),
        "ReviewScreen": (session, ["node-1"], ReviewDraft()),
        "RunScreen": (session, session.engine),
        "RunsScreen": (session,),
        "SelectNodesScreen": (session, view.key),
        "UnfinishedScreen": (session, ()),
        "WalkScreen": ("Sizes", USAGE_TABLE.columns, lambda *_: iter(()), "/", refuse_session),
    }


def shows_context(pilot):
    first_line = read_screen(pilot).splitlines()[0]
    edge_color = pilot.app.screen.get_style_at(0, 0).color
    return CONTEXT in first_line and edge_color is not None and Color.from_rich_color(edge_color) == Color.parse("red")


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("only", [{"DiffScreen", "ConfirmScreen", "OperationScreen"}, None], ids=["sample", "all"])
async def test_every_screen_shows_the_context_and_its_color(tmp_path, only):
    world = FakeWorld(context=CONTEXT)
    world.set_ensemble()
    service = FakeMaintenanceService()
    service.engine = run_states.make_engine(run_states.make_waiting_run())
    session = world.make_session(tmp_path, maintenance=cast(MaintenanceService, service))
    config = UserConfig(contexts=(ContextSettings("prod-*", banner="red"),))
    app = ZktuiApp(dataclasses.replace(session, config=config))
    classes = {screen.__name__: screen for screen in list_subclasses(Screen)}

    async with app.run_test(size=tuple(MIN_TERMINAL_SIZE)) as pilot:
        await wait_for_paint(pilot)
        arguments = list_arguments(app)
        assert set(classes) == {*arguments, *OPENED_BY_KEYS, *TESTED_APART}

        for name in sorted(only or set(classes) - TESTED_APART):
            start, keys = OPENED_BY_KEYS.get(name, (name, ()))
            if start is not None:
                keywords = {"read_only": False} if start == "ComparisonScreen" else {}
                await app.push_screen(classes[start](*arguments[start], **keywords))
            await pilot.pause()
            await pilot.press(*keys)

            assert type(app.screen).__name__ == name
            assert shows_context(pilot), f"{name}:\n{read_screen(pilot)}"
            while len(app.screen_stack) > 1:
                await app.pop_screen()

        await pilot.resize_terminal(40, 10)
        assert type(app.screen).__name__ == "TooSmallScreen"
        assert shows_context(pilot)
