"""Tests for the deadline of a write, and for the warnings of a response."""

import asyncio

import pytest
from aiohttp import web

from tests.deadline import DEADLINE
from tests.unit.clients.kube.apiserver import ENDLESS_RESPONSES, EVICTION_PATH, POD_KEY, trickle
from zktui.clients.kube.rest.errors import MAX_WARNING_LENGTH, MAX_WARNINGS
from zktui.clients.kube.rest.transport import Timeouts
from zktui.core.interfaces import NoResponse
from zktui.core.kube.api_resources import ApiResource

SERVICES = ApiResource("/api/v1", "services")
SERVICE = {"metadata": {"namespace": "zoo", "name": "zk"}}
SERVICE_PATH = "/api/v1/namespaces/zoo/services/zk"


@pytest.mark.parametrize("server", ["plain", "tls"], indirect=True)
@pytest.mark.parametrize("part", ENDLESS_RESPONSES)
async def test_write_with_an_endless_response_has_an_unknown_outcome(server, make_connection, part):
    server.on("POST", EVICTION_PATH, trickle(ENDLESS_RESPONSES[part]))
    server.on("PATCH", SERVICE_PATH, trickle(ENDLESS_RESPONSES[part]))
    connection = make_connection(timeouts=Timeouts(DEADLINE, DEADLINE, write=0.5))
    async with asyncio.timeout(DEADLINE):
        replies = await asyncio.gather(connection.cluster.evict(POD_KEY), connection.objects.apply(SERVICES, SERVICE))
    assert all(isinstance(reply, NoResponse) and reply.sent and "timed out" in reply.error for reply in replies)
    assert (len(server.get_requests(EVICTION_PATH)), len(server.get_requests(SERVICE_PATH))) == (1, 1)


@pytest.mark.parametrize("server", ["tls"], indirect=True)
@pytest.mark.parametrize("code", [200, 422])
async def test_warnings_are_distinct_bounded_and_safe_to_print(server, make_connection, code):
    texts = ["größe", "größe", "a\u009b2J\u202eb", "Authorization: Bearer abcdefgh12345678", "x" * 5000, *range(50)]

    async def respond(_):
        return web.json_response(SERVICE, status=code, headers=[("Warning", f'299 - "{text}"') for text in texts])

    server.on("PATCH", SERVICE_PATH, respond)
    warnings = (await make_connection().objects.apply(SERVICES, SERVICE)).warnings
    assert warnings[0] == "größe" and len(set(warnings)) == len(warnings) == MAX_WARNINGS + 1
    assert all(text.isprintable() and len(text) <= MAX_WARNING_LENGTH and "abcdefgh" not in text for text in warnings)
