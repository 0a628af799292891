"""Selects the proxy for an API server by kubectl's rules.

The kubeconfig's `proxy-url` always applies. Without it, the environment applies by Go's rules (x/net/http/httpproxy),
which exempt loopback addresses and anything that NO_PROXY matches.
"""

import ipaddress
import os
import re
from dataclasses import dataclass, field
from urllib.parse import SplitResult, unquote, urlsplit

from zktui.util.errors import UsageError
from zktui.util.redact import register_secrets

DEFAULT_PORTS = {"http": 80, "https": 443, "socks5": 1080, "socks5h": 1080}
KUBECONFIG_SOURCE = "proxy-url in the kubeconfig"
_BAD_ESCAPE_PATTERN = re.compile(r"%(?![0-9A-Fa-f]{2})")


class ProxyError(OSError):
    """A connection failed at the proxy. The message names the proxy and the cause."""


@dataclass(frozen=True, slots=True)
class Proxy:
    scheme: str
    """One of http, https, socks5 and socks5h. As in Go, the last two are the same: the proxy resolves host names."""
    host: str
    port: int
    source: str
    """Where the proxy is configured: an environment variable or the kubeconfig field."""
    user: str = field(default="", repr=False)
    password: str = field(default="", repr=False)

    @property
    def is_socks(self) -> bool:
        return self.scheme.startswith("socks")

    def __str__(self) -> str:
        """Describe the proxy for messages, without its username and password."""
        return f"proxy {self.scheme}://{format_authority(self.host, self.port)} ({self.source})"


def format_authority(host: str, port: int) -> str:
    """Return host:port, with an IPv6 address in brackets and a host name in ASCII."""
    return f"[{host}]:{port}" if ":" in host else f"{_to_ascii(host)}:{port}"


def find_proxy(server: str, proxy_url: object = None) -> Proxy | None:
    """Return the proxy for a server URL, or None. `proxy_url` is the cluster's `proxy-url`.

    Raises `UsageError` for an unusable proxy URL, without quoting it, because it may contain a password.
    """
    if proxy_url:
        return _parse_proxy_url(str(proxy_url), KUBECONFIG_SOURCE)
    target = urlsplit(server)
    name, text = _get_env(f"{target.scheme}_proxy")
    if not text or _is_unparsable(text) or _bypasses_proxy(target):
        return None
    # As in Go, a value without a scheme or host is tried as the address of an HTTP proxy.
    has_scheme = re.match(r"[A-Za-z][A-Za-z0-9+.-]*://", text)
    return _parse_proxy_url(text if has_scheme else f"http://{text}", source=name)


def _get_env(name: str) -> tuple[str, str]:
    """Return the name and value of the variable, trying upper case and then lower case."""
    for variant in (name.upper(), name.lower()):
        if value := os.environ.get(variant):
            return variant, value
    return name, ""


def _is_unparsable(text: str) -> bool:
    """Return whether Go fails to parse the value, in which case it ignores it and connects directly."""
    return bool(_BAD_ESCAPE_PATTERN.search(text)) or text[0].isspace() or (" " in text and "//" not in text)


def _parse_proxy_url(text: str, source: str) -> Proxy:
    label = f"The {source}" if source == KUBECONFIG_SOURCE else source
    unusable = UsageError(
        f"{label} is not a valid proxy URL. Expected http://host:port, https://host:port or socks5://host:port.",
        "In a username or password, write %25 for %, %2F for /, %23 for # and %3F for ?.",
    )

    has_space_or_control = any(char <= " " or char == "\x7f" for char in text)
    if has_space_or_control or _BAD_ESCAPE_PATTERN.search(text):
        raise unusable
    try:
        parts = urlsplit(text)
        host = parts.hostname
        port = parts.port
    except ValueError:
        raise unusable from None
    if not host or parts.scheme not in DEFAULT_PORTS:
        raise unusable

    user = unquote(parts.username or "")
    password = unquote(parts.password or "")
    register_secrets(password, parts.password or "")
    if port is None:
        port = DEFAULT_PORTS[parts.scheme]
    return Proxy(scheme=parts.scheme, host=host, port=port, source=source, user=user, password=password)


def _bypasses_proxy(target: SplitResult) -> bool:
    """Return whether the server is exempt from the environment's proxies."""
    host = _to_ascii(target.hostname or "")
    port = str(target.port or DEFAULT_PORTS.get(target.scheme, ""))
    address = _parse_address(host)
    if host == "localhost" or (address is not None and address.is_loopback):
        return True

    _, no_proxy = _get_env("no_proxy")
    rules = [rule.strip().lower() for rule in no_proxy.split(",")]
    return "*" in rules or any(_matches_rule(rule, host, port, address) for rule in rules if rule)


_Address = ipaddress.IPv4Address | ipaddress.IPv6Address


def _matches_rule(rule: str, host: str, port: str, address: _Address | None) -> bool:
    """Return whether a NO_PROXY rule matches the server."""
    if (network := _parse_network(rule)) is not None:
        return address is not None and address in network

    name, rule_port = _split_host_port(rule)
    if rule_port not in ("", port):
        return False
    rule_address = _parse_address(name)
    if rule_address is not None or address is not None:
        return rule_address == address
    return _matches_domain(name, host)


def _matches_domain(pattern: str, host: str) -> bool:
    """Return whether the host is in a domain. A pattern that starts with "." or "*." matches only subdomains."""
    if pattern.startswith("*."):
        pattern = pattern.removeprefix("*")
    domain = _to_ascii(pattern)
    if not domain:
        return False
    if domain.startswith("."):
        return host.endswith(domain)
    return host == domain or host.endswith(f".{domain}")


def _split_host_port(rule: str) -> tuple[str, str]:
    """Split a rule into host and port. As in Go, brackets around an address are only recognized before a port."""
    host, colon, port = rule.rpartition(":")
    if not colon:
        return rule, ""
    if host.startswith("[") and host.endswith("]"):
        return host[1:-1], port
    if ":" in host:  # an IPv6 address without a port
        return rule, ""
    return host, port


def _parse_network(rule: str) -> ipaddress.IPv4Network | ipaddress.IPv6Network | None:
    base, slash, bits = rule.partition("/")
    if not (slash and bits.isdecimal()):
        return None
    try:
        network = ipaddress.ip_network(f"{base}/{bits}", strict=False)
    except ValueError:
        return None
    if isinstance(network, ipaddress.IPv6Network) and network.prefixlen >= 96 and network[0].ipv4_mapped:
        return ipaddress.ip_network((network[0].ipv4_mapped, network.prefixlen - 96))
    return network


def _parse_address(text: str) -> _Address | None:
    try:
        address = ipaddress.ip_address(text)
    except ValueError:
        return None
    if isinstance(address, ipaddress.IPv6Address) and address.ipv4_mapped:
        return address.ipv4_mapped
    return address


def _to_ascii(name: str) -> str:
    """Return the IDNA form of a host name, or the name unchanged if it has none."""
    if name.isascii():
        return name
    try:
        return name.encode("idna").decode()
    except UnicodeError:
        return name
