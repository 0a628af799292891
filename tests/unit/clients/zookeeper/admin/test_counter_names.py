"""The names of the counters with simpleclient 0.16, as Pulsar ships it. The replies are excerpts from 3.9.4."""

import pytest

from tests.unit.clients.zookeeper.servers import load_reply
from zktui.clients.zookeeper.admin import mntr

MNTR = load_reply("load-mntr-pulsar")
MONITOR = load_reply("load-monitor-pulsar").encode()


@pytest.mark.parametrize(
    "parse",
    [
        pytest.param(lambda: mntr.parse_mntr(MNTR).detail.metrics, id="a poll"),
        pytest.param(lambda: mntr.parse_mntr_metrics(MNTR), id="mntr"),
        pytest.param(lambda: mntr.parse_monitor_metrics(MONITOR), id="the AdminServer"),
    ],
)
def test_counters_that_end_in_total(parse):
    metrics = parse()
    assert metrics.refused_connections >= 86
    assert (metrics.expired_sessions, metrics.digest_mismatches) == (60, 0)


def test_a_run_counts_the_expired_sessions():
    assert mntr.parse_mntr(MNTR).detail.expired_sessions == 60
    assert mntr.parse_monitor(MONITOR).expired_sessions == 60


def test_a_poll_reads_as_far_as_the_local_sessions():
    reply = f"zk_quorum_size\t3.0\n{MNTR}"
    assert mntr.has_all_mntr_keys(reply)
    assert not mntr.has_all_mntr_keys(reply.replace("zk_local_sessions", "zk_other"))
