"""`zktui znode ls|tree|get|stat|find|grep|du|watch`: the subcommands that only read."""

import heapq
import itertools
import queue
import time
from datetime import UTC, datetime

from msgspec import Struct

from zktui.cli.handlers.output import TextColumn, format_table, warn
from zktui.cli.handlers.znode.context import CommandContext
from zktui.cli.handlers.znode.output import build_stat_document, build_znode_document, format_millis
from zktui.core.interfaces import Znode
from zktui.core.interfaces.znode_browser import BrowserError
from zktui.core.interfaces.znodes import ConnectionLostError, WatchEventType, ZnodeClient, ZnodeError
from zktui.core.zookeeper.types import Stat
from zktui.util.errors import EXIT_FAILED, EXIT_FORBIDDEN, EXIT_OK
from zktui.util.natsort import sort_lexically
from zktui.util.text import format_count, format_size, format_time, sanitize
from zktui.znodes.acl import format_entry
from zktui.znodes.fetch import ZnodeState, fetch_znode, is_readable
from zktui.znodes.formats.detect import MAX_DECOMPRESSED_BYTES
from zktui.znodes.formats.render import UNREADABLE_NOT_WATCHED_MESSAGE, build_stat_rows
from zktui.znodes.paths import get_basename
from zktui.znodes.progress import DEFAULT_RATE, Progress
from zktui.znodes.search import SearchPattern, ZnodeFilter, compute_usage, find_znodes, grep
from zktui.znodes.stat import get_owner_session
from zktui.znodes.transfer.export_format import to_record
from zktui.znodes.walk import walk

_POLL_INTERVAL = 0.2


def run_ls(ctx: CommandContext, path: str, *, long: bool = False) -> int:
    """Print the names of a znode's children. `long` adds fields from their stats."""
    client = ctx.connect()
    out = ctx.out
    if long or out.json:
        progress = ctx.start_progress(DEFAULT_RATE)
        znodes = walk(client, path, progress, depth=1)
        next(znodes)  # the walk begins with the parent
        for child in znodes:
            if out.json:
                out.write_json(build_znode_document(to_record(child), child.path, with_data=False))
            else:
                out.write_line(f"{_format_stat_columns(child)}  {get_basename(child.path)}")
        return _report_denied(ctx, progress)

    _, (names,) = client.read((), (path,))
    if isinstance(names, ZnodeError):
        raise names
    for name in sort_lexically(names):
        out.write_line(name)
    return EXIT_OK


def _format_stat_columns(znode: ZnodeState) -> str:
    stat = znode.stat
    if znode.read_error and not stat.czxid:
        return f"{'?':>10} {'?':>9} {'?':>6}  {znode.read_error:<20}"
    ephemeral_flag = "e" if stat.ephemeral_owner else "-"
    version = f"v{stat.version}"
    changed = format_millis(stat.mtime) or "–"
    return f"{ephemeral_flag}{stat.num_children:>9,} {format_size(stat.data_length):>9} {version:>6}  {changed:<20}"


def run_tree(ctx: CommandContext, path: str, *, depth: int | None = None) -> int:
    base_depth = 0 if path == "/" else path.count("/")
    progress = ctx.start_progress(DEFAULT_RATE)
    for znode in walk(ctx.connect(), path, progress, depth=depth):
        if ctx.out.json:
            ctx.out.write_json(build_znode_document(to_record(znode), znode.path, with_data=False))
            continue

        level = 0 if znode.path == "/" else znode.path.count("/") - base_depth
        name = znode.path if level == 0 else get_basename(znode.path)
        child_count = znode.stat.num_children
        line = "  " * level + name
        if level == depth and child_count:
            line += "  … " + format_count(child_count, "child", "children")
        if znode.read_error:
            line += f"  ({znode.read_error})"
        ctx.out.write_line(line)
    return _report_denied(ctx, progress)


def run_get(ctx: CommandContext, path: str) -> int:
    """Print a znode's data and nothing else."""
    client = ctx.connect()
    if ctx.out.json:
        ctx.out.write_json(build_znode_document(to_record(fetch_znode(client, path)), path, with_data=True))
        return EXIT_OK
    (value,), _ = client.read((path,))
    if isinstance(value, ZnodeError):
        raise value
    if value.data is None and ctx.out.is_terminal:
        warn(f"{sanitize(path)} has no data (null).")
    elif value.data:
        ctx.out.write_data(value.data)
    return EXIT_OK


