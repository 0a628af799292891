"""Fixtures for the log tests."""

import pytest

from tests.ui.fakes import FakeWorld


@pytest.fixture
async def world() -> FakeWorld:
    """A healthy three-member ensemble on four nodes."""
    world = FakeWorld()
    world.set_ensemble()
    return world
