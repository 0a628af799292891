"""A fixture that starts one real server for each test module and ZooKeeper release."""

import pytest

from tests.unit.clients.zookeeper.conftest import distribution  # noqa: F401 - a fixture
from tests.unit.znodes.live import OLDER_RELEASES, running_server

RELEASES = [pytest.param("current", marks=pytest.mark.smoke), *OLDER_RELEASES]


@pytest.fixture(scope="module", params=RELEASES)
def server(request, distribution, tmp_path_factory):  # noqa: F811
    version = distribution.version if request.param == "current" else request.param
    with running_server(distribution, version, tmp_path_factory.mktemp("zookeeper")) as running:
        yield running
