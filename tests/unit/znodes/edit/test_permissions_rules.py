"""What an ACL is predicted to permit a session with certain ids."""

from types import SimpleNamespace

from tests.tables import for_each, row
from zktui.znodes.acl import OPEN_ACL, READ, WRITE, parse_acl
from zktui.znodes.edit.permissions import PermissionChecker

SHA1, OTHER_SHA1, SHA256 = "a" * 28, "b" * 28, "c" * 44
ADDRESS, UNKNOWN_ADDRESS, ANN = ("ip", "10.0.0.7"), ("ip", ""), ("digest", f"ann:{SHA1}")


def make_checker(ids):
    return PermissionChecker(SimpleNamespace(get_acl_ids=lambda: ids))


@for_each(
    {
        "world entry applies to everyone": ("world:anyone:rw", "yes"),
        "one of two permissions is not enough": ("world:anyone:r", "no"),
        "entries add up": ("world:anyone:r ip:10.0.0.7:w", "yes"),
        "superuser needs no entry": row("sasl:bob:r", ids=[ADDRESS, ("super", "")], expected="yes"),
        "auth entry applies to a login": ("auth::rw", "yes"),
        "address is not a login": row("auth::rw", ids=[ADDRESS], expected="no"),
        "own digest applies": (f"digest:ann:{SHA1}:rw", "yes"),
        "digest of a different password does not apply": (f"digest:ann:{OTHER_SHA1}:cdrwa", "no"),
        "own user's masked digest may apply": ("digest:ann:x:rw", "maybe"),
        "own user's digest of a different algorithm may apply": (f"digest:ann:{SHA256}:rw", "maybe"),
        "masked digest of a different user does not apply": ("digest:bob:x:rw", "no"),
        "own network applies, even with host bits": ("ip:10.0.0.1/24:rw", "yes"),
        "foreign network does not apply": ("ip:10.0.1.0/24:rw", "no"),
        "malformed network does not apply": ("ip:office:rw", "no"),
        "any network may apply to an unknown address": row(
            "ip:10.0.1.0/24:rw", ids=[UNKNOWN_ADDRESS], expected="maybe"
        ),
        "own id in a different scheme does not apply": ("sasl:10.0.0.7:rw", "no"),
        "only an ip entry is a network": row("sasl:10.0.0.0/24:rw", ids=[("sasl", "10.0.0.7")], expected="no"),
    },
    ids=[ADDRESS, ANN],
)
def test_acl_allows_reading_and_writing(case, ids, expected):
    checker, acl = make_checker(ids), parse_acl(case.split())
    assert checker.allows(acl, READ | WRITE) is (expected != "no")
    assert checker.is_sure_to_allow(acl, READ | WRITE) is (expected == "yes")


def test_server_is_not_asked_for_ids_that_cannot_matter():
    checker, private = PermissionChecker(client=None), parse_acl(["sasl:bob:r"])
    assert checker.allows(private, 0) and checker.allows(private + OPEN_ACL, READ)
    assert checker.is_sure_to_allow(private + OPEN_ACL, READ)
    assert checker.allows(parse_acl(["world:anyone:cd", "world:anyone:rwa"]), READ)


@for_each(
    {
        "login is preferred to the address": row(ids=[ADDRESS, ANN], added="auth::wa"),
        "anonymous session is named by its address": row(ids=[("host", "a.example"), ADDRESS], added="ip:10.0.0.7:wa"),
        "unknown address is passed over": row(ids=[UNKNOWN_ADDRESS, ADDRESS], added="ip:10.0.0.7:wa"),
        "world stands in if no id is known": row(ids=[UNKNOWN_ADDRESS], added="world:anyone:wa"),
    }
)
def test_extended_acl_adds_admin_and_the_missing_permission(ids, added):
    extended = make_checker(ids).extend_acl(parse_acl(["world:anyone:r"]), READ | WRITE)
    assert extended == parse_acl(["world:anyone:r", added])
