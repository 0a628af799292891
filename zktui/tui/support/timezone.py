"""The one clock of the screen: the time zone of this process, which every time that is shown or typed is in."""

from __future__ import annotations

import os
import time

UTC = "UTC"
_OWN = os.environ.get("TZ")


def use(zone: str) -> None:
    """A name of the zone database; empty for this machine's own."""
    if (wanted := zone or _OWN) is None:
        os.environ.pop("TZ", None)
    else:
        os.environ["TZ"] = wanted
    time.tzset()


def label(wall: float) -> str:
    """Such as UTC or CEST."""
    return time.localtime(wall).tm_zone
