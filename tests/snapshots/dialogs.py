"""Reads a dialog without the screen behind it."""

from textual.containers import Vertical

from tests.ui.helpers import read_screen


def read_dialog(pilot):
    region = pilot.app.screen.query_one(Vertical).region
    assert pilot.app.screen.region.contains_region(region)
    return "\n".join(
        line[region.x : region.right] for line in read_screen(pilot).splitlines()[region.y : region.bottom]
    )
