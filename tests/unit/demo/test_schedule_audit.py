"""The judge of random schedules (tests/embedded), and what becomes of requests there, at an API server alone."""

from __future__ import annotations

import asyncio
import json
import random
import time
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import aiohttp
import pytest

from tests.deadline import DEADLINE
from tests.embedded.audit import EVICTIONS, LEASE, Audit, Servers
from tests.embedded.cluster import until
from tests.embedded.faults import Weather
from zktui.demo.apiserver.server import ApiServer
from zktui.demo.storage.store import ObjectStore

RUN = "20260101-120000-ab12"


class Court:
    """A run that announces evictions in its journal and on its lease, as the program does, and sends them."""

    def __init__(self, http: aiohttp.ClientSession, server: ApiServer, store: ObjectStore, folder: Path) -> None:
        cluster: Any = SimpleNamespace(store=store)
        self.http, self.store, self.journal = http, store, folder / f"runs/{RUN}.jsonl"
        self.audit = Audit(cluster, Servers(cluster), [folder])
        self.audit.takes(RUN, [f"node-{number}" for number in range(1, 5)])
        for pod in self.audit.servers.pods():
            self.audit.servers.served[pod["metadata"]["uid"]] = (pod["metadata"]["name"], time.monotonic() + 600)
        self.weather = Weather(random.Random(1), cluster, self.audit, lambda _: None)
        server.request_hooks += [self.audit.arrives, self.weather.arriving]
        server.response_hooks.append(self.weather.answering)
        self.journal.parent.mkdir()
        annotations = {"zktui/state": "{}"}
        metadata = {"name": LEASE[2], "namespace": "default", "annotations": annotations}
        store.create(LEASE[0], {"metadata": metadata, "spec": {"holderIdentity": f"ann@laptop/1 ({RUN})"}})

    def uid(self, pod: str) -> str:
        return self.store.get("pods", "default", pod)["metadata"]["uid"]

    def leaves(self, pod: str) -> bool:
        return "deletionTimestamp" in self.store.get("pods", "default", pod)["metadata"]

    async def evict(self, pod: str) -> int:
        uid = self.uid(pod)
        with self.journal.open("a") as journal:
            journal.write(json.dumps({"kind": "evict", "text": f"evict {pod}", "uid": uid}) + "\n")
        state = {"zktui/state": json.dumps({"doing": ["evict", uid]})}
        self.store.modify(*LEASE, lambda lease: lease["metadata"]["annotations"].update(state))
        body = {"metadata": {"name": pod}, "deleteOptions": {"preconditions": {"uid": uid}}}
        async with self.http.post(f"/api/v1/namespaces/default/pods/{pod}/eviction", json=body) as reply:
            return reply.status

    async def read(self) -> None:
        async with self.http.get("/api/v1/namespaces/default/pods") as reply:
            await reply.read()


@pytest.fixture
def court(http: aiohttp.ClientSession, server: ApiServer, store: ObjectStore, tmp_path: Path) -> Court:
    return Court(http, server, store, tmp_path)


async def test_an_eviction_is_granted_to_who_hears_of_it(court: Court) -> None:
    assert await court.evict("zk-0") == 201
    assert court.audit.granted == {court.uid("zk-0")}
    await court.evict("zk-0")
    assert court.audit.broken == ["create pods/eviction zk-0 again after 201"]


async def test_one_that_comes_late_is_carried_out_and_granted_to_nobody(court: Court) -> None:
    court.weather.script[EVICTIONS] = ["late"]
    with pytest.raises(aiohttp.ClientError):
        await court.evict("zk-0")
    for _ in range(50):  # what the server is asked next may be kept where the lost request was
        await court.read()
    await until("the eviction", lambda: court.leaves("zk-0"), DEADLINE)
    await court.weather.landed()
    assert (court.audit.evicted, court.audit.granted, court.audit.broken) == (["zk-0"], set(), [])


@pytest.mark.parametrize("looks", [True, False])
@pytest.mark.parametrize("fate", ["reply lost", "gateway", "500", "lost"])
async def test_whoever_does_not_know_reads_before_the_next_try(court: Court, fate: str, looks: bool) -> None:
    court.weather.script[EVICTIONS] = [fate]
    try:
        assert await court.evict("zk-0") >= 500
    except aiohttp.ClientError:
        assert "lost" in fate
    if looks:
        await court.read()
    await court.evict("zk-0")
    blind = "create pods/eviction zk-0 again, and nothing was read since the answer was lost"
    assert court.audit.broken == ([] if looks else [blind])


@pytest.mark.parametrize("gone", [True, False])
async def test_two_changes_at_once_are_told_unless_the_first_asker_has_gone(court: Court, gone: bool) -> None:
    court.weather.script[EVICTIONS] = ["slow", "500"]
    first = asyncio.create_task(court.evict("zk-0"))
    await until("the first", lambda: len(court.weather.script[EVICTIONS]) < 2, DEADLINE)
    if gone:
        first.cancel()
    await court.evict("zk-1")
    await asyncio.gather(first, return_exceptions=True)
    await court.weather.landed()
    both = "create pods/eviction zk-1 while pods/eviction zk-0 is under way"
    assert court.audit.broken == ([] if gone else [both])
    assert court.leaves("zk-0"), "the server goes on with it"
