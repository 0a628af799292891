"""Tests for reading `tickTime` and its limits from charts, images and servers."""

import random

import pytest

from zktui.core.zookeeper.timing import UNKNOWN_TIMING, ServerTiming, find_slowest_timing, infer_timing, parse_timing

EXPECTED_TIMING = ServerTiming(3000, 20, 10)


@pytest.mark.parametrize(
    ("image", "env"),
    [
        ("official, bitnami", {"ZOO_TICK_TIME": "3000", "ZOO_INIT_LIMIT": "20", "ZOO_SYNC_LIMIT": "10"}),
        (
            "confluent",
            {"ZOOKEEPER_TICK_TIME": "3000", "ZOOKEEPER_INIT_LIMIT": "20", "ZOOKEEPER_SYNC_LIMIT": "10"},
        ),
        ("strimzi", {"ZOOKEEPER_CONFIGURATION": "initLimit=20\nsyncLimit=10\ntickTime=3000\n"}),
        ("pulsar", {"PULSAR_PREFIX_tickTime": "3000", "initLimit": "20", "PULSAR_PREFIX_syncLimit": "10"}),
        ("official, extra config", {"ZOO_CFG_EXTRA": "tickTime=3000 initLimit=20 syncLimit=10", "ZOO_TICK_TIME": "1"}),
    ],
)
def test_infer_timing_from_chart_variables(image: str, env: dict[str, str]) -> None:
    assert infer_timing((), env.items()) == EXPECTED_TIMING, image


@pytest.mark.parametrize(
    "command",
    [
        "exec start-zookeeper --servers=3 --tick_time=3000 --init_limit=20 --sync_limit=10 --max_client_cnxns=60",
        "{ echo 'tickTime=3000'; echo 'initLimit=20'\necho \"syncLimit=10\"; } > /conf/zoo.cfg",
    ],
)
def test_infer_timing_from_command(command: str) -> None:
    assert infer_timing(("sh", "-c", command), [("ZOO_TICK_TIME", "1000")]) == EXPECTED_TIMING


def test_placeholders_comments_and_invalid_values_are_ignored() -> None:
    env = {"KAFKA_ZOOKEEPER_SESSION_TIMEOUT": "6000", "ZOO_TICK_TIME": "$(TICK)", "ZOO_SYNC_LIMIT": "0"}
    assert infer_timing(("sh", "-c", "echo tickTime=${TICK_TIME}"), env.items()) == UNKNOWN_TIMING
    zoo_cfg = "# tickTime=9\nmaxSessionTimeout=40000\nminSessionTimeout=-1\nsyncLimit=\ninitLimit=10"
    assert parse_timing(zoo_cfg) == ServerTiming(init_limit=10, max_session_timeout=40000)


def test_missing_tick_time_uses_zookeeper_default() -> None:
    assert parse_timing("initLimit=5\nsyncLimit=2\n").with_defaults().stabilization_period == 6.0


def test_find_slowest_timing_ignores_unknown_timings() -> None:
    timings = [ServerTiming(2000, 10, 5), ServerTiming(3000, 5, 4), UNKNOWN_TIMING]
    assert find_slowest_timing(timings) == ServerTiming(3000, 5, 4)
    assert find_slowest_timing([UNKNOWN_TIMING, ServerTiming(1000)]) == ServerTiming(1000)
    assert find_slowest_timing([UNKNOWN_TIMING]) is None


def test_parse_timing_accepts_any_order_and_spacing() -> None:
    rng = random.Random(16)
    for _ in range(200):
        values = {key: rng.randint(1, 99_999) for key in ("tickTime", "initLimit", "syncLimit", "minSessionTimeout")}
        lines = [f"{' ' * rng.randint(0, 2)}{k}{rng.choice(('=', ' = ', '= '))}{v}" for k, v in values.items()]
        lines += rng.sample(
            ["dataDir=/data", "clientPort=2181", "#syncLimit=1", "server.1=a:2888:3888"], rng.randint(0, 4)
        )
        rng.shuffle(lines)
        assert parse_timing(rng.choice(("\n", "\r\n")).join(lines)) == ServerTiming(*values.values())
