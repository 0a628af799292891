"""Which pod a client's address names, and how often that is asked."""

from types import SimpleNamespace

import pytest

from tests.tables import for_each, row
from tests.unit.core.builders import make_pod
from zktui.core.interfaces import NoResponse, Rejection, Success
from zktui.core.kube.objects import PodSpec
from zktui.readers.load import client_pods
from zktui.readers.load.client_pods import ClientPods, get_ip, is_loopback
from zktui.util.structs import replace

CART = make_pod("cart-7", namespace="shop")
AGENT = make_pod("agent", node="node-7", spec=PodSpec(host_network=True))
FINISHED = make_pod("job-1", namespace="shop", phase="Succeeded")


class Locator:
    def __init__(self, reply):
        self.reply = reply
        self.asked = []

    async def list_pods_by_ip(self, address):
        self.asked.append(address)
        return self.reply


@pytest.fixture
def clock(monkeypatch):
    clock = SimpleNamespace(now=0)
    monkeypatch.setattr(client_pods, "time", SimpleNamespace(monotonic=lambda: clock.now))
    return clock


@for_each(
    {
        "IPv4 with a port": row("10.0.0.7:4000", ip="10.0.0.7"),
        "IPv4": row("10.0.0.7", ip="10.0.0.7"),
        "IPv6 in brackets": row("[fd00:0:0:0:0:0:0:8]:4000", ip="fd00:0:0:0:0:0:0:8"),
        "IPv6 with a port, before Java 14": row("fd00:0:0:0:0:0:0:8:4000", ip="fd00:0:0:0:0:0:0:8"),
        "IPv6": row("fd00:0:0:0:0:0:0:8", ip="fd00:0:0:0:0:0:0:8"),
        "a port that could be a group": row("fd00::8:4000", ip="fd00::8"),
        "a word": row("unknown", ip=""),
    }
)
def test_ip_of_an_address(case, ip):
    assert get_ip(case) == ip


@for_each(
    {
        "a sidecar proxy": ("127.0.0.6", True),
        "IPv6 loopback": ("0:0:0:0:0:0:0:1", True),
        "IPv4 loopback within IPv6": ("::ffff:127.0.0.1", True),
        "a pod of the demo": ("127.1.0.6", False),
        "a pod": ("10.0.0.7", False),
        "no address": ("", False),
    }
)
def test_loopback(case, expected):
    assert is_loopback(case) is expected


@for_each(
    {
        "one pod": row(Success((CART,), 0), name="pod shop/cart-7"),
        "beside a pod that had the address before": row(Success((FINISHED, CART), 0), name="pod shop/cart-7"),
        "two pods": row(Success((CART, make_pod()), 0)),
        "a hostNetwork pod": row(Success((AGENT,), 0), name="node node-7"),
        "two hostNetwork pods": row(Success((AGENT, replace(AGENT, name="proxy")), 0), name="node node-7"),
        "no pod": row(Success((), 0)),
        "no permission": row(Rejection(403, "Forbidden", "", 0), is_forbidden=True),
        "an error": row(Rejection(500, "InternalError", "", 0)),
        "no reply": row(NoResponse("timed out", 0)),
    },
    name=None,
    is_forbidden=False,
)
async def test_name_of_an_address(case, name, is_forbidden):
    pods = ClientPods(Locator(case))
    assert pods.get_host("10.0.0.7") is None
    host = await pods.look_up("10.0.0.7:4000")
    assert (host and host.label, pods.is_forbidden) == (name, is_forbidden)


@for_each(
    {
        "another port, a minute later": row(address="10.0.0.7:5000", seconds=60, requests=1),
        "later still": row(address="10.0.0.7:4000", seconds=61, requests=2),
        "another address": row(address="10.0.0.8:4000", seconds=0, requests=2),
        "no address": row(address="", seconds=0, requests=1),
    }
)
async def test_second_lookup(clock, address, seconds, requests):
    locator = Locator(Success((CART,), 0))
    pods = ClientPods(locator)
    await pods.look_up("10.0.0.7:4000")
    clock.now = seconds
    await pods.look_up(address)
    assert len(locator.asked) == requests


@pytest.mark.parametrize(("seconds", "is_kept"), [(119, True), (120, False)])
async def test_old_name_is_dropped_at_a_later_lookup(clock, seconds, is_kept):
    pods = ClientPods(Locator(Success((CART,), 0)))
    await pods.look_up("10.0.0.7:4000")
    clock.now = seconds
    await pods.look_up("10.0.0.8:4000")
    assert (pods.get_host("10.0.0.7:4000") is not None) == is_kept
