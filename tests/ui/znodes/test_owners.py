"""Tests for the owners of ephemeral znodes, the waiters of locks, and the znodes of well-known applications."""

import json

import pytest

from tests.ui.fakes import FakeWorld
from tests.ui.znodes.driver import open_znode_pane
from zktui.core.zookeeper.types import Stat
from zktui.session import Session
from zktui.znodes.formats.known_apps import describe_known_znode


@pytest.mark.parametrize(
    ("path", "value", "expected"),
    [
        ("/brokers/ids/1", {"endpoints": ["PLAINTEXT://k-1:9092"]}, "Kafka broker 1 at PLAINTEXT://k-1:9092"),
        ("/prod/brokers/ids/1", {"host": "k-1", "port": 9092}, "Kafka broker 1 at k-1:9092"),
        ("/brokers/ids/1", None, "Kafka broker 1"),
        ("/controller", {"version": 1, "brokerid": 2}, "Kafka controller: broker 2"),
        (
            "/brokers/topics/t",
            {"partitions": {"0": [1, 2], "1": [2, 1]}},
            "Kafka topic t: 2 partitions, 2 replicas each",
        ),
        (
            "/brokers/topics/t/partitions/0/state",
            {"leader": -1, "isr": [2]},
            "Kafka partition t-0: no leader, in sync: 2",
        ),
        ("/hbase/rs/rs-1.hbase,16020,1690000000000", None, "HBase region server rs-1.hbase:16020"),
        ("/live_nodes/solr-0.solr:8983_solr", None, "Solr node solr-0.solr:8983, live"),
        ("/collections/c/state.json", {"c": {"shards": {"s1": {}, "s2": {}}}}, "Solr collection c: 2 shards"),
        ("/clickhouse/tables/01/hits/replicas/ch-0", None, "ClickHouse replica ch-0 of 01/hits"),
        (
            "/services/x/1",
            {"name": "x", "id": "1", "address": "10.0.0.1", "port": 80, "serviceType": "DYNAMIC"},
            "Curator: service x at 10.0.0.1:80",
        ),
        ("/mine", {"brokerid": 1}, ""),
        ("/controller", [1], ""),
        ("/brokers/topics/t", {"partitions": 7}, ""),
    ],
)
def test_znodes_of_well_known_applications_are_described(path: str, value: object, expected: str) -> None:
    assert describe_known_znode(path, json.dumps(value) if value is not None else "") == expected


@pytest.mark.parametrize("lock", ["/locks", "/billing"])
async def test_lock_names_holder_and_waiters_in_order(
    world: FakeWorld, session: Session, monkeypatch: pytest.MonkeyPatch, lock: str
) -> None:
    original = world.znodes.get_stat
    sessions = {"a": 0xA, "b": 0xB, "c": 0xC}

    def get_stat(path: str) -> Stat:
        return original(path)._replace(ephemeral_owner=sessions.get(path.rpartition("/")[2][:1], 0))

    monkeypatch.setattr(world.znodes, "get_stat", get_stat)
    world.client_addresses = {"zk-0": {"0xa": "10.2.0.1:7", "0xb": "10.9.9.9:7"}}
    paths = (f"{lock}/a-lock-0000000003", f"{lock}/b-lock-0000000001=me", f"{lock}/c-lock-0000000002=[red]worker")
    async with open_znode_pane(world, session, *paths, size=(160, 20)) as (driver, pilot):
        for key in ("down", "right"):  # with the branch closed, and then open
            await driver.press(pilot, key)
            assert "10.9.9.9:7; 2 waiting: [red]worker, pod default/zk-0" in driver.read_screen()
        await driver.press(pilot, "right")
        assert driver.tree.cursor == f"{lock}/a-lock-0000000003"
        assert "Ephemeral: session 0xa of pod default/zk-0" in driver.read_screen()
        assert "behind 2: lock held by 10.9.9.9:7" in driver.read_screen()

        del world.znodes.data[f"{lock}/b-lock-0000000001"]
        await driver.press(pilot, "up", "r")
        assert "held by [red]worker; 1 waiting" in driver.read_screen(), "the deleted holder is still in the tree"


@pytest.mark.parametrize(
    ("name", "decoded"), [("dubbo%3A%2F%2Fa+%5Bred%5D%C3%A4%1B", "dubbo://a+[red]ä"), ("100%", ""), ("50%ff", "")]
)
async def test_percent_encoded_name_is_decoded(world, session, name, decoded):
    async with open_znode_pane(world, session, f"/{name}") as (driver, pilot):
        await driver.press(pilot, "down")
        assert (f"Decoded name: {decoded}" in driver.read_screen()) == bool(decoded)
        assert "\x1b" not in driver.read_screen()
