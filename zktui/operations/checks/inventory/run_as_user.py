"""Determine the user as which a server runs.

Many images start as root and switch to another user for the server (gosu, setpriv, su-exec). The output of `id` in the
container then describes only that command, not the server.
"""

from __future__ import annotations

import re

from msgspec import Struct

from zktui.core.zookeeper.processes import Process, filter_server_processes, parse_processes
from zktui.operations.checks.inventory.model import ContainerInspection, Lookup

_ID_PATTERN = re.compile(
    r"uid=(?P<uid>\d+)(?:\((?P<user>[^)]*)\))? gid=(?P<gid>\d+)(?:\((?P<group>[^)]*)\))?(?: groups=(?P<groups>\S+))?"
)
_GROUP_PATTERN = re.compile(r"(\d+)(?:\(([^)]*)\))?")
_PROC_STATUS_PATTERN = re.compile(r"^(?P<key>Uid|Gid|Groups):[ \t]*(?P<values>[\d \t]*)$", re.MULTILINE)


class RunAsUser(Struct, frozen=True):
    uid: str
    """The numeric id, or "" if only the name is known."""
    user: str
    gid: str
    group: str
    groups: frozenset[str] = frozenset()
    """All of the user's groups, by number and by name."""

    @property
    def is_root(self) -> bool:
        return self.uid == "0" or self.user == "root"

    def __str__(self) -> str:
        user, group = _format_id(self.uid, self.user), _format_id(self.gid, self.group)
        return f"user {user}" + (f", group {group}" if group else "")


def _format_id(number: str, name: str) -> str:
    return f"{number} ({name})" if number and name else number or name


def find_server_process(inspection: ContainerInspection) -> Process | None:
    return next(iter(filter_server_processes(parse_processes(inspection.get_output("processes").value or ""))), None)


def find_exec_user(inspection: ContainerInspection) -> Lookup[RunAsUser]:
    """Return the user as which an exec command runs in the container."""
    output = inspection.get_output("id")
    match = _ID_PATTERN.search(output.value or "")
    if match is None:
        return Lookup(None, output.reason or "cannot parse the output of id")
    groups = {part for pair in _GROUP_PATTERN.findall(match["groups"] or "") for part in pair if part}
    all_groups = frozenset(part for part in (*groups, match["gid"], match["group"]) if part)
    return Lookup(RunAsUser(match["uid"], match["user"] or "", match["gid"], match["group"] or "", all_groups), "")


def find_server_user(inspection: ContainerInspection) -> Lookup[RunAsUser]:
    """Return the server's user from /proc/PID/status if that was read, or else from `ps` and `id`."""
    exec_user, server = find_exec_user(inspection), find_server_process(inspection)
    if server is None or (exec_user.value is not None and _is_same_user(server.user, exec_user.value)):
        return exec_user
    # `stat` prints UNKNOWN for a user without a name.
    name = "" if server.user.isdecimal() or server.user.endswith("+") or server.user == "UNKNOWN" else server.user
    proc_status = inspection.get_output("server").value or ""
    status = {m["key"]: m["values"].split() for m in _PROC_STATUS_PATTERN.finditer(proc_status)}
    uids, gids = status.get("Uid", ()), status.get("Gid", ())
    if len(uids) < 2 or len(gids) < 2:
        uid = server.user if server.user.isdecimal() else "0" if name == "root" else ""
        return Lookup(RunAsUser(uid, name or server.user * (not uid), "", ""), "")
    return Lookup(RunAsUser(uids[1], name, gids[1], "", frozenset((gids[1], *status.get("Groups", ())))), "")


def _is_same_user(ps_user: str, run_as: RunAsUser) -> bool:
    """Return whether the user in `ps` is `run_as`. `ps` truncates names of more than eight characters: `zookeep+`."""
    matches_truncated = ps_user.endswith("+") and len(ps_user) > 1 and run_as.user.startswith(ps_user[:-1])
    return matches_truncated or ps_user in (run_as.uid, run_as.user)
