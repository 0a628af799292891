"""What the chaos tests read from the main screen."""

import re

HEALTHY_QUORUM = "quorum 3/3"
_ALERT_PATTERN = re.compile(r"^ ?[✗▲] (.*?)(?: {2,}|$)", re.MULTILINE)
"""Matches an alert below the banner. Its start time and its key follow after a gap."""


def find_alert(screen: str) -> str:
    """Return the first line of the alert that the screen shows, or "" if there is none."""
    match = _ALERT_PATTERN.search(screen)
    return match[1] if match else ""


def is_healthy(screen: str) -> bool:
    """Return whether the screen shows three members up, no alert and no stale pane."""
    return HEALTHY_QUORUM in screen and not find_alert(screen) and "⚠ stale" not in screen
