"""The messages of ZooKeeper 3.4 to 3.9, the JVM and the disk that zktui has a name for."""

import re
from collections import Counter
from collections.abc import Callable, Sequence

from msgspec import Struct

from zktui.core.zookeeper.types import Zxid
from zktui.incident.model import EventKind
from zktui.util.text import format_count, format_duration, join_names


class LogSignature(Struct, frozen=True):
    """A kind of log line that indicates an incident event."""

    kind: EventKind
    substring: str
    """Text that every such line contains. This check alone rejects most lines."""
    describe: Callable[[Sequence[str]], str]
    """Builds the event's text, from what `value_pattern` captured in each message. For a sync, this is its object."""
    value_pattern: re.Pattern[str] | None = None
    severe: bool | Callable[[Sequence[str]], bool] = False
    """Whether the event is severe, or a function that decides this from the captured values."""
    names_clients: bool = False
    """Whether the address in each message is a client's."""


def _fixed_text(text: str) -> Callable[[Sequence[str]], str]:
    return lambda _: text


def _with_max_duration(template: str) -> Callable[[Sequence[str]], str]:
    """Return a function that fills the template with the longest captured duration."""

    def describe(values: Sequence[str]) -> str:
        longest = max((int(value) for value in values if value.isdecimal()), default=0)
        return template.format(f"{longest}ms" if longest < 1000 else format_duration(longest / 1000))

    return describe


def _with_distinct_values(template: str, limit: int = 4) -> Callable[[Sequence[str]], str]:
    """Return a function that fills the template with the distinct captured values."""

    def describe(values: Sequence[str]) -> str:
        names = list(dict.fromkeys(filter(None, values)))
        more = [f"{len(names) - limit} more"] if len(names) > limit else []
        return template.format(join_names([*names[:limit], *more], empty="(unknown)"))

    return describe


def describe_expiries(count: int) -> str:
    return f"Expired {format_count(count, 'session')}, with any ephemeral znodes"


def is_expiry_wave(count: int) -> bool:
    """The session of any client that exits without closing it expires, so one says nothing about the servers."""
    return count > 1


def _count_sessions(values: Sequence[str]) -> int:
    return len(set(values)) or 1


def _are_forwarding_threads(threads: Sequence[str]) -> bool:
    """These threads fail whenever the connection to the leader breaks while they forward a request."""
    return bool(threads) and set(threads) <= {"FollowerRequestProcessor", "ObserverRequestProcessor"}


def _describe_thread_failure(threads: Sequence[str]) -> str:
    if _are_forwarding_threads(threads):
        return "Could not forward a request to the leader"
    return "A critical thread failed"


def _lost_leader(substring: str) -> LogSignature:
    return LogSignature(EventKind.LEADER_LOST, substring, _fixed_text("Lost connection to the leader"), severe=True)


def _is_client_stuck(values: Sequence[str]) -> bool:
    """A client that moves to a follower may be a few transactions ahead of it once, and then tries the next server."""
    zxids = [[Zxid(int(zxid, 16)) for zxid in value.split(_OUR_ZXID_TEXT)] for value in values]
    is_in_later_epoch = any(seen.epoch > ours.epoch for seen, ours in zxids)
    refusals = Counter(seen for seen, _ in zxids)
    return is_in_later_epoch or max(refusals.values(), default=0) >= MIN_STUCK_REFUSALS


def _failed_authentication(substring: str) -> LogSignature:
    return LogSignature(
        EventKind.FAILED_AUTHENTICATION,
        substring,
        _fixed_text("Authentication failed"),
        severe=True,
        names_clients=True,
    )


def _digest_mismatch(substring: str) -> LogSignature:
    # The leader may be the member that is wrong, so the text blames none.
    return LogSignature(
        EventKind.DIGEST_MISMATCH, substring, _fixed_text("Its data digest differs from the leader's"), severe=True
    )


