"""`zktui znode set|create|rm|acl|cp|mv|undo`: what changes znodes, each after saving what it replaces."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping

from zktui.core.frozen import frozen
from zktui.core.ports.znodes import Acl, Create, Delete, Done, Link, Mode, Why, Write, ZnodeError
from zktui.core.text import clock, count, printable
from zktui.core.zookeeper import Stat
from zktui.errors import EXIT_BLOCKED, EXIT_DONE, Blocked, UsageError
from zktui.headless.output import table, warn
from zktui.headless.znode import Desk, code_of
from zktui.znodes.acls import OPEN, told
from zktui.znodes.change import RATE, Account, Editor, current, missing_parents, other_acls
from zktui.znodes.guard import held, whose
from zktui.znodes.importing import Verdict
from zktui.znodes.pace import RATE as READING
from zktui.znodes.pace import Pace
from zktui.znodes.removal import Removal, plan
from zktui.znodes.saved import UNDO, saved
from zktui.znodes.text import size
from zktui.znodes.transfer import transfer
from zktui.znodes.undo import undo


@frozen
class Sure:
    """What a person has said ahead."""

    yes: bool = False
    """Skips the question, and no guard."""
    named: tuple[str, ...] = ()
    """Protected znodes that may go."""
    plan: bool = False
    """Only show what would be done."""


def write(desk: Desk, path: str, data: bytes | None, *, version: int | None, sure: Sure) -> int:
    """Over the `version` given, or over the one that is there now: that one is read, and saved, first."""
    link = desk.link()
    guard([path], sure)
    was = current(link, path)
    assert was.stat is not None, "it was just read"
    if version is not None and version != was.stat.version:
        raise Blocked(f"{path} has version {was.stat.version}, not {version}.", "Nothing was changed; read it again.")
    if was.data == data:
        return say(desk, Account(), f"{path} has this value already (version {was.stat.version})")
    if sure.plan:
        _show_write_plan(desk, path, was.stat, len(data or b""), sure)
        return EXIT_DONE
    change = Write(path, data, was.stat.version)
    account = edit(desk, link, f"set {path}", lambda editor: editor.apply([change]))
    stat = _last(account).stat if account.done else None
    new = f"version {stat.version}, {size(stat.data_length)}" if stat is not None else "written"
    return say(desk, account, f"{path}: {new}; it had version {was.stat.version}, {size(was.stat.data_length)}")


def _show_write_plan(desk: Desk, path: str, stat: Stat, new_size: int, sure: Sure) -> None:
    """Print what `set` would replace, and whether the znode is protected."""
    protected = held([path])
    if desk.out.json:
        sizes = {"size": stat.data_length, "newSize": new_size}
        desk.out.document({"path": path, "version": stat.version, **sizes, "protected": protected})
        return
    desk.out.line(f"{path}: {size(new_size)} would replace version {stat.version}, {size(stat.data_length)}")
    _show_protected(desk, protected, sure)


def create(
    desk: Desk, path: str, data: bytes | None, *, mode: Mode, ttl: int, acl: tuple[Acl, ...], parents: bool
) -> int:
    """An ephemeral znode is held until Ctrl-C: it lives as long as the session."""
    link = desk.link()
    above = [Create(each, None, acl or OPEN) for each in missing_parents(link, path)] if parents else []
    new = Create(path, data, acl or OPEN, mode, ttl)
    account = edit(desk, link, f"create {path}", lambda editor: editor.apply([*above, new]))
    code = say(desk, account, f"{_last(account).path} created" if account.done else "")
    if code == EXIT_DONE and mode in (Mode.EPHEMERAL, Mode.EPHEMERAL_SEQUENTIAL):
        desk.out.flush()
        warn("It is there until this command ends: Ctrl-C.")
        pace = Pace(stop=desk.stop)
        while link.alive:
            desk.stop.wait(0.2)
            pace.check()
        raise Blocked(f"The session through {link.through} was lost, and the znode goes with it.")
    return code


def remove(desk: Desk, path: str, *, recursive: bool, version: int | None, sure: Sure) -> int:
    link = desk.link()
    if not recursive:
        guard([path], sure)
        was = current(link, path)
        assert was.stat is not None, "it was just read"
        if version is not None and version != was.stat.version:
            raise Blocked(f"{path} has version {was.stat.version}, not {version}.", "Nothing was changed.")
        if was.stat.children:
            raise Blocked(
                f"{path} has {count(was.stat.children, 'child', 'children')}.", "Nothing was changed; see -r."
            )
        if sure.plan:
            removal = Removal(path)
            removal.add(path, was.stat, unread=False)
            show(desk, link, removal, sure)
            return EXIT_DONE
        seen = Delete(path, was.stat.version)
        return say(desk, edit(desk, link, f"rm {path}", lambda editor: editor.apply([seen])), f"{path} deleted")
    found = plan(link, path, desk.pace(READING))
    desk.quiet()
    show(desk, link, found, sure)
    guard(found.protected, sure)
    if sure.plan:
        return EXIT_DONE
    changes = found.changes()
    if not desk.ask(f"Type {printable(path)} to delete this:", sure.yes, path):
        return say(desk, Account(), "Nothing was deleted")
    account = edit(desk, link, f"rm -r {path}", lambda editor: editor.apply(changes))
    return say(desk, account, f"{count(account.made, 'znode')} deleted", len(found.paths))


def show(desk: Desk, link: Link, found: Removal, sure: Sure) -> None:
    """What would be deleted. Raises ZnodeError where nobody can tell what that is."""
    _tell(desk, link, found, sure)
    if found.denied:
        raise ZnodeError(found.denied, Why.DENIED, "nothing was deleted")


def _tell(desk: Desk, link: Link, found: Removal, sure: Sure) -> None:
    owners: Mapping[str, str] = link.clients() if found.sessions else {}
    if desk.out.json:
        sessions: dict[str, object] = {
            owner: {"ephemerals": number, "client": owners.get(owner)} for owner, number in found.sessions.items()
        }
        what: dict[str, object] = {"path": found.top, "znodes": len(found.paths), "size": found.size}
        desk.out.document(
            {**what, "sessions": sessions, "protected": {**found.protected}, "unread": found.denied or None}
        )
        return
    desk.out.line(f"{found.top}: {count(len(found.paths), 'znode')}, {size(found.size)} of data")
    for owner, number in found.sessions.most_common(10):
        who = f" of client {owners[owner]}" if owner in owners else ""
        one = f"{'' if number == 1 else 'such as '}{found.examples[owner]}"
        desk.out.line(f"  {count(number, 'live ephemeral znode')}, {one}: session {owner}{who}")
    if len(found.sessions) > 10:
        desk.out.line(f"  … and of {len(found.sessions) - 10} sessions more")
    _show_protected(desk, found.protected, sure)


def _show_protected(desk: Desk, protected: Mapping[str, str], sure: Sure) -> None:
    for path, reason in list(protected.items())[:10]:
        desk.out.line(f"  {'named' if path in sure.named else 'protected'}: {path}, {reason}")


def guard(paths: Iterable[str], sure: Sure) -> None:
    """`--plan` shows them alone."""
    if sure.plan or not (left := held(paths, sure.named)):
        return
    flags = " ".join(f"--unprotect {path}" for path in list(left)[:5])
    first, why = next(iter(left.items()))
    more = f" and {len(left) - 1} more" if left and len(left) > 1 else ""
    raise Blocked(f"{first} is protected: it is {why}{more}.", f"Nothing was changed. If it is to go: {flags}")


def show_acl(desk: Desk, path: str) -> int:
    (found,) = desk.link().acls([path])
    if isinstance(found, ZnodeError):
        raise found
    entries = [told(entry) for entry in found.entries]
    if desk.out.json:
        desk.out.document({"path": path, "acl": entries, "aclVersion": found.stat.aversion})
        return EXIT_DONE
    for entry in entries:
        desk.out.line(entry)
    return EXIT_DONE


def set_acl(desk: Desk, path: str, acl: tuple[Acl, ...], *, recursive: bool, sure: Sure) -> int:
    link = desk.link()
    wanted = list(other_acls(link, path, acl, desk.pace(READING), recursive=recursive))
    guard((where for where, _, _ in wanted), sure)
    entries = ", ".join(map(told, acl))
    if sure.plan:
        desk.out.line(f"{count(len(wanted), 'znode')} would get {entries}")
        return EXIT_DONE
    if recursive and not desk.ask(f"Type {printable(path)} to give {len(wanted)} znodes {entries}:", sure.yes, path):
        return say(desk, Account(), "Nothing was changed")
    account = edit(desk, link, f"acl {path} {entries}", lambda editor: editor.set_acls(wanted))
    return say(desk, account, f"{count(account.made, 'znode')} changed", len(wanted))


def copy(desk: Desk, source: str, target: str, *, move: bool, overwrite: bool, sure: Sure) -> int:
    link = desk.link()
    if move:
        guard([source] if whose(source) else [], sure)
    (there,) = link.stats([target])
    if isinstance(there, Stat) and not overwrite:
        raise Blocked(f"{target} exists already.", "Nothing was changed. --overwrite puts it over what is there.")
    found = transfer(link, source, target, desk.pace(READING), move=move)
    desk.quiet()
    new, conflicts = found.verdicts[Verdict.CREATE], found.verdicts[Verdict.CONFLICT]
    if move and found.removal is not None:
        guard(found.removal.protected, sure)
    guard(found.over, sure)
    verb = "moved" if move else "copied"
    if sure.plan:
        desk.out.line(
            f"{count(new, 'znode')} of {size(found.size)} would be {verb}, {conflicts} are there with other data"
        )
        return EXIT_DONE
    if left := found.verdicts[Verdict.LEFT_OUT]:
        warn(f"{count(left, 'znode')} left out: ephemeral, or not readable.")
    what = f"{'mv' if move else 'cp'} {source} {target}"
    account = edit(desk, link, what, lambda editor: editor.apply(found.changes(link, overwrite=overwrite)))
    return say(desk, account, f"{count(new, 'znode')} {verb} to {target}")


def undo_last(desk: Desk, chosen: str, sure: Sure) -> int:
    """The change of that id, or the last one that was not undone, on this ensemble."""
    link = desk.link()
    known = saved(desk.request.state)
    last = (each for each in known if each.place == link.place and not each.undone and not each.is_undo)
    fitting = [each for each in known if each.id == chosen] if chosen else [*last]
    if not fitting:
        raise UsageError(
            f"There is no saved change {chosen}".rstrip() + f" on {link.place}.",
            f"See {desk.command('undo', '--list')}",
        )
    change = fitting[0]
    if change.place != link.place:
        raise Blocked(f"{change.id} was made on {change.place}, and this is {link.place}.", "Nothing was changed.")
    if sure.plan or not desk.ask(f"Undo {printable(change.what)}, of {clock(change.at)}? Type yes:", sure.yes, "yes"):
        return say(desk, Account(), f"{change.id}: {change.what}" if sure.plan else "Nothing was changed")
    left: list[tuple[str, str]] = []
    account = edit(desk, link, f"{UNDO}{change.what}", lambda editor: left.extend(undo(editor, link, change).left))
    for path, why in left[:20]:
        warn(f"{printable(path)} stays as it is: {printable(why)}.")
    if left[20:]:
        warn(f"So do {len(left) - 20} more.")
    if account.error is None and not left:
        change.mark_undone()
    return say(desk, account, f"{count(account.made, 'change')} put back") or (EXIT_BLOCKED if left else EXIT_DONE)


def list_saved(desk: Desk) -> int:
    """Needs no ensemble."""
    rows = [[each.id, each.place, "undone" if each.undone else "", each.what] for each in saved(desk.request.state)]
    for line in table(("ID", "ENSEMBLE", "", "CHANGE"), rows).split("\n") if rows else ():
        desk.out.line(line)
    return EXIT_DONE


def edit(desk: Desk, link: Link, what: str, work: Callable[[Editor], object]) -> Account:
    editor = Editor(
        link, desk.request.state, what, desk.pace(RATE, "changed"), read_only=desk.request.read_only, reopen=desk.link
    )
    try:
        work(editor)
    finally:
        editor.close()
    desk.quiet()
    return editor.account


def _last(account: Account) -> Done:
    return account.done[-1]


def say(desk: Desk, account: Account, well: str, wanted: int = 0) -> int:
    """What was done, exactly, also where that is not all of it."""
    desk.quiet()
    back = account.saved is not None and (account.made or account.unknown)
    kept = f" To undo it: {desk.command('undo', account.saved.stem)}" if account.saved is not None and back else ""
    if account.error is None:
        if desk.out.json:
            desk.out.document(_account(account))
        else:
            desk.out.line(f"{well}.{kept}")
        return EXIT_DONE
    if desk.out.json:
        desk.out.document(_account(account))
    warn(f"{printable(str(account.error) or 'Interrupted')}.")
    of = f" of {wanted:,}" if wanted else ""
    made = f"{account.made:,}{of} changes were made" if account.made else "Nothing was changed"
    unknown = f", and of {account.unknown:,} nobody knows (all of them or none)" if account.unknown else ""
    warn(f"{made}{unknown}.{kept}")
    return code_of(account.error)


def _account(account: Account) -> dict[str, object]:
    error = str(account.error) or "interrupted" if account.error is not None else None
    found: dict[str, object] = {"made": account.made, "unknown": account.unknown, "error": error}
    done = account.done[-1] if account.done else None
    version = done.stat.version if done is not None and done.stat is not None else None
    kept = account.saved.stem if account.saved is not None else None
    return {**found, "path": account.last or None, "version": version, "saved": kept}
