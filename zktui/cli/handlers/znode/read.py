"""`zktui znode ls|tree|get|stat|find|grep|du|watch`: what only reads."""

from __future__ import annotations

import heapq
import itertools
import queue
import time
from datetime import UTC, datetime

from msgspec import Struct

from zktui.cli.handlers.output import TextColumn, table, warn
from zktui.cli.handlers.znode.common import Desk
from zktui.cli.handlers.znode.output import document, moment, stat_document
from zktui.core.interfaces import Znode
from zktui.core.interfaces.znode_browser import BrowserError
from zktui.core.interfaces.znodes import ConnectionLostError, WatchEventType, ZnodeClient, ZnodeError
from zktui.core.zookeeper.types import Stat
from zktui.util.errors import EXIT_FAILED, EXIT_FORBIDDEN, EXIT_OK
from zktui.util.natsort import sort_lexically
from zktui.util.text import format_count, format_time, sanitize
from zktui.znodes.acl import format_entry
from zktui.znodes.fetch import ZnodeState, fetch_znode, is_readable
from zktui.znodes.formats.render import UNREADABLE_NOT_WATCHED_MESSAGE, build_stat_rows, format_size
from zktui.znodes.paths import get_basename
from zktui.znodes.progress import DEFAULT_RATE, Progress
from zktui.znodes.search import SearchPattern, ZnodeFilter, compute_usage, find_znodes, grep
from zktui.znodes.stat import get_owner_session
from zktui.znodes.transfer.export_format import to_record
from zktui.znodes.walk import walk

_TICK = 0.2


def ls(desk: Desk, path: str, *, long: bool = False) -> int:
    """Names of its children; `long`: with what their stats say."""
    link, out = desk.link(), desk.out
    if long or out.json:
        found = walk(link, path, pace := desk.pace(DEFAULT_RATE), depth=1)
        next(found)
        for each in found:
            if out.json:
                out.document(document(to_record(each), each.path, data=False))
            else:
                out.line(f"{_row(each)}  {get_basename(each.path)}")
        return _complete(pace)
    _, (names,) = link.read((), (path,))
    if isinstance(names, ZnodeError):
        raise names
    for name in sort_lexically(names):
        out.line(name)
    return EXIT_OK


def _row(found: ZnodeState) -> str:
    stat = found.stat
    if found.read_error and not stat.czxid:
        return f"{'?':>10} {'?':>9} {'?':>6}  {found.read_error:<20}"
    life = "e" if stat.ephemeral_owner else "-"
    version, changed = f"v{stat.version}", moment(stat.mtime) or "–"
    return f"{life}{stat.num_children:>9,} {format_size(stat.data_length):>9} {version:>6}  {changed:<20}"


def tree(desk: Desk, path: str, *, depth: int | None = None) -> int:
    base = 0 if path == "/" else path.count("/")
    pace = desk.pace(DEFAULT_RATE)
    for found in walk(desk.link(), path, pace, depth=depth):
        if desk.out.json:
            desk.out.document(document(to_record(found), found.path, data=False))
            continue
        level = 0 if found.path == "/" else found.path.count("/") - base
        name = found.path if level == 0 else get_basename(found.path)
        hidden = (
            f"  … {format_count(found.stat.num_children, 'child', 'children')}"
            if level == depth and found.stat.num_children
            else ""
        )
        desk.out.line(f"{'  ' * level}{name}{hidden}{f'  ({found.read_error})' if found.read_error else ''}")
    return _complete(pace)


def get(desk: Desk, path: str) -> int:
    """Its data and nothing else."""
    link = desk.link()
    if desk.out.json:
        desk.out.document(document(to_record(fetch_znode(link, path)), path, data=True))
        return EXIT_OK
    (value,), _ = link.read((path,))
    if isinstance(value, ZnodeError):
        raise value
    if value.data is None and desk.out.terminal:
        warn(f"{sanitize(path)} has no data (null).")
    elif value.data:
        desk.out.data(value.data)
    return EXIT_OK


def stat(desk: Desk, path: str) -> int:
    link = desk.link()
    znode = fetch_znode(link, path, value=False)
    znode = znode._replace(data=b"") if znode.stat.data_length else fetch_znode(link, path)  # null, or only empty?
    if desk.out.json:
        desk.out.document(document(to_record(znode), path, data=False))
        return EXIT_OK
    rows = build_stat_rows(Znode(path, znode.data, znode.stat, tuple(map(format_entry, znode.acl or ()))), time.time())
    desk.out.line(path)
    for name, value in rows:
        desk.out.line(f"  {name:<15} {value}")
    return EXIT_OK


def show_acl(desk: Desk, path: str, *, recursive: bool) -> int:
    """Print one entry per line. With `recursive`, each line starts with the path."""
    link, pace = desk.link(), desk.pace(DEFAULT_RATE)
    for znode in walk(link, path, pace, acls=True) if recursive else [fetch_znode(link, path, value=False)]:
        entries = [format_entry(entry) for entry in znode.acl or ()]
        if not desk.out.json:
            for entry in entries:
                desk.out.line(f"{znode.path}  {entry}" if recursive else entry)
        elif znode.acl is not None:
            desk.out.document({"path": znode.path, "acl": entries, "aclVersion": znode.stat.aversion})
    return _complete(pace)


def whoami(desk: Desk) -> int:
    """As ACLs name it, so that a line can be put into one."""
    for scheme, name in desk.link().who_am_i():
        if desk.out.json:
            desk.out.document({"scheme": scheme, "id": name})
        else:
            desk.out.line(f"{scheme}:{name}")
    return EXIT_OK


