"""Tests that drive the maintenance wizard with keys against fixed run states."""

from pathlib import Path
from typing import cast

import pytest
from msgspec.structs import replace
from rich.console import RenderableType
from textual._compositor import LayoutUpdate
from textual.screen import Screen

from tests.ui.helpers import read_screen, shows_run
from tests.ui.maintenance import run_states
from tests.ui.maintenance.driver import SMALL, WIDE
from tests.ui.maintenance.fake_service import start_wizard
from zktui.maintenance.model.run import CommandKind, NodeStep, RunCommand
from zktui.safety.journal.event import JournalEvent
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.finding import POWERED_OFF_CONFIRMATION
from zktui.safety.model.gate import GateName
from zktui.tui.maintenance.dialogs import OVERRIDE_RISKS
from zktui.tui.maintenance.logs import LogsScreen
from zktui.tui.maintenance.run_screen import RunScreen
from zktui.tui.maintenance.select_nodes import SelectNodesScreen
from zktui.tui.screens.confirm_quit import LeaveScreen
from zktui.tui.screens.help import HelpScreen
from zktui.tui.screens.main import MainScreen
from zktui.tui.screens.too_small import TooSmallScreen
from zktui.tui.widgets.confirm import ConfirmScreen
from zktui.tui.widgets.page import Page
from zktui.tui.widgets.table import Grid


