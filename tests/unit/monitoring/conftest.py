import pytest

from tests.unit.monitoring.history_scene import HistoryScene


@pytest.fixture
async def scene(tmp_path):
    scene = HistoryScene(tmp_path)
    yield scene
    await scene.monitor.close()
