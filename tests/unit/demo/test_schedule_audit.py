"""Tests of the audit and the request faults that random schedules use (tests/embedded), against a bare API server."""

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
from tests.embedded.audit import EVICTIONS, LEASE_KEY, Audit, MemberPoller
from tests.embedded.faults import FaultInjector
from tests.embedded.schedule_env import wait_until
from zktui.demo.apiserver.server import ApiServer
from zktui.demo.storage.store import ObjectStore

RUN_ID = "20260101-120000-ab12"


class FakeRun:
    """A run that, like zktui, announces each eviction in its journal and on its Lease and then sends it."""

    def __init__(self, http: aiohttp.ClientSession, server: ApiServer, store: ObjectStore, state_dir: Path) -> None:
        cluster: Any = SimpleNamespace(store=store)
        self.http, self.store, self.journal = http, store, state_dir / f"runs/{RUN_ID}.jsonl"
        self.audit = Audit(cluster, MemberPoller(cluster), [state_dir])
        self.audit.register_run(RUN_ID, [f"node-{number}" for number in range(1, 5)])
        for pod in self.audit.poller.list_pods():
            self.audit.poller.last_serving[pod["metadata"]["uid"]] = (pod["metadata"]["name"], time.monotonic() + 600)
        self.injector = FaultInjector(random.Random(1), cluster, self.audit, lambda _: None)
        server.request_hooks += [self.audit.on_request, self.injector.on_request]
        server.response_hooks.append(self.injector.on_response)
        self.journal.parent.mkdir()
        annotations = {"zktui/state": "{}"}
        metadata = {"name": LEASE_KEY[2], "namespace": "default", "annotations": annotations}
        store.create(LEASE_KEY[0], {"metadata": metadata, "spec": {"holderIdentity": f"ann@laptop/1 ({RUN_ID})"}})

    def get_uid(self, pod: str) -> str:
        return self.store.get("pods", "default", pod)["metadata"]["uid"]

    def is_terminating(self, pod: str) -> bool:
        return "deletionTimestamp" in self.store.get("pods", "default", pod)["metadata"]

    async def evict(self, pod: str) -> int:
        uid = self.get_uid(pod)
        with self.journal.open("a") as journal:
            journal.write(json.dumps({"kind": "evict", "text": f"evict {pod}", "uid": uid}) + "\n")
        state = {"zktui/state": json.dumps({"doing": ["evict", uid]})}
        self.store.modify(*LEASE_KEY, lambda lease: lease["metadata"]["annotations"].update(state))
        body = {"metadata": {"name": pod}, "deleteOptions": {"preconditions": {"uid": uid}}}
        async with self.http.post(f"/api/v1/namespaces/default/pods/{pod}/eviction", json=body) as reply:
            return reply.status

    async def list_pods(self) -> None:
        async with self.http.get("/api/v1/namespaces/default/pods") as reply:
            await reply.read()


@pytest.fixture
def fake_run(http: aiohttp.ClientSession, server: ApiServer, store: ObjectStore, tmp_path: Path) -> FakeRun:
    return FakeRun(http, server, store, tmp_path)


async def test_repeating_granted_eviction_is_a_violation(fake_run: FakeRun) -> None:
    assert await fake_run.evict("zk-0") == 201
    assert fake_run.audit.granted == {fake_run.get_uid("zk-0")}
    await fake_run.evict("zk-0")
    assert fake_run.audit.violations == ["create pods/eviction zk-0 again after 201"]


async def test_late_eviction_is_applied_but_not_counted_as_granted(fake_run: FakeRun) -> None:
    fake_run.injector.script[EVICTIONS] = ["late"]
    with pytest.raises(aiohttp.ClientError):
        await fake_run.evict("zk-0")
    for _ in range(50):  # a later request may reuse the id() of the lost one
        await fake_run.list_pods()
    await wait_until("the eviction", lambda: fake_run.is_terminating("zk-0"), DEADLINE)
    await fake_run.injector.wait_for_delayed()
    assert (fake_run.audit.evicted, fake_run.audit.granted, fake_run.audit.violations) == (["zk-0"], set(), [])


@pytest.mark.parametrize("reads_first", [True, False])
@pytest.mark.parametrize("fault", ["reply lost", "gateway", "500", "lost"])
async def test_retry_after_unknown_outcome_requires_a_read(fake_run: FakeRun, fault: str, reads_first: bool) -> None:
    fake_run.injector.script[EVICTIONS] = [fault]
    try:
        assert await fake_run.evict("zk-0") >= 500
    except aiohttp.ClientError:
        assert "lost" in fault
    if reads_first:
        await fake_run.list_pods()
    await fake_run.evict("zk-0")
    blind_retry = "create pods/eviction zk-0 again, and nothing was read since the answer was lost"
    assert fake_run.audit.violations == ([] if reads_first else [blind_retry])


@pytest.mark.parametrize("disconnects", [True, False])
async def test_concurrent_writes_are_a_violation_unless_first_client_left(fake_run: FakeRun, disconnects: bool) -> None:
    fake_run.injector.script[EVICTIONS] = ["slow", "500"]
    first = asyncio.create_task(fake_run.evict("zk-0"))
    await wait_until("the first eviction to arrive", lambda: len(fake_run.injector.script[EVICTIONS]) < 2, DEADLINE)
    if disconnects:
        first.cancel()
    await fake_run.evict("zk-1")
    await asyncio.gather(first, return_exceptions=True)
    await fake_run.injector.wait_for_delayed()
    overlap = "create pods/eviction zk-1 while pods/eviction zk-0 is under way"
    assert fake_run.audit.violations == ([] if disconnects else [overlap])
    assert fake_run.is_terminating("zk-0"), "the server must still apply the first eviction"
