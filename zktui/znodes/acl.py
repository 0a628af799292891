"""Parses, formats and compares ACLs. Entries use the zkCli.sh format, `scheme:id:perms`."""

from collections.abc import Iterable

from zktui.core.interfaces.znodes import AclEntry, ClientCredentials

READ = 1
WRITE = 2
CREATE = 4
DELETE = 8
ADMIN = 16
ALL_PERMS = 31
WORLD_ID = ("world", "anyone")
OPEN_ACL = (AclEntry(ALL_PERMS, *WORLD_ID),)
_PERM_LETTERS = {"c": CREATE, "d": DELETE, "r": READ, "w": WRITE, "a": ADMIN}
_MASKED_HASH = "x"


class InvalidAclError(ValueError):
    """The text is not an ACL entry."""


def format_entry(entry: AclEntry) -> str:
    letters = "".join(letter for letter, bit in _PERM_LETTERS.items() if entry.perms & bit)
    return f"{entry.scheme}:{entry.id}:{letters}"


def format_acl(acl: Iterable[AclEntry]) -> str:
    return ", ".join(map(format_entry, acl))


def parse_entry(text: str) -> AclEntry:
    """Parse one entry. The id may contain colons, and the permissions may be empty. Raises `InvalidAclError`."""
    scheme, first_colon, rest = text.partition(":")
    name, last_colon, letters = rest.rpartition(":")
    has_all_parts = scheme and first_colon and last_colon
    unknown_letters = set(letters) - set(_PERM_LETTERS)
    if not has_all_parts or unknown_letters:
        raise InvalidAclError(
            f"{text[:80]!r} is not a valid ACL entry. Use SCHEME:ID:PERMS, such as world:anyone:cdrwa."
        )
    return AclEntry(sum(_PERM_LETTERS[letter] for letter in set(letters)), scheme, name)


def parse_acl(texts: Iterable[str]) -> tuple[AclEntry, ...]:
    return tuple(map(parse_entry, texts))


def is_masked(acl: Iterable[AclEntry] | None) -> bool:
    """Return whether the server replaced a password hash with `x`, as it does without the admin permission.

    No password matches such an entry, so writing it back would lock its owner out.
    """
    return any(entry.scheme == "digest" and entry.id.partition(":")[2] == _MASKED_HASH for entry in acl or ())


def is_same_acl(first: Iterable[AclEntry], second: Iterable[AclEntry]) -> bool:
    return set(first) == set(second)


def is_known_to_differ(first: tuple[AclEntry, ...], second: tuple[AclEntry, ...]) -> bool:
    """Return whether the ACLs differ. If one is masked, password hashes are left out of the comparison."""
    if first == second:
        return False
    if is_masked(first) or is_masked(second):
        return not is_same_acl(map(_mask_entry, first), map(_mask_entry, second))
    return not is_same_acl(first, second)


def is_world_readable(acl: Iterable[AclEntry]) -> bool:
    return any(entry.perms & READ and (entry.scheme, entry.id) == WORLD_ID for entry in acl)


def keeps_readers(old: tuple[AclEntry, ...], new: tuple[AclEntry, ...]) -> bool:
    """Return whether every client that may read under `old` may also read under `new`."""
    old_readers = {(entry.scheme, entry.id) for entry in old if entry.perms & READ}
    new_readers = {(entry.scheme, entry.id) for entry in new if entry.perms & READ}
    return WORLD_ID in new_readers or old_readers <= new_readers


def format_login_hint(credentials: ClientCredentials, how_to_log_in: str, how_to_change: str = "") -> str:
    """Return the advice after an ACL has denied access: `how_to_log_in` only if the session is anonymous."""
    login = credentials.login
    tls = credentials.tls
    identities = [f"as {login.scheme}:{login.user}"] if login else []
    if tls is not None and tls.cert:
        identities.append("with a TLS client certificate")
    if not identities:
        return how_to_log_in

    # ZooKeeper accepts any digest password. A wrong one only yields an id that no ACL names.
    action = "Check the password, or use" if login and login.scheme == "digest" else "Use"
    state = f"You are logged in {' and '.join(identities)}."
    return f"{state} {action} an identity that the ACL allows. {how_to_change}".rstrip()


def _mask_entry(entry: AclEntry) -> AclEntry:
    if entry.scheme != "digest":
        return entry
    user = entry.id.partition(":")[0]
    return entry._replace(id=f"{user}:{_MASKED_HASH}")
