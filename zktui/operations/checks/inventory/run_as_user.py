"""As whom a server runs. Many images start as root and give the server to a user of its own (gosu, setpriv, su-exec):
what `id` says of a command that is run in its container is then true of that command alone.
"""

from __future__ import annotations

import re

from msgspec import Struct

from zktui.core.zookeeper.processes import Process, filter_server_processes, parse_processes
from zktui.operations.checks.inventory.model import Inside, Known

_ID = re.compile(
    r"uid=(?P<uid>\d+)(?:\((?P<user>[^)]*)\))? gid=(?P<gid>\d+)(?:\((?P<group>[^)]*)\))?(?: groups=(?P<groups>\S+))?"
)
_EACH = re.compile(r"(\d+)(?:\(([^)]*)\))?")
_STATUS = re.compile(r"^(?P<key>Uid|Gid|Groups):[ \t]*(?P<values>[\d \t]*)$", re.MULTILINE)


class Whom(Struct, frozen=True):
    uid: str
    """As a number; empty where only the name is known."""
    user: str
    gid: str
    group: str
    groups: frozenset[str] = frozenset()
    """All of its groups, by number and by name."""

    @property
    def root(self) -> bool:
        return self.uid == "0" or self.user == "root"

    def __str__(self) -> str:
        user, group = _shown(self.uid, self.user), _shown(self.gid, self.group)
        return f"user {user}" + (f", group {group}" if group else "")


def _shown(number: str, name: str) -> str:
    return f"{number} ({name})" if number and name else number or name


def server_in(inside: Inside) -> Process | None:
    return next(iter(filter_server_processes(parse_processes(inside.output("processes").value or ""))), None)


def commands_user(inside: Inside) -> Known[Whom]:
    """As whom a command runs that is started in the container."""
    told = inside.output("id")
    found = _ID.search(told.value or "")
    if found is None:
        return Known(None, told.why or "id was not understood")
    groups = {part for pair in _EACH.findall(found["groups"] or "") for part in pair if part}
    mine = frozenset(part for part in (*groups, found["gid"], found["group"]) if part)
    return Known(Whom(found["uid"], found["user"] or "", found["gid"], found["group"] or "", mine), "")


def servers_user(inside: Inside) -> Known[Whom]:
    """By the kernel's word on its process (/proc/PID/status) where that was read, else by `ps` and `id`."""
    command, server = commands_user(inside), server_in(inside)
    if server is None or (command.value is not None and _same(server.user, command.value)):
        return command
    # `stat` has UNKNOWN for a user without a name.
    named = "" if server.user.isdecimal() or server.user.endswith("+") or server.user == "UNKNOWN" else server.user
    told = {m["key"]: m["values"].split() for m in _STATUS.finditer(inside.output("server").value or "")}
    uids, gids = told.get("Uid", ()), told.get("Gid", ())
    if len(uids) < 2 or len(gids) < 2:
        number = server.user if server.user.isdecimal() else "0" if named == "root" else ""
        return Known(Whom(number, named or server.user * (not number), "", ""), "")
    return Known(Whom(uids[1], named, gids[1], "", frozenset((gids[1], *told.get("Groups", ())))), "")


def _same(shown: str, who: Whom) -> bool:
    """`ps` shortens a name of more than eight letters: `zookeep+`."""
    cut = shown.endswith("+") and len(shown) > 1 and who.user.startswith(shown[:-1])
    return cut or shown in (who.uid, who.user)
