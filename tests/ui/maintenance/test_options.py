"""Tests of the options dialog."""

import re
from pathlib import Path

import pytest
from msgspec.structs import fields

from tests.e2e import parity
from tests.ui.helpers import read_screen
from tests.ui.maintenance.fake_service import start_wizard
from tests.ui.maintenance.named_cluster import SIZES
from zktui.maintenance.model.options import Hold, HoldKind, Options
from zktui.tui.maintenance.option_editors import OPTION_EDITORS, OptionEditor
from zktui.tui.maintenance.options import OptionsScreen
from zktui.tui.maintenance.review import ReviewScreen


async def test_options_are_edited_with_keys(tmp_path: Path) -> None:
    async with start_wizard(tmp_path) as wizard:
        await wizard.press("enter")
        await wizard.wait_for_screen(ReviewScreen)
        await wizard.press("o")
        await wizard.wait_for_screen(OptionsScreen)
        await wizard.press(
            "down", "space", "down", "down", "down", "left", "down", "4", "5", "down", "right", "left", "left"
        )
        await wizard.press("7", "backspace", "enter")
        await wizard.wait_for_screen(ReviewScreen)
        await wizard.wait_until(lambda: len(wizard.service.reviews) == 2)
        assert wizard.service.reviews[1][1] == Options(
            delete_emptydir_data=True, hold=Hold(HoldKind.LEAVE), timeout=45.0
        )
        await wizard.press("o")
        await wizard.wait_for_screen(OptionsScreen)
        await wizard.press("space", "escape")
        await wizard.wait_for_screen(ReviewScreen)
        assert len(wizard.service.reviews) == 2


@pytest.mark.slow
async def test_options_accept_pod_selector_and_zero_grace_period(tmp_path: Path) -> None:
    async with start_wizard(tmp_path) as wizard:
        await wizard.press("enter")
        await wizard.wait_for_screen(ReviewScreen)
        await wizard.press("o")
        await wizard.wait_for_screen(OptionsScreen)
        await wizard.press(*["down"] * 6, "0", *["down"] * 2, "space", *"app in (", "enter")
        assert re.search(r"! .*'app in \('", read_screen(wizard.pilot))
        await wizard.press("space", *"app=web", "escape", "space", *"tier=5", "enter")
        assert "tier=5" in read_screen(wizard.pilot)
        await wizard.press("enter")
        await wizard.wait_for_screen(ReviewScreen)
        await wizard.wait_until(lambda: len(wizard.service.reviews) == 2)
        assert wizard.service.reviews[1][1] == Options(grace_period=0, pod_selector="tier=5")


OPTIONS_WITHOUT_EDITOR = {"selector": "the label selector of the node selection", "dry-run": "the review"}
"""The options of kubectl drain that have no editor of their own, and where the wizard covers them."""


def test_every_compared_kubectl_drain_option_has_editor() -> None:
    compared = set(re.findall(r"`--([a-z-]+)", parity.render_table()))
    assert {"pod-selector", "grace-period", "force"} <= compared
    assert compared - {"plan"} <= {editor.name for editor in OPTION_EDITORS} | set(OPTIONS_WITHOUT_EDITOR)


def test_every_run_option_has_editor() -> None:
    names = {field.name.replace("_", "-") for field in fields(Options)}
    assert names - {"acknowledged", "yes"} == {editor.name for editor in OPTION_EDITORS}


@pytest.mark.parametrize("editor", OPTION_EDITORS, ids=lambda editor: editor.name)
def test_option_editor_formats_each_preset_distinctly(editor: OptionEditor) -> None:
    values = list(editor.list_presets(Options()))
    if editor.with_text is not None:
        text = "agents, capacity" if editor.field == "no_wait_for" else "tier=5"
        values.append(editor.with_text(Options(), text))
        assert editor.get_text(values[-1]) == text
    assert Options() in values
    assert len({editor.format_value(preset) for preset in values}) == len(values) > 1
    if editor.with_seconds is not None:
        assert editor.get_seconds is not None
        assert editor.get_seconds(editor.with_seconds(Options(), 45)) == 45


@pytest.mark.slow
async def test_summary_of_each_option_fits_a_small_terminal(tmp_path):
    async with start_wizard(tmp_path, size=SIZES[0]) as wizard:
        await wizard.press("enter", "o")
        await wizard.wait_for_screen(OptionsScreen)
        for editor in OPTION_EDITORS:
            assert editor.summary in read_screen(wizard.pilot)
            await wizard.press("down")