def search(desk: Desk, path: str, wanted: ZnodeFilter) -> int:
    pace = desk.pace(DEFAULT_RATE)
    for found in find_znodes(walk(desk.link(), path, pace, values=bool(wanted.value)), wanted):
        if desk.out.json:
            desk.out.document(document(to_record(found), found.path, data=False))
        else:
            desk.out.line(found.path)
    return _complete(pace)


def match(desk: Desk, path: str, pattern: SearchPattern[bytes], *, names: bool = False) -> int:
    """Lines of values; `names`: only which znodes have one. As grep(1): 1 where nothing matches."""
    pace, any_hit, last = desk.pace(DEFAULT_RATE), False, ""
    for hit in grep(walk(desk.link(), path, pace, values=True), pattern):
        any_hit = True
        if names and hit.path == last:
            continue
        last = hit.path
        line = hit.text.decode("utf-8", "backslashreplace").rstrip("\r")
        if desk.out.json:
            desk.out.document({"path": hit.path, "line": hit.line or None, "text": line if hit.line else None})
        elif names:
            desk.out.line(hit.path)
        else:
            desk.out.line(f"{hit.path}:{hit.line}:{line}" if hit.line else f"{hit.path}: binary data matches")
    return _complete(pace) or (EXIT_OK if any_hit else EXIT_FAILED)


def du(desk: Desk, path: str, *, depth: int = 1, top: int = 20) -> int:
    """The heaviest subtrees first, the whole at the end."""
    pace = desk.pace(DEFAULT_RATE)
    usages = compute_usage(walk(desk.link(), path, pace), path, depth)
    if desk.out.json:
        for subtree in usages:
            totals = {"znodes": subtree.znodes, "size": subtree.size, "ephemerals": subtree.ephemerals}
            desk.out.document({"path": subtree.path, **totals})
        return _complete(pace)
    seen = itertools.count()
    counted = (subtree for subtree, _ in zip(usages, seen, strict=False))
    whole, *heaviest = heapq.nsmallest(top + 1, counted, key=lambda u: (-u.size, -u.znodes, u.path))
    rows = (*heaviest, whole)
    listing = table(
        rows,
        TextColumn("BYTES", lambda subtree: f"{subtree.size:,}", align_right=True),
        TextColumn("ZNODES", lambda subtree: f"{subtree.znodes:,}", align_right=True),
        TextColumn("EPHEMERAL", lambda subtree: f"{subtree.ephemerals:,}", align_right=True),
        TextColumn("PATH", lambda subtree: subtree.path),
    )
    desk.quiet()
    for line in listing.split("\n"):
        desk.out.line(line)
    if omitted := next(seen) - len(rows):
        warn(f"{format_count(omitted, 'smaller subtree')} left out; --top shows more.")
    return _complete(pace)


def _complete(pace: Progress) -> int:
    """What could not be read is said, since the answer may lack what is in there."""
    if not pace.denied_count:
        return EXIT_OK
    what = format_count(pace.denied_count, "znode")
    warn(f"The ACLs of {what} let you read neither data nor children. Log in with --auth SCHEME:USER.")
    return EXIT_FORBIDDEN


class _Event(Struct, frozen=True):
    what: WatchEventType
    path: str
    at: float


def watch(desk: Desk, path: str) -> int:
    """Everything that happens at and below it, until Ctrl-C. A lost session is opened anew, and that is said."""
    link = desk.link()
    warn(f"Note: {UNREADABLE_NOT_WATCHED_MESSAGE}")
    if not is_readable(link, path):
        warn(f"The ACL of {sanitize(path)} forbids reading it, so expect no events for it. Log in with --auth.")
    while True:
        events: queue.SimpleQueue[_Event] = queue.SimpleQueue()
        link.watch(path, lambda what, where, to=events: to.put(_Event(what, where, time.time())))
        if not desk.out.json:
            warn(f"Watching {sanitize(path)} through {sanitize(link.member_name)}; Ctrl-C ends it.")
        _tell_events(desk, link, events)
        warn(f"The session through {sanitize(link.member_name)} was lost: what happens until the next one is not told.")
        link = _again(desk)


def _tell_events(desk: Desk, link: ZnodeClient, events: queue.SimpleQueue[_Event]) -> None:
    """Until the session is lost."""
    pace = desk.pace(DEFAULT_RATE)
    while True:
        pace.raise_if_stopped()
        desk.out.flush()
        try:
            event = events.get(timeout=_TICK)
        except queue.Empty:
            continue
        if event.what is WatchEventType.SESSION_LOST:
            return
        now = None
        if event.what is not WatchEventType.DELETED:
            try:
                (now,) = link.get_stats([event.path])
            except ConnectionLostError:
                return
        _tell_event(desk, event, now if isinstance(now, Stat) else None)


def _tell_event(desk: Desk, event: _Event, now: Stat | None) -> None:
    if desk.out.json:
        at = datetime.fromtimestamp(event.at, UTC).isoformat(timespec="milliseconds")
        stat = stat_document(now) if now is not None else {}
        desk.out.document({"time": at, "event": event.what.value, "path": event.path, **stat})
        return
    figures = f"  v{now.version}, {format_size(now.data_length)}" if now is not None else ""
    owner = f", session {get_owner_session(now)}" if now is not None and now.ephemeral_owner else ""
    desk.out.line(f"{format_time(event.at)}  {event.what.value:<8} {event.path}{figures}{owner}")


def _again(desk: Desk) -> ZnodeClient:
    pace = desk.pace(DEFAULT_RATE)
    while True:
        try:
            return desk.link()
        except BrowserError as error:
            warn(f"{sanitize(str(error))}; trying again.")
            for _ in range(10):
                pace.raise_if_stopped()
                time.sleep(_TICK)
