"""Which proxy stands on the way to an API server, decided as kubectl decides it.

`proxy-url` of the kubeconfig counts always. Without it the environment does, by Go's rules (x/net/http/httpproxy):
never for loopback, nor for what NO_PROXY names.
"""

from __future__ import annotations

import ipaddress
import os
import re
from dataclasses import dataclass, field
from urllib.parse import SplitResult, unquote, urlsplit

from zktui.util.errors import UsageError
from zktui.util.redact import register_secrets

PORTS = {"http": 80, "https": 443, "socks5": 1080, "socks5h": 1080}
GIVEN = "proxy-url of the kubeconfig"
_BAD_ESCAPE = re.compile(r"%(?![0-9A-Fa-f]{2})")


class ProxyFailed(OSError):
    """The way ends at the proxy; the message names it and says how."""


@dataclass(frozen=True, slots=True)
class Proxy:
    scheme: str
    """http, https, socks5 or socks5h; the last two are one, as in Go: names are resolved there."""
    host: str
    port: int
    source: str
    """What names it to zktui: a variable, or the kubeconfig's field."""
    user: str = field(default="", repr=False)
    password: str = field(default="", repr=False)

    @property
    def socks(self) -> bool:
        return self.scheme.startswith("socks")

    def __str__(self) -> str:
        """For people: without user and password."""
        return f"proxy {self.scheme}://{authority(self.host, self.port)} ({self.source})"


def authority(host: str, port: int) -> str:
    """host:port, with an IPv6 address in brackets and a name in ASCII."""
    return f"[{host}]:{port}" if ":" in host else f"{_ascii(host)}:{port}"


def proxy_for(server: str, given: object = None) -> Proxy | None:
    """The proxy on the way to a server's URL, if any. `given` is the cluster's proxy-url.

    Raises UsageError for one that can't be used; never tells its text, which may hold a password.
    """
    if given:
        return _read(str(given), GIVEN)
    target = urlsplit(server)
    name, text = _variable(f"{target.scheme}_proxy")
    if not text or _unparsable(text) or _passed_by(target):
        return None
    # As Go: what has no scheme or no host is tried as the address of an HTTP proxy.
    return _read(text if re.match(r"[A-Za-z][A-Za-z0-9+.-]*://", text) else f"http://{text}", name)


def _variable(name: str) -> tuple[str, str]:
    """The name and value of the first that is set, in capitals or not."""
    return next(((each, os.environ[each]) for each in (name.upper(), name.lower()) if os.environ.get(each)), (name, ""))


def _unparsable(text: str) -> bool:
    """Go goes past a variable that it can't parse, and connects directly."""
    return bool(_BAD_ESCAPE.search(text)) or text[0].isspace() or (" " in text and "//" not in text)


def _read(text: str, source: str) -> Proxy:
    named = f"The {source}" if source == GIVEN else source
    unusable = UsageError(
        f"{named} can't be used: it has to look like http://host:port, https://host:port or socks5://host:port.",
        "Correct it. In a user or password, write %25 for %, %2F for /, %23 for # and %3F for ?.",
    )
    if any(sign <= " " or sign == "\x7f" for sign in text) or _BAD_ESCAPE.search(text):
        raise unusable
    try:
        parts = urlsplit(text)
        host, port = parts.hostname, parts.port
    except ValueError:
        raise unusable from None
    if not host or parts.scheme not in PORTS:
        raise unusable
    user, password = unquote(parts.username or ""), unquote(parts.password or "")
    register_secrets(password, parts.password or "")
    return Proxy(parts.scheme, host, PORTS[parts.scheme] if port is None else port, source, user, password)


def _passed_by(target: SplitResult) -> bool:
    """Whether the environment's proxies are not for this server."""
    host = _ascii(target.hostname or "")
    port = str(target.port or PORTS.get(target.scheme, ""))
    address = _address(host)
    if host == "localhost" or (address is not None and address.is_loopback):
        return True
    rules = [rule.strip().lower() for rule in _variable("no_proxy")[1].split(",")]
    return "*" in rules or any(_names(rule, host, port, address) for rule in rules if rule)


_Address = ipaddress.IPv4Address | ipaddress.IPv6Address


def _names(rule: str, host: str, port: str, address: _Address | None) -> bool:
    """Whether this rule of NO_PROXY is for the server."""
    if (network := _network(rule)) is not None:
        return address is not None and address in network
    name, wanted = _split(rule)
    if wanted not in ("", port):
        return False
    if (single := _address(name)) is not None or address is not None:
        return single == address
    name = _ascii(name[1:] if name.startswith("*.") else name)
    return bool(name) and (host.endswith(name) if name.startswith(".") else f".{host}".endswith(f".{name}"))


def _split(rule: str) -> tuple[str, str]:
    """Host and port. Brackets belong to a port: Go knows no address in them alone."""
    host, colon, port = rule.rpartition(":")
    if not colon:
        return rule, ""
    if host.startswith("[") and host.endswith("]"):
        return host[1:-1], port
    return (rule, "") if ":" in host else (host, port)


def _network(rule: str) -> ipaddress.IPv4Network | ipaddress.IPv6Network | None:
    base, slash, bits = rule.partition("/")
    if not (slash and bits.isdecimal()):
        return None
    try:
        found = ipaddress.ip_network(f"{base}/{bits}", strict=False)
    except ValueError:
        return None
    if isinstance(found, ipaddress.IPv6Network) and found.prefixlen >= 96 and found[0].ipv4_mapped:
        return ipaddress.ip_network((found[0].ipv4_mapped, found.prefixlen - 96))
    return found


def _address(text: str) -> _Address | None:
    try:
        found = ipaddress.ip_address(text)
    except ValueError:
        return None
    return (found.ipv4_mapped or found) if isinstance(found, ipaddress.IPv6Address) else found


def _ascii(name: str) -> str:
    """As DNS has it. A name that has no such form stays."""
    if name.isascii():
        return name
    try:
        return name.encode("idna").decode()
    except UnicodeError:
        return name
