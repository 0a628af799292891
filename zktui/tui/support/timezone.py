"""The time zone of the process, which applies to every time that the UI displays or the user enters."""

import os
import time

UTC = "UTC"
_ORIGINAL_TZ = os.environ.get("TZ")


def set_zone(zone: str) -> None:
    """Set the process's time zone to a name from the tz database, or restore the original zone if it is empty."""
    name = zone or _ORIGINAL_TZ
    if name is None:
        os.environ.pop("TZ", None)
    else:
        os.environ["TZ"] = name
    time.tzset()


def get_zone_abbreviation(timestamp: float) -> str:
    """Return the abbreviation of the time zone at that time, such as UTC or CEST."""
    return time.localtime(timestamp).tm_zone
