"""Predicts what an ACL permits the current session to do, following the server's `checkACL`."""

import ipaddress
from functools import cached_property, lru_cache

from zktui.core.interfaces.znodes import AclEntry, ZnodeClient
from zktui.znodes.acl import ADMIN, ALL_PERMS, WORLD_ID, is_masked

_LOGIN_SCHEMES = ("digest", "sasl", "x509")
_SHA1_BASE64_LENGTH = 28


class PermissionChecker:
    """Evaluates ACLs for one session. Its ids are requested only if an ACL's `world` entries are not decisive."""

    def __init__(self, client: ZnodeClient) -> None:
        self._client = client
        self._get_granted = lru_cache(1024)(self._compute_granted)

    def allows(self, acl: tuple[AclEntry, ...], permissions: int) -> bool:
        """Return whether the ACL grants all of these permissions. An entry that may apply is assumed to."""
        if not permissions or any(entry.perms == ALL_PERMS and (entry.scheme, entry.id) == WORLD_ID for entry in acl):
            return True
        missing = permissions & ~self._get_granted(acl)
        return not missing

    def is_sure_to_allow(self, acl: tuple[AclEntry, ...], permissions: int) -> bool:
        """Like `allows`, but an entry that cannot be compared with the session's ids grants nothing."""
        public = tuple(entry for entry in acl if (entry.scheme, entry.id) == WORLD_ID)
        if any(entry.perms & permissions == permissions for entry in public):
            return True
        certain = tuple(entry for entry in acl if entry in public or self._matches(entry))
        return self.allows(certain, permissions)

    def extend_acl(self, acl: tuple[AclEntry, ...], permissions: int) -> tuple[AclEntry, ...]:
        """Return an ACL that grants the permissions: `acl` itself, or `acl` with one more entry.

        The entry includes the admin permission, so that it can be removed again. It names the login if there is one, or
        else the client's IPv4 address, and `world` only if the server reports none.
        """
        if self.allows(acl, permissions):
            return acl
        scheme, name = self._choose_grantee()
        missing = (permissions | ADMIN) & ~self._get_granted(acl)
        return (*acl, AclEntry(missing, scheme, name))

    def _choose_grantee(self) -> tuple[str, str]:
        """Return the scheme and the id that name this session as narrowly as possible."""
        if self._is_logged_in:
            return "auth", ""
        for scheme, name in self._ids:
            if scheme == "ip" and "." in name:
                return "ip", name
        return WORLD_ID

    @cached_property
    def _ids(self) -> list[tuple[str, str]]:
        return self._client.get_acl_ids()

    @property
    def _is_logged_in(self) -> bool:
        return any(scheme in _LOGIN_SCHEMES for scheme, _ in self._ids)

    def _compute_granted(self, acl: tuple[AclEntry, ...]) -> int:
        granted = 0
        for entry in acl:
            if (entry.scheme, entry.id) == WORLD_ID or self._matches(entry) is not False:
                granted |= entry.perms
        if granted != ALL_PERMS and any(scheme == "super" for scheme, _ in self._ids):
            return ALL_PERMS
        return granted

    def _matches(self, entry: AclEntry) -> bool | None:
        """Return whether the entry applies to the session, or None if that is unknown."""
        if entry.scheme == "auth":
            return self._is_logged_in
        verdicts = {_id_matches(entry, name) for scheme, name in self._ids if scheme == entry.scheme}
        if True in verdicts:
            return True
        return None if None in verdicts else False


def _id_matches(entry: AclEntry, own_id: str) -> bool | None:
    """Return whether the entry applies to this id, or None if they cannot be compared."""
    if not own_id:
        return None
    if own_id == entry.id:
        return True
    if entry.scheme == "digest":
        user, _, digest = entry.id.partition(":")
        cannot_compare = is_masked([entry]) or len(digest) > _SHA1_BASE64_LENGTH
        is_same_user = user == own_id.partition(":")[0]
        return None if cannot_compare and is_same_user else False
    if entry.scheme == "ip":
        try:
            return ipaddress.ip_address(own_id) in ipaddress.ip_network(entry.id, strict=False)
        except ValueError:
            return False
    return False
