"""Which proxy is taken. The table's answers are those of Go's http.ProxyFromEnvironment (go 1.26)."""

from __future__ import annotations

import random

import pytest

from zktui.clients.kube.net.proxy import Proxy, find_proxy
from zktui.util.errors import UsageError

API = "https://api.test:6443"
TEN = "https://10.1.2.3:6443"
SIX = "https://[fd00::5]:6443"
P = "HTTPS_PROXY=p:1"
TAKEN = ("http", "p", 1)


@pytest.fixture(autouse=True)
def no_proxies(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("http_proxy", "https_proxy", "all_proxy", "no_proxy"):
        monkeypatch.delenv(name, raising=False)
        monkeypatch.delenv(name.upper(), raising=False)


@pytest.mark.parametrize(
    ("server", "environment", "expected"),
    [
        # Which variable
        (API, "HTTPS_PROXY=http://p:1", TAKEN),
        (API, "https_proxy=http://p:1", TAKEN),
        (API, "HTTPS_PROXY=http://p:1|https_proxy=http://low:1", TAKEN),
        (API, "HTTPS_PROXY=|https_proxy=http://p:1", TAKEN),
        (API, "HTTP_PROXY=http://p:1", None),
        (API, "ALL_PROXY=http://p:1|all_proxy=http://p:1", None),
        ("http://api.test", "HTTP_PROXY=http://p:1", TAKEN),
        ("http://api.test", "HTTPS_PROXY=http://p:1", None),
        # How it is written
        (API, "HTTPS_PROXY=p", ("http", "p", 80)),
        (API, "HTTPS_PROXY=10.0.0.1:3128", ("http", "10.0.0.1", 3128)),
        (API, "HTTPS_PROXY=[::1]:3128", ("http", "::1", 3128)),
        (API, "HTTPS_PROXY=http://p:3128/path?x", ("http", "p", 3128)),
        (API, "HTTPS_PROXY=https://p", ("https", "p", 443)),
        (API, "HTTPS_PROXY=socks5://p", ("socks5", "p", 1080)),
        (API, "HTTPS_PROXY=SOCKS5://p:1", ("socks5", "p", 1)),
        (API, "HTTPS_PROXY=socks5h://p:1", ("socks5h", "p", 1)),
        (API, "HTTPS_PROXY=http://user:100%@p:3128", None),
        (API, "HTTPS_PROXY= http://p:3128", None),
        (API, "HTTPS_PROXY=us er:pa ss@p:3128", None),
        # Loopback
        ("https://localhost:6443", P, None),
        ("https://foo.localhost:6443", P, TAKEN),
        ("https://127.1.2.3:6443", P, None),
        ("https://127.api.test:6443", P, TAKEN),
        ("https://[::1]:6443", P, None),
        ("https://[::ffff:127.0.0.1]:6443", P, None),
        ("https://0.0.0.0:6443", P, TAKEN),
        # NO_PROXY: names
        (API, P + "|NO_PROXY=*", None),
        (API, P + "|NO_PROXY=other, *", None),
        (API, P + "|NO_PROXY=test", None),
        (API, P + "|NO_PROXY=.test", None),
        (API, P + "|NO_PROXY=api.test", None),
        (API, P + "|NO_PROXY=API.Test", None),
        (API, P + "|NO_PROXY=.api.test", TAKEN),
        (API, P + "|NO_PROXY=*.api.test", TAKEN),
        (API, P + "|NO_PROXY=*.test", None),
        (API, P + "|NO_PROXY=*api.test", TAKEN),
        (API, P + "|NO_PROXY=pi.test", TAKEN),
        (API, P + "|NO_PROXY=..api.test", TAKEN),
        (API, P + "|NO_PROXY=api.test.", TAKEN),
        ("https://api.test.:6443", P + "|NO_PROXY=api.test", TAKEN),
        (API, P + "|NO_PROXY=a test", TAKEN),
        (API, P + "|NO_PROXY=https://api.test", TAKEN),
        (API, P + "|NO_PROXY=,,", TAKEN),
        (API, P + "|no_proxy=api.test", None),
        (API, P + "|NO_PROXY=x|no_proxy=api.test", TAKEN),
        ("https://bücher.test", P + "|NO_PROXY=bücher.test", None),
        ("https://xn--bcher-kva.test", P + "|NO_PROXY=BÜCHER.test", None),
        # NO_PROXY: ports
        (API, P + "|NO_PROXY=api.test:6443", None),
        (API, P + "|NO_PROXY=api.test:443", TAKEN),
        ("https://api.test", P + "|NO_PROXY=api.test:443", None),
        (API, P + "|NO_PROXY=api.test:", None),
        (API, P + "|NO_PROXY=:6443", TAKEN),
        (TEN, P + "|NO_PROXY=10.1.2.3:6443", None),
        (TEN, P + "|NO_PROXY=10.1.2.3:443", TAKEN),
        (SIX, P + "|NO_PROXY=[fd00::5]:6443", None),
        # NO_PROXY: addresses
        (TEN, P + "|NO_PROXY=10.1.2.3", None),
        (TEN, P + "|NO_PROXY=10.0.0.0/8", None),
        (TEN, P + "|NO_PROXY=10.9.9.9/8", None),
        (TEN, P + "|NO_PROXY=10.0.0.0/255.0.0.0", TAKEN),
        (TEN, P + "|NO_PROXY=10.0.0.0/8:6443", TAKEN),
        (TEN, P + "|NO_PROXY=10.", TAKEN),
        (TEN, P + "|NO_PROXY=2.3", TAKEN),
        (TEN, P + "|NO_PROXY=.3", TAKEN),
        (TEN, P + "|NO_PROXY=::ffff:10.1.2.3", None),
        (TEN, P + "|NO_PROXY=::ffff:10.0.0.0/104", None),
        (TEN, P + "|NO_PROXY=0.0.0.0/0", None),
        (TEN, P + "|NO_PROXY=::/0", TAKEN),
        (SIX, P + "|NO_PROXY=fd00::/8", None),
        (SIX, P + "|NO_PROXY=fd00::5", None),
        (SIX, P + "|NO_PROXY=FD00:0::5", None),
        (SIX, P + "|NO_PROXY=[fd00::5]", TAKEN),
        (SIX, P + "|NO_PROXY=0.0.0.0/0", TAKEN),
        ("https://[::ffff:10.1.2.3]:6443", P + "|NO_PROXY=10.0.0.0/8", None),
    ],
)
def test_the_environments_proxy(
    monkeypatch: pytest.MonkeyPatch, server: str, environment: str, expected: tuple[str, str, int] | None
) -> None:
    for each in environment.split("|"):
        monkeypatch.setenv(*each.split("=", 1))
    proxy = find_proxy(server)
    assert (proxy and (proxy.scheme, proxy.host, proxy.port)) == expected


@pytest.mark.parametrize("server", ["https://127.0.0.1:6443", "http://localhost", API])
def test_the_kubeconfigs_proxy_counts_always(monkeypatch: pytest.MonkeyPatch, server: str) -> None:
    monkeypatch.setenv("NO_PROXY", "*")
    monkeypatch.setenv("HTTPS_PROXY", "http://other:1")
    proxy = find_proxy(server, "socks5://us%40er:p%3Aw@p:1")
    assert proxy == Proxy("socks5", "p", 1, "proxy-url of the kubeconfig", "us@er", "p:w")
    assert str(proxy) == "proxy socks5://p:1 (proxy-url of the kubeconfig)"
    assert "p:w" not in repr(proxy)


REFUSED = [
    "SECRET@p:1",
    "ftp://u:SECRET@p",
    "socks4://SECRET@p",
    "http://SECRET@",
    "http://u:SECRET@p:x",
    "http://u:SECRET@p:99999",
    "http://u:SECRET@p\n",
    "http://u:SECRET%@p",
    "http://u:SECRET/x@p",
    "http://[SECRET",
]


@pytest.mark.parametrize("text", REFUSED)
def test_a_proxy_url_that_kubectl_refuses_is_named_and_not_told(text: str) -> None:
    with pytest.raises(UsageError, match="The proxy-url of the kubeconfig can't be used") as error:
        find_proxy(API, text)
    assert "SECRET" not in str(error.value)
    assert error.value.__suppress_context__ or error.value.__context__ is None


@pytest.mark.parametrize("text", ["http://u:SECRET@p:x", "p:SECRET", "http://", "http://:3128", "ftp://u:SECRET@p"])
def test_a_variable_that_leads_nowhere_is_named(monkeypatch: pytest.MonkeyPatch, text: str) -> None:
    """Go takes these for hosts named `http` or none, and kubectl tells of those."""
    monkeypatch.setenv("https_proxy", text)
    with pytest.raises(UsageError, match=r"^https_proxy can't be used: it has to look like") as error:
        find_proxy(API)
    assert "SECRET" not in str(error.value)


def test_nothing_in_these_variables_is_a_fault(monkeypatch: pytest.MonkeyPatch) -> None:
    chance = random.Random(17)
    signs = [*"*.:/,[]%@ 9ü", "::", "10.0.0.0/8", "api", "test", "//", "http"]
    for _ in range(2000):
        for name in ("HTTPS_PROXY", "NO_PROXY"):
            monkeypatch.setenv(name, "".join(chance.choices(signs, k=chance.randrange(12))))
        try:
            proxy = find_proxy(chance.choice([API, TEN, SIX]))
        except UsageError:
            continue
        assert proxy is None or (proxy.host and proxy.port < 65536)
