"""Formatting that the run screen's panels and dialogs share."""

from zktui.maintenance.model.node_work import NodeWork
from zktui.safety.model.finding import Action
from zktui.util.text import format_duration

WAIT_MARK = "◌"
"""Not an ellipsis, which would run into a shortened name."""


def format_elapsed(seconds: float) -> str:
    """Format a running time in whole seconds, so that it does not change with every paint."""
    return f"{int(seconds)}s" if seconds < 60 else format_duration(seconds)


def end_sentence(text: str) -> str:
    """Add a period if the text lacks one. The first word stays as it is, because it may be a name."""
    return text if not text or text.endswith((".", "…", "?", "!")) else f"{text}."


def describe_wait(name: str, work: NodeWork) -> str:
    """Return a sentence on the work's problem, or on what it is waiting for."""
    return end_sentence(work.problem or work.waiting_for or f"Checking {name}")


def capitalize_action(action: Action) -> str:
    """Return the action's text with a capital letter, unless it starts with a name."""
    first_word, _, _ = action.text.partition(" ")
    is_verb = first_word.isalpha() and not action.text.startswith(f"{action.target} ")
    return action.text[:1].upper() + action.text[1:] if is_verb else action.text
