import pytest

from tests.unit.incident.scene import Scene


@pytest.fixture
async def scene(tmp_path):
    return Scene(tmp_path)