async def test_changes_on_covered_screen_do_not_redraw_wizard(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Textual redraws the whole top screen for each changed line of a covered screen, which is too much over SSH."""
    updates: list[object] = []
    async with start_wizard(tmp_path, run_state="hold") as wizard:
        covered_screen = wizard.app.screen_stack[-2]
        assert isinstance(covered_screen, MainScreen)

        def record_update(_screen: Screen[object], update: RenderableType | None) -> None:
            updates.append(update)

        monkeypatch.setattr(wizard.app, "_display", record_update)
        for _ in range(5):
            before = len(updates)
            covered_screen.query_one(Grid).refresh()
            wizard.app.screen.query_one("#now", Page).refresh_line(0)
            await wizard.wait_until(lambda before=before: len(updates) > before)
        assert not any(isinstance(update, LayoutUpdate) for update in updates)
        wizard.app.pop_screen()
        await wizard.wait_until(lambda: wizard.app.screen is covered_screen)
        updates.clear()
        covered_screen.query_one(Grid).refresh()
        await wizard.wait_until(lambda: bool(updates))


@pytest.mark.slow
async def test_too_small_screen_still_shows_safety_and_run_state(tmp_path: Path) -> None:
    async with start_wizard(tmp_path, run_state="hold") as wizard:
        await wizard.pilot.resize_terminal(60, 18)
        await wizard.wait_for_screen(TooSmallScreen)
        text = read_screen(wizard.pilot)
        assert "● SAFE  zk" in text
        assert "● DRAINED  maintenance, node-3" in text


@pytest.mark.slow
async def test_too_small_screen_closes_if_terminal_grew_during_prompt(tmp_path: Path) -> None:
    """The terminal grows while the prompt is on top. Closing the prompt must not reveal an outdated size notice."""
    async with start_wizard(tmp_path, run_state="hold") as wizard:
        await wizard.pilot.resize_terminal(60, 18)
        await wizard.wait_for_screen(TooSmallScreen)
        await wizard.press("q")
        await wizard.wait_for_screen(LeaveScreen)
        await wizard.pilot.resize_terminal(50, 16)
        await wizard.pilot.resize_terminal(*WIDE)
        assert sum(isinstance(screen, TooSmallScreen) for screen in wizard.app.screen_stack) == 1
        await wizard.press("escape")
        await wizard.wait_for_screen(RunScreen)


@pytest.mark.slow
async def test_help_lists_run_commands_on_first_page(tmp_path: Path) -> None:
    async with start_wizard(tmp_path, run_state="gates", size=SMALL) as wizard:
        await wizard.press("question_mark")
        await wizard.wait_for_screen(HelpScreen)
        text = read_screen(wizard.pilot)
        assert all(expected in text for expected in ("Pause", "Skip", "a note", "Abort", "logs", "run continues"))


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("size", [WIDE, SMALL])
async def test_every_state_is_painted(tmp_path: Path, size: tuple[int, int]) -> None:
    async with start_wizard(tmp_path, run_state="acquire", size=size) as wizard:
        screen = cast(RunScreen, wizard.app.screen)
        for name, make_run in run_states.STATES.items():
            run = make_run()
            wizard.engine.set_run(run)
            await wizard.wait_until(lambda run=run: shows_run(screen, run))
            assert wizard.banner_label, name
            text = read_screen(wizard.pilot)
            assert all(part in text for part in (wizard.banner_label, "/3 up", "allowed", "┤", "node-3")), name


@pytest.mark.slow
async def test_run_change_is_painted(tmp_path: Path) -> None:
    async with start_wizard(tmp_path, run_state="gates") as wizard:
        screen = cast(RunScreen, wizard.app.screen)
        await wizard.wait_until(lambda: wizard.banner_label == "RUNNING")
        blocked = run_states.make_blocked_run(GateName.QUORUM)
        wizard.engine.journal.append(JournalEvent(0, 0.0, "gate", "quorum is blocked"))
        wizard.engine.set_run(blocked)
        await wizard.wait_until(lambda: shows_run(screen, blocked))
        assert wizard.banner_label == "BLOCKED"
        assert blocked.blocked_gates[0].remedy in wizard.read_page("now")
        assert wizard.read_page("journal").endswith("quorum is blocked")
        assert wizard.read_page("journal").count("Cordoning node-3") == 1


@pytest.mark.sweep(keep=3)
@pytest.mark.parametrize(
    ("state", "keys", "command"),
    [
        ("gates", ["space"], RunCommand(CommandKind.PAUSE)),
        ("paused", ["space"], RunCommand(CommandKind.RESUME)),
        ("pausing", ["space"], RunCommand(CommandKind.RESUME)),
        ("hold", ["u"], RunCommand(CommandKind.UNCORDON, node="node-3")),
        (
            "blocked-landing",
            ["u", *"node-4", "enter"],
            RunCommand(CommandKind.UNCORDON, confirmation="node-4", node="node-4"),
        ),
        ("blocked-ahead", ["u", "y"], RunCommand(CommandKind.UNCORDON, confirmation="node-1", node="node-1")),
        ("gates", ["a", "y"], RunCommand(CommandKind.ABORT)),
        ("blocked-quorum", ["o", *"zk-2", "enter"], RunCommand(CommandKind.OVERRIDE, GateName.QUORUM, "zk-2")),
        ("waiting", ["o", *"zk-2", "enter"], RunCommand(CommandKind.OVERRIDE, GateName.SETTLED, "zk-2")),
        ("gates", ["s", "y"], RunCommand(CommandKind.SKIP)),
        ("gates", [">", "y"], RunCommand(CommandKind.SKIP)),
        ("blocked-budget", ["s", "y"], RunCommand(CommandKind.SKIP)),
        ("paused", ["s", "y"], RunCommand(CommandKind.SKIP)),
        ("gates", ["n", *"disk", "enter"], RunCommand(CommandKind.NOTE, text="disk")),
        ("aborting", ["n", *"why", "enter"], RunCommand(CommandKind.NOTE, text="why")),
        ("hold", ["n", "ctrl+u", "enter"], RunCommand(CommandKind.NOTE, text="")),
        (
            "dead-node",
            ["f", *"powered", "space", *"off", "enter"],
            RunCommand(CommandKind.REMEDIATE, confirmation=POWERED_OFF_CONFIRMATION, action=run_states.OUT_OF_SERVICE),
        ),
    ],
)
async def test_keys_send_run_commands(tmp_path: Path, state: str, keys: list[str], command: RunCommand) -> None:
    async with start_wizard(tmp_path, run_state=state) as wizard:
        for key in keys:
            await wizard.press("minus" if key == "-" else key)
        await wizard.wait_for_screen(RunScreen)
        assert wizard.engine.commands == [command]


@pytest.mark.sweep(keep=2)
@pytest.mark.parametrize(
    ("state", "keys"),
    [
        ("gates", ["u"]),
        ("gates", ["o"]),
        ("blocked-final", ["o"]),
        ("stuck", ["o"]),
        ("blocked-landing", ["u", *"node", "enter", "escape"]),
        ("gates", ["a", "n"]),
        ("gates", ["a", "escape"]),
        ("blocked-quorum", ["o", *"zk", "enter", "escape"]),
        ("blocked-quorum", ["u"]),
        ("gates", ["f"]),
        ("dead-node", ["f", *"powered", "enter", "escape"]),
        ("gates", ["s", "n"]),
        ("hold", ["s"]),
        ("hold-paused", ["u"]),
        ("uncordon", ["s"]),
        ("rejoin", ["s"]),
        ("done", ["s"]),
        ("done", ["n"]),
        ("gates", ["n", *"disk", "escape"]),
        ("hold", ["n", "enter"]),
        ("aborting", ["s"]),
        ("aborting", ["space"]),
        ("aborting", ["a"]),
        ("done", ["space"]),
        ("failed", ["u"]),
    ],
)
async def test_disabled_keys_and_cancelled_prompts_send_no_command(tmp_path: Path, state: str, keys: list[str]) -> None:
    async with start_wizard(tmp_path, run_state=state) as wizard:
        await wizard.press(*keys)
        await wizard.wait_for_screen(RunScreen)
        assert wizard.engine.commands == []


@pytest.mark.slow
async def test_abort_prompt_names_every_node_left_cordoned(tmp_path: Path) -> None:
    async with start_wizard(tmp_path, run_state="blocked-ahead") as wizard:
        await wizard.press("a")
        await wizard.wait_for_screen(ConfirmScreen)
        assert "node-3 and node-1" in read_screen(wizard.pilot)


@pytest.mark.slow
async def test_override_applies_to_gate_shown_when_prompt_opened(tmp_path: Path) -> None:
    async with start_wizard(tmp_path, run_state="blocked-quorum") as wizard:
        await wizard.press("o")
        await wizard.wait_for_screen(ConfirmScreen)
        wizard.engine.set_run(run_states.make_blocked_run(GateName.BUDGET))
        await wizard.press(*"zk", "minus", "2", "enter")
        assert "This no longer applies to zk-2." in read_screen(wizard.pilot)
        assert wizard.engine.commands == []

        wizard.engine.set_run(run_states.STATES["blocked-quorum"]())
        await wizard.press("enter")
        await wizard.wait_for_screen(RunScreen)
        assert wizard.engine.commands == [RunCommand(CommandKind.OVERRIDE, GateName.QUORUM, "zk-2")]


async def test_override_prompt_describes_risk_of_that_gate(tmp_path: Path) -> None:
    async with start_wizard(tmp_path, run_state="blocked-quorum") as wizard:
        for gate in (GateName.QUORUM, GateName.BUDGET):
            wizard.engine.set_run(run_states.make_blocked_run(gate))
            await wizard.press("o")
            await wizard.wait_for_screen(ConfirmScreen)
            text = read_screen(wizard.pilot)
            assert [name for name, risk in OVERRIDE_RISKS.items() if risk[:40] in text] == [gate]
            await wizard.press("escape")
            await wizard.wait_for_screen(RunScreen)


async def test_uncordon_of_not_ready_node_requires_its_typed_name(tmp_path: Path) -> None:
    async with start_wizard(tmp_path, run_state="gates") as wizard:
        reason = "Waiting for node-3 to become Ready"
        wizard.engine.set_run(
            replace(
                run_states.make_run_at_node_3(NodeStep.UNCORDON, (run_states.make_rejoined_pod(),)),
                awaiting_node=reason,
            )
        )
        await wizard.wait_until(lambda: "Override" in wizard.enabled_hints)
        assert reason in read_screen(wizard.pilot)
        await wizard.press("u", "o")
        await wizard.wait_for_screen(ConfirmScreen)
        assert wizard.engine.commands == []
        await wizard.press(*"node", "minus", "3", "enter")
        await wizard.wait_for_screen(RunScreen)
        assert wizard.engine.commands == [RunCommand(CommandKind.UNCORDON, confirmation="node-3", node="node-3")]


async def test_footer_follows_run_state(tmp_path: Path) -> None:
    async with start_wizard(tmp_path, run_state="gates") as wizard:
        await wizard.wait_until(lambda: "Pause" in wizard.enabled_hints)
        assert "Uncordon" not in wizard.enabled_hints
        wizard.engine.set_run(run_states.make_hold_run())
        await wizard.wait_until(lambda: "Uncordon" in wizard.enabled_hints)
        wizard.engine.set_run(run_states.STATES["paused"]())
        await wizard.wait_until(lambda: "Resume" in wizard.enabled_hints)
        assert "Pause" not in wizard.enabled_hints
        wizard.engine.set_run(run_states.make_ended_run(RunStatus.DONE))
        await wizard.wait_until(lambda: "Close" in wizard.enabled_hints)
        assert not {"Pause", "Resume", "Abort", "Detach"} & set(wizard.enabled_hints)


async def test_detached_run_can_be_reopened(tmp_path: Path) -> None:
    async with start_wizard(tmp_path, run_state="gates") as wizard:
        await wizard.press("d")
        await wizard.wait_for_screen(MainScreen)
        assert wizard.engine.commands == []
        await wizard.press("m")
        await wizard.wait_for_screen(RunScreen)
        wizard.engine.set_run(run_states.make_ended_run(RunStatus.DONE))
        await wizard.wait_until(lambda: wizard.banner_label == "DONE")
        await wizard.press("enter")
        await wizard.wait_for_screen(MainScreen)


async def test_ended_run_does_not_block_new_node_selection(tmp_path: Path) -> None:
    async with start_wizard(tmp_path, run_state="done") as wizard:
        await wizard.press("enter")
        await wizard.wait_for_screen(MainScreen)
        await wizard.press("m")
        await wizard.wait_for_screen(SelectNodesScreen)


@pytest.mark.slow
async def test_logs_open_over_run_and_escape_returns(tmp_path: Path) -> None:
    async with start_wizard(tmp_path, run_state="gates") as wizard:
        await wizard.press("l")
        await wizard.wait_for_screen(LogsScreen)
        await wizard.press("escape")
        await wizard.wait_for_screen(RunScreen)