def run_stat(ctx: CommandContext, path: str) -> int:
    client = ctx.connect()
    znode = fetch_znode(client, path, value=False)
    # The data is fetched only if its length is 0, to distinguish null from empty.
    znode = znode._replace(data=b"") if znode.stat.data_length else fetch_znode(client, path)
    if ctx.out.json:
        ctx.out.write_json(build_znode_document(to_record(znode), path, with_data=False))
        return EXIT_OK
    acl = tuple(map(format_entry, znode.acl or ()))
    rows = build_stat_rows(Znode(path, znode.data, znode.stat, acl), ctx.request.clock.timestamp())
    ctx.out.write_line(path)
    for name, value in rows:
        ctx.out.write_line(f"  {name:<15} {value}")
    return EXIT_OK


def show_acl(ctx: CommandContext, path: str, *, recursive: bool) -> int:
    """Print one entry per line. With `recursive`, each line starts with the path."""
    client = ctx.connect()
    progress = ctx.start_progress(DEFAULT_RATE)
    znodes = walk(client, path, progress, acls=True) if recursive else [fetch_znode(client, path, value=False)]
    for znode in znodes:
        entries = [format_entry(entry) for entry in znode.acl or ()]
        if not ctx.out.json:
            for entry in entries:
                ctx.out.write_line(f"{znode.path}  {entry}" if recursive else entry)
        elif znode.acl is not None:
            ctx.out.write_json({"path": znode.path, "acl": entries, "aclVersion": znode.stat.aversion})
    return _report_denied(ctx, progress)


def run_whoami(ctx: CommandContext) -> int:
    """Print the session's identities in ACL syntax, so that a line can be pasted into an ACL."""
    for scheme, name in ctx.connect().who_am_i():
        if ctx.out.json:
            ctx.out.write_json({"scheme": scheme, "id": name})
        else:
            ctx.out.write_line(f"{scheme}:{name}")
    return EXIT_OK


def run_find(ctx: CommandContext, path: str, query: ZnodeFilter) -> int:
    progress = ctx.start_progress(DEFAULT_RATE)
    znodes = walk(ctx.connect(), path, progress, values=bool(query.value))
    for znode in find_znodes(znodes, query, progress):
        if ctx.out.json:
            ctx.out.write_json(build_znode_document(to_record(znode), znode.path, with_data=False))
        else:
            ctx.out.write_line(znode.path)
    _report_too_large(ctx, progress)
    return _report_denied(ctx, progress)


def run_grep(ctx: CommandContext, path: str, pattern: SearchPattern[bytes], *, names_only: bool = False) -> int:
    """Print the matching lines of values or, with `names_only`, their paths. Like grep(1), return 1 for no match."""
    progress = ctx.start_progress(DEFAULT_RATE)
    any_hit = False
    last_path = ""
    for hit in grep(walk(ctx.connect(), path, progress, values=True), pattern, progress):
        any_hit = True
        if names_only and hit.path == last_path:
            continue
        last_path = hit.path

        line = hit.text.decode("utf-8", "backslashreplace").rstrip("\r")
        if ctx.out.json:
            document: dict[str, object] = {
                "path": hit.path,
                "line": hit.line or None,
                "text": line if hit.line else None,
            }
            if hit.decoded:
                document["decoded"] = hit.decoded
            ctx.out.write_json(document)
        elif names_only:
            ctx.out.write_line(hit.path)
        elif hit.line:
            ctx.out.write_line(f"{hit.path}:{hit.line}:{line}")
        else:
            ctx.out.write_line(f"{hit.path}: binary data matches")

    _report_too_large(ctx, progress)
    return _report_denied(ctx, progress) or (EXIT_OK if any_hit else EXIT_FAILED)


def _report_too_large(ctx: CommandContext, progress: Progress) -> None:
    if progress.too_large_count:
        values = format_count(progress.too_large_count, "value was", "values were")
        ctx.clear_progress()
        warn(f"{values} too large to search in full: decoding stops at {format_size(MAX_DECOMPRESSED_BYTES)}.")


