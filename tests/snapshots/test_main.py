"""Text snapshots of the main screen and its dialogs, with the names that GKE and EKS give to nodes and contexts."""

import pytest

from tests.real_names import REAL_NAMES
from tests.ui.conftest import utc_timezone
from tests.ui.ensemble.states import STATES, open_state
from tests.ui.helpers import read_screen

__all__ = ["utc_timezone"]
pytestmark = pytest.mark.usefixtures("utc_timezone")


@pytest.mark.slow
@pytest.mark.parametrize("size", [(80, 23), (140, 40)], ids=["80x23", "140x40"])
@pytest.mark.parametrize("cloud", REAL_NAMES)
@pytest.mark.parametrize("state", STATES)
async def test_real_names(tmp_path, snapshot, state, cloud, size):
    async with open_state(state, REAL_NAMES[cloud], size, tmp_path) as pilot:
        assert read_screen(pilot) == snapshot


@pytest.mark.parametrize("state", ["degraded", "quorum-lost"])
async def test_smallest_terminal(tmp_path, snapshot, state):
    async with open_state(state, REAL_NAMES["eks"], (60, 20), tmp_path) as pilot:
        assert read_screen(pilot) == snapshot
