"""Tests for proxy selection. The expected values are those of Go's http.ProxyFromEnvironment (go 1.26)."""

import random

import pytest

from zktui.clients.kube.net.proxy import KUBECONFIG_SOURCE, Proxy, find_proxy
from zktui.util.errors import UsageError

API_URL = "https://api.test:6443"
IPV4_URL = "https://10.1.2.3:6443"
IPV6_URL = "https://[fd00::5]:6443"
PROXY_ENV = "HTTPS_PROXY=p:1"
PROXIED = ("http", "p", 1)


@pytest.fixture(autouse=True)
def clean_proxy_env(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("http_proxy", "https_proxy", "all_proxy", "no_proxy"):
        monkeypatch.delenv(name, raising=False)
        monkeypatch.delenv(name.upper(), raising=False)


@pytest.mark.parametrize(
    ("server", "environment", "expected"),
    [
        # Choice of variable
        (API_URL, "HTTPS_PROXY=http://p:1", PROXIED),
        (API_URL, "https_proxy=http://p:1", PROXIED),
        (API_URL, "HTTPS_PROXY=http://p:1|https_proxy=http://low:1", PROXIED),
        (API_URL, "HTTPS_PROXY=|https_proxy=http://p:1", PROXIED),
        (API_URL, "HTTP_PROXY=http://p:1", None),
        (API_URL, "ALL_PROXY=http://p:1|all_proxy=http://p:1", None),
        ("http://api.test", "HTTP_PROXY=http://p:1", PROXIED),
        ("http://api.test", "HTTPS_PROXY=http://p:1", None),
        # URL syntax
        (API_URL, "HTTPS_PROXY=p", ("http", "p", 80)),
        (API_URL, "HTTPS_PROXY=10.0.0.1:3128", ("http", "10.0.0.1", 3128)),
        (API_URL, "HTTPS_PROXY=[::1]:3128", ("http", "::1", 3128)),
        (API_URL, "HTTPS_PROXY=http://p:3128/path?x", ("http", "p", 3128)),
        (API_URL, "HTTPS_PROXY=https://p", ("https", "p", 443)),
        (API_URL, "HTTPS_PROXY=socks5://p", ("socks5", "p", 1080)),
        (API_URL, "HTTPS_PROXY=SOCKS5://p:1", ("socks5", "p", 1)),
        (API_URL, "HTTPS_PROXY=socks5h://p:1", ("socks5h", "p", 1)),
        (API_URL, "HTTPS_PROXY=http://user:100%@p:3128", None),
        (API_URL, "HTTPS_PROXY= http://p:3128", None),
        (API_URL, "HTTPS_PROXY=us er:pa ss@p:3128", None),
        # Loopback
        ("https://localhost:6443", PROXY_ENV, None),
        ("https://foo.localhost:6443", PROXY_ENV, PROXIED),
        ("https://127.1.2.3:6443", PROXY_ENV, None),
        ("https://127.api.test:6443", PROXY_ENV, PROXIED),
        ("https://[::1]:6443", PROXY_ENV, None),
        ("https://[::ffff:127.0.0.1]:6443", PROXY_ENV, None),
        ("https://0.0.0.0:6443", PROXY_ENV, PROXIED),
        # NO_PROXY: names
        (API_URL, PROXY_ENV + "|NO_PROXY=*", None),
        (API_URL, PROXY_ENV + "|NO_PROXY=other, *", None),
        (API_URL, PROXY_ENV + "|NO_PROXY=test", None),
        (API_URL, PROXY_ENV + "|NO_PROXY=.test", None),
        (API_URL, PROXY_ENV + "|NO_PROXY=api.test", None),
        (API_URL, PROXY_ENV + "|NO_PROXY=API.Test", None),
        (API_URL, PROXY_ENV + "|NO_PROXY=.api.test", PROXIED),
        (API_URL, PROXY_ENV + "|NO_PROXY=*.api.test", PROXIED),
        (API_URL, PROXY_ENV + "|NO_PROXY=*.test", None),
        (API_URL, PROXY_ENV + "|NO_PROXY=*api.test", PROXIED),
        (API_URL, PROXY_ENV + "|NO_PROXY=pi.test", PROXIED),
        (API_URL, PROXY_ENV + "|NO_PROXY=..api.test", PROXIED),
        (API_URL, PROXY_ENV + "|NO_PROXY=api.test.", PROXIED),
        ("https://api.test.:6443", PROXY_ENV + "|NO_PROXY=api.test", PROXIED),
        (API_URL, PROXY_ENV + "|NO_PROXY=a test", PROXIED),
        (API_URL, PROXY_ENV + "|NO_PROXY=https://api.test", PROXIED),
        (API_URL, PROXY_ENV + "|NO_PROXY=,,", PROXIED),
        (API_URL, PROXY_ENV + "|no_proxy=api.test", None),
        (API_URL, PROXY_ENV + "|NO_PROXY=x|no_proxy=api.test", PROXIED),
        ("https://bücher.test", PROXY_ENV + "|NO_PROXY=bücher.test", None),
        ("https://xn--bcher-kva.test", PROXY_ENV + "|NO_PROXY=BÜCHER.test", None),
        # NO_PROXY: ports
        (API_URL, PROXY_ENV + "|NO_PROXY=api.test:6443", None),
        (API_URL, PROXY_ENV + "|NO_PROXY=api.test:443", PROXIED),
        ("https://api.test", PROXY_ENV + "|NO_PROXY=api.test:443", None),
        (API_URL, PROXY_ENV + "|NO_PROXY=api.test:", None),
        (API_URL, PROXY_ENV + "|NO_PROXY=:6443", PROXIED),
        (IPV4_URL, PROXY_ENV + "|NO_PROXY=10.1.2.3:6443", None),
        (IPV4_URL, PROXY_ENV + "|NO_PROXY=10.1.2.3:443", PROXIED),
        (IPV6_URL, PROXY_ENV + "|NO_PROXY=[fd00::5]:6443", None),
        # NO_PROXY: addresses
        (IPV4_URL, PROXY_ENV + "|NO_PROXY=10.1.2.3", None),
        (IPV4_URL, PROXY_ENV + "|NO_PROXY=10.0.0.0/8", None),
        (IPV4_URL, PROXY_ENV + "|NO_PROXY=10.9.9.9/8", None),
        (IPV4_URL, PROXY_ENV + "|NO_PROXY=10.0.0.0/255.0.0.0", PROXIED),
        (IPV4_URL, PROXY_ENV + "|NO_PROXY=10.0.0.0/8:6443", PROXIED),
        (IPV4_URL, PROXY_ENV + "|NO_PROXY=10.", PROXIED),
        (IPV4_URL, PROXY_ENV + "|NO_PROXY=2.3", PROXIED),
        (IPV4_URL, PROXY_ENV + "|NO_PROXY=.3", PROXIED),
        (IPV4_URL, PROXY_ENV + "|NO_PROXY=::ffff:10.1.2.3", None),
        (IPV4_URL, PROXY_ENV + "|NO_PROXY=::ffff:10.0.0.0/104", None),
        (IPV4_URL, PROXY_ENV + "|NO_PROXY=0.0.0.0/0", None),
        (IPV4_URL, PROXY_ENV + "|NO_PROXY=::/0", PROXIED),
        (IPV6_URL, PROXY_ENV + "|NO_PROXY=fd00::/8", None),
        (IPV6_URL, PROXY_ENV + "|NO_PROXY=fd00::5", None),
        (IPV6_URL, PROXY_ENV + "|NO_PROXY=FD00:0::5", None),
        (IPV6_URL, PROXY_ENV + "|NO_PROXY=[fd00::5]", PROXIED),
        (IPV6_URL, PROXY_ENV + "|NO_PROXY=0.0.0.0/0", PROXIED),
        ("https://[::ffff:10.1.2.3]:6443", PROXY_ENV + "|NO_PROXY=10.0.0.0/8", None),
    ],
)
def test_proxy_from_environment_matches_go(
    monkeypatch: pytest.MonkeyPatch, server: str, environment: str, expected: tuple[str, str, int] | None
) -> None:
    for assignment in environment.split("|"):
        monkeypatch.setenv(*assignment.split("=", 1))
    proxy = find_proxy(server)
    assert (proxy and (proxy.scheme, proxy.host, proxy.port)) == expected


@pytest.mark.parametrize("server", ["https://127.0.0.1:6443", "http://localhost", API_URL])
def test_kubeconfig_proxy_url_overrides_environment(monkeypatch: pytest.MonkeyPatch, server: str) -> None:
    monkeypatch.setenv("NO_PROXY", "*")
    monkeypatch.setenv("HTTPS_PROXY", "http://other:1")
    proxy = find_proxy(server, "socks5://us%40er:p%3Aw@p:1")
    assert proxy == Proxy("socks5", "p", 1, KUBECONFIG_SOURCE, "us@er", "p:w")
    assert str(proxy) == f"proxy socks5://p:1 ({KUBECONFIG_SOURCE})"
    assert "p:w" not in repr(proxy)


INVALID_PROXY_URLS = [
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


@pytest.mark.parametrize("text", INVALID_PROXY_URLS)
def test_invalid_proxy_url_is_rejected_without_leaking_it(text: str) -> None:
    with pytest.raises(UsageError, match="proxy-url") as error:
        find_proxy(API_URL, text)
    assert "SECRET" not in str(error.value)
    assert error.value.__suppress_context__ or error.value.__context__ is None


@pytest.mark.parametrize("text", ["http://u:SECRET@p:x", "p:SECRET", "http://", "http://:3128", "ftp://u:SECRET@p"])
def test_invalid_proxy_variable_is_named_in_error(monkeypatch: pytest.MonkeyPatch, text: str) -> None:
    """Go parses these as a host named `http` or as no host, and kubectl's error then names that host."""
    monkeypatch.setenv("https_proxy", text)
    with pytest.raises(UsageError, match=r"^https_proxy ") as error:
        find_proxy(API_URL)
    assert "SECRET" not in str(error.value)


def test_random_proxy_variables_never_crash(monkeypatch: pytest.MonkeyPatch) -> None:
    rng = random.Random(17)
    fragments = [*"*.:/,[]%@ 9ü", "::", "10.0.0.0/8", "api", "test", "//", "http"]
    for _ in range(2000):
        for name in ("HTTPS_PROXY", "NO_PROXY"):
            monkeypatch.setenv(name, "".join(rng.choices(fragments, k=rng.randrange(12))))
        try:
            proxy = find_proxy(rng.choice([API_URL, IPV4_URL, IPV6_URL]))
        except UsageError:
            continue
        assert proxy is None or (proxy.host and proxy.port < 65536)