def run_du(ctx: CommandContext, path: str, *, depth: int = 1, top: int = 20) -> int:
    """Print the largest subtrees first, and the total last."""
    progress = ctx.start_progress(DEFAULT_RATE)
    usages = compute_usage(walk(ctx.connect(), path, progress), path, depth)
    if ctx.out.json:
        for subtree in usages:
            totals = {"znodes": subtree.znodes, "size": subtree.size, "ephemerals": subtree.ephemerals}
            ctx.out.write_json({"path": subtree.path, **totals})
        return _report_denied(ctx, progress)

    # The subtrees are counted as they pass, so that only the largest stay in memory.
    counter = itertools.count()
    counted = (subtree for subtree, _ in zip(usages, counter, strict=False))
    total, *largest = heapq.nsmallest(top + 1, counted, key=lambda usage: (-usage.size, -usage.znodes, usage.path))
    rows = (*largest, total)
    listing = format_table(
        rows,
        TextColumn("BYTES", lambda subtree: f"{subtree.size:,}", align_right=True),
        TextColumn("ZNODES", lambda subtree: f"{subtree.znodes:,}", align_right=True),
        TextColumn("EPHEMERAL", lambda subtree: f"{subtree.ephemerals:,}", align_right=True),
        TextColumn("PATH", lambda subtree: subtree.path),
    )

    ctx.clear_progress()
    for line in listing.split("\n"):
        ctx.out.write_line(line)
    if omitted := next(counter) - len(rows):
        warn(f"{format_count(omitted, 'smaller subtree')} not shown. Use --top to see more.")
    return _report_denied(ctx, progress)


def _report_denied(ctx: CommandContext, progress: Progress) -> int:
    """Warn if some znodes were unreadable, which may make the result incomplete. Return the exit code."""
    if not progress.denied_count:
        return EXIT_OK
    denied_text = format_count(progress.denied_count, "znode")
    warn(f"The ACLs of {denied_text} deny reading data and children. {ctx.login_hint}")
    return EXIT_FORBIDDEN


class _WatchEvent(Struct, frozen=True):
    type: WatchEventType
    path: str
    timestamp: float


def run_watch(ctx: CommandContext, path: str) -> int:
    """Print every event at and below the path until Ctrl-C. A lost session is reported and reopened."""
    client = ctx.connect()
    warn(f"Note: {UNREADABLE_NOT_WATCHED_MESSAGE}")
    if not is_readable(client, path):
        warn(f"The ACL of {sanitize(path)} denies reading, so it may produce no events. {ctx.login_hint}")

    now = ctx.request.clock.timestamp
    while True:
        events: queue.SimpleQueue[_WatchEvent] = queue.SimpleQueue()
        client.watch(
            path, lambda event_type, event_path, sink=events: sink.put(_WatchEvent(event_type, event_path, now()))
        )
        if not ctx.out.json:
            warn(f"Watching {sanitize(path)} via {sanitize(client.member_name)}. Press Ctrl-C to stop.")
        _print_events(ctx, client, events)
        member = sanitize(client.member_name)
        warn(f"The session on {member} was lost. Events are missed until it reconnects.")
        client = _reconnect(ctx)


def _print_events(ctx: CommandContext, client: ZnodeClient, events: queue.SimpleQueue[_WatchEvent]) -> None:
    """Print events until the session is lost."""
    progress = ctx.start_progress(DEFAULT_RATE)
    while True:
        progress.raise_if_stopped()
        ctx.out.flush()
        try:
            event = events.get(timeout=_POLL_INTERVAL)
        except queue.Empty:
            continue
        if event.type is WatchEventType.SESSION_LOST:
            return

        stat = None
        if event.type is not WatchEventType.DELETED:
            try:
                (stat,) = client.get_stats([event.path])
            except ConnectionLostError:
                return
        _print_event(ctx, event, stat if isinstance(stat, Stat) else None)


def _print_event(ctx: CommandContext, event: _WatchEvent, stat: Stat | None) -> None:
    if ctx.out.json:
        time_text = datetime.fromtimestamp(event.timestamp, UTC).isoformat(timespec="milliseconds")
        stat_fields = build_stat_document(stat) if stat is not None else {}
        ctx.out.write_json({"time": time_text, "event": event.type.value, "path": event.path, **stat_fields})
        return
    details = f"  v{stat.version}, {format_size(stat.data_length)}" if stat is not None else ""
    owner = f", session {get_owner_session(stat)}" if stat is not None and stat.ephemeral_owner else ""
    ctx.out.write_line(f"{format_time(event.timestamp)}  {event.type.value:<8} {event.path}{details}{owner}")


def _reconnect(ctx: CommandContext) -> ZnodeClient:
    progress = ctx.start_progress(DEFAULT_RATE)
    while True:
        try:
            return ctx.connect()
        except BrowserError as error:
            warn(f"{sanitize(str(error))}. Retrying.")
            for _ in range(10):
                progress.raise_if_stopped()
                time.sleep(_POLL_INTERVAL)
