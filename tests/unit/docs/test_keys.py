"""docs/reference/keys.md lists every key binding in the section of its screen or pane, and no key that is not bound."""

import importlib
import pkgutil
import re
from pathlib import Path

import pytest
from textual.binding import Binding

import zktui.tui

PAGE = Path(__file__).parents[3] / "docs" / "reference" / "keys.md"
SECTIONS = {
    "Everywhere": "ZktuiApp Palette HelpScreen TooSmallScreen LogsScreen FaultMenuScreen",
    "Tables, trees and text": (
        "Grid FilterPane FilterBar EnsemblePane NodesPane TextLines NodeTable LogView ZnodeTree DataView Page _HelpPage"
    ),
    "Main screen": "MainScreen",
    "Details": "DetailsScreen",
    "Server replies": "RepliesScreen",
    "Dashboard": "DashboardScreen",
    "Problem list": "ProblemsScreen",
    "Ensemble list": "EnsemblesScreen",
    "Context list": "ContextsScreen UnreachableScreen",
    "Log pane": "LogPane LogView LogEventScreen",
    "Previous log": "PreviousLogScreen PreviousLogPane LogPane",
    "Member filter": "MemberBar",
    "Incident timeline": "IncidentScreen",
    "Znode pane": "ZnodePane ZnodeTree ValuePane",
    "Editing a value": "EditorScreen DiffScreen",
    "Comparison": "ComparisonScreen",
    "Searches, pipes and progress": "WalkScreen PipeScreen ProgressScreen",
    "Checks pane": "ChecksPane",
    "Node selection": "SelectNodesScreen NodeGrid",
    "Review": "ReviewScreen",
    "Options": "OptionsScreen OptionRow OptionInput",
    "Run": "RunScreen",
    "Quitting during a run": "LeaveScreen",
    "Unfinished runs": "UnfinishedScreen",
    "Past runs": "RunsScreen RunGrid",
    "Deployments, rollouts and drills": "OperationScreen",
    "Confirmations": "ConfirmScreen",
    "Prompts and forms": "Prompt PromptInput FormScreen NoteScreen ResourcesFormScreen",
    "Demo cluster": "ZktuiApp MainScreen FaultMenuScreen",
}
"""The classes whose keys each section lists. A class may have its keys in several sections."""
KEY_NAMES = {"Esc": "escape", "PgUp": "pageup", "PgDn": "pagedown", "↑": "up", "↓": "down", "←": "left", "→": "right"}


def to_key_name(label: str) -> str:
    """Return Textual's name for a key as the page writes it, such as `ctrl+f` for `Ctrl-F`."""
    label = label.removeprefix("\\")
    if len(label) > 1 or label in KEY_NAMES:
        return "+".join(KEY_NAMES.get(part, part.lower()) for part in label.split("-"))
    (binding,) = Binding.make_bindings([Binding(label, "")])
    return binding.key


@pytest.fixture(scope="module")
def documented() -> dict[str, set[str]]:
    """The keys in the first column of each section's tables, by heading."""
    keys: dict[str, set[str]] = {}
    for section in re.split(r"(?m)^#+ ", PAGE.read_text("utf-8")):
        for cell in re.findall(r"(?m)^\| (`.*?) \| ", section):
            labels = re.findall(r"`([^`]+)`", cell)
            keys.setdefault(section.partition("\n")[0], set()).update(map(to_key_name, labels))
    return keys


@pytest.fixture(scope="module")
def bound() -> dict[str, set[str]]:
    """The keys that each class of the UI binds itself, by class name."""
    modules = [module.name for module in pkgutil.walk_packages(zktui.tui.__path__, "zktui.tui.")]
    return {
        name: {binding.key for binding in Binding.make_bindings(vars(value)["BINDINGS"])}
        for module in modules
        for name, value in vars(importlib.import_module(module)).items()
        if isinstance(value, type) and value.__module__ == module and vars(value).get("BINDINGS")
    }


def test_every_bound_key_is_listed_in_its_section(documented: dict[str, set[str]], bound: dict[str, set[str]]) -> None:
    missing = {
        name: keys.difference(*(documented[heading] for heading, names in SECTIONS.items() if name in names.split()))
        for name, keys in bound.items()
    }
    assert {name: keys for name, keys in missing.items() if keys} == {}


def test_every_listed_key_is_bound(documented: dict[str, set[str]], bound: dict[str, set[str]]) -> None:
    unbound = {
        heading: keys.difference(*(bound[name] for name in SECTIONS[heading].split()))
        for heading, keys in documented.items()
    }
    assert {heading: keys for heading, keys in unbound.items() if keys} == {}
