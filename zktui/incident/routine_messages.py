"""Recognizes the warnings and errors of ZooKeeper 3.4 to 3.9 that say nothing about a problem."""

import re

from zktui.core.logs.quote_selection import OUTAGE_MESSAGES
from zktui.incident.client_addresses import find_address
from zktui.readers.load.client_pods import is_loopback

_START = (
    r"maxCnxns is not configured",
    r"contextPath",
    r"has uncovered (?i:http) methods",
    r"Non-optimal configuration|No server failure will be tolerated|only one server specified",
    r"running +in standalone mode",
    r"Unable to register log4j JMX control",
    r"Invalid autopurge\.snapRetainCount",
    r"Got EOF exception while reading the digest|of snapshot digest does not exist",
    r"ALLOW_ANONYMOUS_LOGIN",  # Bitnami's script
)
_JOINING = (
    r"Failed to resolve address",  # A pod has no DNS name before it runs.
    r"Unexpected exception, tries=",
    r"Got zxid 0x\w+ expected",
    r"Committ?ing zxid 0x\w+00000000 from|First is 0x?0$",
    r"Unhandled scenario for peer|Cannot send TRUNC to peer",
    r"setLastSeenQuorumVerifier called with stale config|Clobbering already-set",
    r"InterruptedException",
)
_CLOSED_CONNECTIONS = (
    r"Connection reset|Broken pipe|Socket closed|ClosedChannelException|EndOfStreamException",
    r"channelRead\(\) on a closed",
    r"not an SSL/TLS record: (?:[67][0-9a-f]){4}(?:0d|0a)*$",  # A four-letter word on the TLS port.
    r"(?:in LearnerHandler|while sock still open|writing challenge).{0,8}\n?java\.io\.EOFException",
)
_CLIENTS = (
    r"Connection request from old client",
    # These follow a failed authentication, which is an event of its own.
    r"(?:Closing|Maintaining) client connection d\w+ .{0,30}SASL|Failed to authenticate session",
)
_PATTERNS = tuple(map(re.compile, (*OUTAGE_MESSAGES, *_CLOSED_CONNECTIONS, *_START, *_JOINING, *_CLIENTS)))
"""The most frequent come first."""


def is_routine(text: str) -> bool:
    """Return whether a healthy ensemble, its probes or zktui cause a message. Its exception is on the second line."""
    if any(pattern.search(text) for pattern in _PATTERNS):
        return True
    # zktui tries a TLS handshake on a port that does not answer in plain text.
    return "Len error" in text and is_loopback(find_address(text) or "")
