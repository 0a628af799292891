"""ClickHouse Keeper is told apart from ClickHouse's other programs, and from other products named keeper."""

import pytest

from tests.unit.core.builders import make_pod
from zktui.core.discovery.detect import KEEPER_REASON, non_detection_reason
from zktui.core.kube.objects import Container, PodSpec

SERVER = "clickhouse/clickhouse-server:24.8"


@pytest.mark.parametrize(
    ("container", "is_keeper"),
    [
        (Container("c", "clickhouse/clickhouse-keeper"), True),
        (Container("c", "registry:5000/clickhouse/keeper@sha256:0"), True),
        (Container("c", "registry:5000/clickhouse-keeper"), True),
        (Container("c", SERVER, ("bash", "-xc", "mkdir /a && clickhouse-keeper --config-file=/k.xml")), True),
        (Container("c", "own/image", ("clickhouse", "keeper")), True),
        (Container("c", SERVER, ports=(("keeper", 9181),)), True),
        (Container("c", SERVER, ports=(("http", 8123),)), False),
        (Container("c", SERVER, ("clickhouse-keeper-client",)), False),
        (Container("c", "clickhouse/clickhouse-keeper", ("sleep", "1000")), False),
        (Container("c", "altinity/clickhouse-keeper-operator"), False),
        (Container("c", "sorintlab/stolon", ("stolon-keeper",), ports=(("a", 9181),)), False),
    ],
)
def test_keeper_is_recognized(container, is_keeper):
    assert (non_detection_reason(make_pod(spec=PodSpec(containers=(container,)))) == KEEPER_REASON) is is_keeper
