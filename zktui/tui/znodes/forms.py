"""What the browser asks in several lines: how to connect, a new znode, an ACL."""

from __future__ import annotations

import os
from collections.abc import Sequence

from zktui.core.interfaces.znodes import PASSWORD_ENV_VAR, AclEntry, ClientCredentials, CreateMode, Login, TlsFiles
from zktui.tui.widgets.form import Entry, Form, Given
from zktui.znodes.acl import OPEN_ACL, InvalidAclError, format_entry, parse_acl
from zktui.znodes.connection import SessionRoute
from zktui.znodes.edit.operations import CreateZnode
from zktui.znodes.paths import find_path_error

MODES = {mode.name.lower().replace("_", " "): mode for mode in CreateMode}


def route_form(route: SessionRoute, members: Sequence[str]) -> Form[SessionRoute]:
    login, tls, port = route.credentials.login, route.credentials.tls or TlsFiles(), route.credentials.port
    entries = (
        Entry("member", "member", f"any of {', '.join(members)}", route.member),
        Entry("user", "user", "none; digest:USER or sasl:USER", f"{login.scheme}:{login.user}" if login else ""),
        Entry("password", "password", f"${PASSWORD_ENV_VAR}", login.password if login else "", secret=True),
        Entry("address", "address", "port-forward; or HOST:PORT,…/chroot", route.address),
        Entry("port", "port", "the ensemble's client port", str(port or "")),
        Entry("tls", "TLS", "no; yes, or the CA's file", (tls.ca or "yes") if route.credentials.tls else ""),
        Entry("cert", "certificate", "none; a PEM file", tls.cert),
        Entry("key", "its key", "in the same file", tls.key),
        Entry("phrase", "key password", "none", tls.password, secret=True),
    )
    return Form("Connect", entries, "connect", _route)


def _route(given: Given) -> SessionRoute | str:
    login, tls, port = None, None, given["port"]
    if given["user"]:
        scheme, _, user = given["user"].partition(":")
        if scheme not in ("digest", "sasl") or not user or ":" in user:
            return "the user is digest:USER or sasl:USER"
        login = Login(scheme, user, given["password"] or os.environ.get(PASSWORD_ENV_VAR, ""))
    if port and not (port.isdecimal() and len(port) < 6 and 0 < int(port) < 65536):
        return "the port is a number from 1 to 65535"
    if given["tls"] not in ("", "no") or given["cert"]:
        ca = "" if given["tls"] in ("yes", "no") else given["tls"]
        ca, cert, key = map(os.path.expanduser, (ca, given["cert"], given["key"]))
        tls = TlsFiles(ca, cert, key, given["phrase"])
    return SessionRoute(given["member"], given["address"], ClientCredentials(login, tls, int(port) if port else None))


def create_form(parent: str) -> Form[CreateZnode]:
    entries = (
        Entry("path", "path", "/path/of/the/new/znode", parent.rstrip("/") + "/"),
        Entry("value", "value", "none (null); E edits it later", exact=True),
        Entry("mode", "mode", "persistent; ephemeral, sequential, container, ttl"),
        Entry("ttl", "TTL", "seconds, for the mode ttl"),
        Entry("acl", "ACL", format_entry(OPEN_ACL[0])),
    )
    return Form("Create a znode", entries, "create it", _created)


def _created(given: Given) -> CreateZnode | str:
    mode, acl, ttl = MODES.get(given["mode"] or "persistent"), _acl(given["acl"]), given["ttl"]
    if why := find_path_error(given["path"], sequential=mode is not None and mode.is_sequential):
        return why
    if mode is None:
        return f"the mode is one of: {', '.join(MODES)}"
    timed = mode.has_ttl
    if timed != bool(ttl) or (timed and not (ttl.isdecimal() and len(ttl) < 10 and int(ttl))):
        return "the modes ttl and ttl sequential need a TTL in seconds, and no other takes one"
    if isinstance(acl, str):
        return acl
    return CreateZnode(given["path"], given["value"].encode() or None, acl or OPEN_ACL, mode, int(ttl or 0) * 1000)


def acl_form(path: str, now: Sequence[AclEntry]) -> Form[tuple[tuple[AclEntry, ...], bool]]:
    """Ends with the entries, and whether they are for the whole subtree."""

    def read(given: Given) -> tuple[tuple[AclEntry, ...], bool] | str:
        acl = _acl(given["acl"]) or "an ACL needs at least one entry"
        if given["below"] not in ("", "no", "yes"):
            return "recursive is yes or no"
        return acl if isinstance(acl, str) else (acl, given["below"] == "yes")

    entries = (
        Entry("acl", "ACL", "SCHEME:ID:PERMS; …", "; ".join(map(format_entry, now))),
        Entry("below", "recursive", "no; or yes"),
    )
    return Form(f"ACL of {path}", entries, "review it", read)


def _acl(text: str) -> tuple[AclEntry, ...] | str:
    """Semicolons part the entries: the ids of x509 have commas and blanks."""
    try:
        return parse_acl(filter(None, map(str.strip, text.split(";"))))
    except InvalidAclError as error:
        return str(error)