MIN_STUCK_REFUSALS = 3
FOLLOWER_ERROR_TEXT = "Exception when following the leader"
OBSERVER_ERROR_TEXT = "Exception when observing the leader"
DISCONNECTED_TEXT = "Disconnected from leader (with"
"""Followers and observers both log this, from ZooKeeper 3.6 on."""
OBSERVING_TEXT = "Observing new leader"
SNAP_TEXT = "Getting a snapshot from leader"
QUOTA_PATH_PATTERN = re.compile(r"Quota exceeded: (/.{0,120}?) (?:\[current|count=|bytes=)")
_OUR_ZXID_TEXT = " our last zxid is 0x"
_DURATION_PATTERN = re.compile(r"took (\d{1,12}) ?ms")
SIGNATURES = (
    LogSignature(EventKind.LEADS, "LEADING - LEADER ELECTION TOOK", _fixed_text("Elected leader"), severe=True),
    LogSignature(EventKind.FOLLOWS, "FOLLOWING - LEADER ELECTION TOOK", _fixed_text("Joined as a follower")),
    LogSignature(EventKind.FOLLOWS, OBSERVING_TEXT, _fixed_text("Joined as an observer")),
    LogSignature(
        EventKind.STEPPED_DOWN,
        "Shutdown called. For the reason ",
        _with_distinct_values("Stepped down as leader: {}", limit=1),
        re.compile(r"For the reason (.{1,120})"),
        severe=True,
    ),
    LogSignature(
        EventKind.STEPPED_DOWN,
        "shutdown Leader! reason: ",
        _with_distinct_values("Stepped down as leader: {}", limit=1),
        re.compile(r"reason: (.{1,120})"),
        severe=True,
    ),
    _lost_leader(FOLLOWER_ERROR_TEXT),
    _lost_leader(OBSERVER_ERROR_TEXT),
    _lost_leader(DISCONNECTED_TEXT),
    LogSignature(
        EventKind.SLOW_FSYNC,
        "fsync-ing the write ahead log in",
        _with_max_duration("An fsync took {} (the disk, or CPU starvation)"),
        _DURATION_PATTERN,
        severe=True,
    ),
    LogSignature(
        EventKind.JVM_PAUSE,
        "Detected pause in JVM or host machine",
        _with_max_duration("JVM paused for {} (garbage collection or CPU starvation)"),
        re.compile(r"approximately (\d{1,12}) ?ms"),
        severe=True,
    ),
    LogSignature(
        EventKind.SESSIONS_EXPIRED,
        "Expiring session 0x",
        lambda values: describe_expiries(_count_sessions(values)),
        re.compile(r"session 0x([0-9a-f]{1,16})"),
        severe=lambda values: is_expiry_wave(_count_sessions(values)),
    ),
    LogSignature(
        EventKind.CONNECTION_LIMIT,
        "Too many connections from ",
        _fixed_text("Refused clients with too many connections"),
        severe=True,
        names_clients=True,
    ),
    LogSignature(
        EventKind.OVERSIZED_REQUEST,
        "Len error",
        _fixed_text("Disconnected clients for requests larger than jute.maxbuffer"),
        severe=True,
        names_clients=True,
    ),
    LogSignature(
        EventKind.LATER_ZXID,
        " as it has seen zxid 0x",
        _fixed_text("Refused clients that have seen a later zxid"),
        re.compile(rf"seen zxid 0x([0-9a-f]{{1,16}}{_OUR_ZXID_TEXT}[0-9a-f]{{1,16}})"),
        severe=_is_client_stuck,
        names_clients=True,
    ),
    _failed_authentication("failed to SASL authenticate"),
    _failed_authentication("Authentication failed for s"),
    _failed_authentication("No authentication provider for scheme"),
    _failed_authentication("Client authentication scheme(s) "),
    LogSignature(
        EventKind.QUOTA_EXCEEDED,
        "Quota exceeded: ",
        _with_distinct_values("Quota exceeded on {}"),
        QUOTA_PATH_PATTERN,
        severe=True,
    ),
    _digest_mismatch("Digests are not matching"),
    _digest_mismatch("First digest mismatch on txn"),
    LogSignature(EventKind.SNAP_SYNC, SNAP_TEXT, _fixed_text("a full snapshot from the leader (SNAP)")),
    LogSignature(
        EventKind.DIFF_SYNC, "Getting a diff from the leader", _fixed_text("missed transactions from the leader (DIFF)")
    ),
    LogSignature(
        EventKind.TRUNC_SYNC,
        "Truncating log to get in sync with the leader",
        _fixed_text("Truncated transactions that the leader does not have (TRUNC)"),
        severe=True,
    ),
    LogSignature(
        EventKind.OUT_OF_MEMORY,
        "java.lang.OutOfMemoryError",
        _fixed_text("Out of memory (OutOfMemoryError)"),
        severe=True,
    ),
    LogSignature(EventKind.DISK_FULL, "No space left on device", _fixed_text("Disk full"), severe=True),
    LogSignature(
        EventKind.PEER_UNREACHABLE,
        "Cannot open channel to ",
        _with_distinct_values("Cannot connect to server {}"),
        re.compile(r"channel to (\d{1,10})"),
    ),
    LogSignature(
        EventKind.THREAD_FAILED,
        "Severe unrecoverable error",
        _describe_thread_failure,
        re.compile(r"from thread : (\w{1,60})"),
        severe=lambda threads: not _are_forwarding_threads(threads),
    ),
    LogSignature(EventKind.SERVER_STARTED, "Starting quorum peer", _fixed_text("Server started")),
)
SIGNATURE_SUBSTRINGS = tuple(signature.substring for signature in SIGNATURES)


_LENGTH_PATTERN = re.compile(r"(?:Len error|advertised length of) (-?\d{1,10})")
_FIRST_FOREIGN_LENGTH = 0x16000000
"""The first bytes of a TLS handshake or of a text, when read as a request's length, give at least this."""


def match_signature(text: str) -> LogSignature | None:
    for substring in SIGNATURE_SUBSTRINGS:  # a generator would take twice as long
        if substring in text:
            signature = SIGNATURES[SIGNATURE_SUBSTRINGS.index(substring)]
            return None if signature.kind is EventKind.OVERSIZED_REQUEST and _is_other_protocol(text) else signature
    return None


def _is_other_protocol(text: str) -> bool:
    match = _LENGTH_PATTERN.search(text)
    return match is not None and not 0 <= int(match[1]) < _FIRST_FOREIGN_LENGTH
