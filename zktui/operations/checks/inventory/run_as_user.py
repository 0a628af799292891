"""Determine the user as which a server runs.

Many images start as root and switch to another user for the server (gosu, setpriv, su-exec). The output of `id` in the
container then describes only that command, not the server.
"""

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
        user = _format_id(self.uid, self.user)
        group = _format_id(self.gid, self.group)
        return f"user {user}, group {group}" if group else f"user {user}"


def _format_id(number: str, name: str) -> str:
    return f"{number} ({name})" if number and name else number or name


def find_server_process(inspection: ContainerInspection) -> Process | None:
    processes = parse_processes(inspection.get_output("processes").value or "")
    return next(iter(filter_server_processes(processes)), None)


def find_exec_user(inspection: ContainerInspection) -> Lookup[RunAsUser]:
    """Return the user as which an exec command runs in the container."""
    output = inspection.get_output("id")
    match = _ID_PATTERN.search(output.value or "")
    if match is None:
        return Lookup(None, output.reason or "cannot parse the output of id")

    groups = {match["gid"], match["group"]}
    for number, name in _GROUP_PATTERN.findall(match["groups"] or ""):
        groups |= {number, name}
    user = RunAsUser(
        uid=match["uid"],
        user=match["user"] or "",
        gid=match["gid"],
        group=match["group"] or "",
        groups=frozenset(group for group in groups if group),
    )
    return Lookup(user, reason="")


def find_server_user(inspection: ContainerInspection) -> Lookup[RunAsUser]:
    """Return the server's user from /proc/PID/status if that was read, or else from `ps` and `id`."""
    exec_user = find_exec_user(inspection)
    server = find_server_process(inspection)
    if server is None or (exec_user.value is not None and _is_same_user(server.user, exec_user.value)):
        return exec_user

    proc_status = inspection.get_output("server").value or ""
    user = _parse_proc_user(proc_status, server.user) or _parse_ps_user(server.user)
    return Lookup(user, reason="")


def _parse_proc_user(proc_status: str, ps_user: str) -> RunAsUser | None:
    """Return the effective user in /proc/PID/status, with its name from `ps`, or None if the ids are missing."""
    status = {match["key"]: match["values"].split() for match in _PROC_STATUS_PATTERN.finditer(proc_status)}
    uids = status.get("Uid", ())
    gids = status.get("Gid", ())
    if len(uids) < 2 or len(gids) < 2:
        return None

    # `stat` prints UNKNOWN for a user without a name.
    lacks_full_name = ps_user.isdecimal() or ps_user.endswith("+") or ps_user == "UNKNOWN"
    return RunAsUser(
        uid=uids[1],
        user="" if lacks_full_name else ps_user,
        gid=gids[1],
        group="",
        groups=frozenset((gids[1], *status.get("Groups", ()))),
    )


def _parse_ps_user(ps_user: str) -> RunAsUser:
    if ps_user.isdecimal():
        return RunAsUser(uid=ps_user, user="", gid="", group="")
    return RunAsUser(uid="0" if ps_user == "root" else "", user=ps_user, gid="", group="")


def _is_same_user(ps_user: str, run_as: RunAsUser) -> bool:
    """Return whether the user in `ps` is `run_as`. `ps` truncates names of more than eight characters: `zookeep+`."""
    matches_truncated = ps_user.endswith("+") and len(ps_user) > 1 and run_as.user.startswith(ps_user[:-1])
    return matches_truncated or ps_user in (run_as.uid, run_as.user)
