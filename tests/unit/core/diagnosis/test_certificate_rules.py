"""When the certificate of the TLS client port is a problem, and how often it is read."""

from tests.tables import for_each, row
from tests.ui.fakes import FOLLOWER, LEADER, TIMESTAMP
from tests.unit.core.diagnosis.access_world import PORTS, AccessWorld, list_codes, service
from tests.unit.core.diagnosis.faults import SERVER, change_pod
from zktui.core.diagnosis.problem import Severity
from zktui.core.inspection.x509 import Certificate

DAY = 86400
EXPIRED = "certificate-expired"
EXPIRING = "certificate-expiring"
ALL_MEMBERS = ["zk-0:2281", "zk-1:2281", "zk-2:2281"]


def issue(left, lifetime=90, issuer=b"ca"):
    """The times are in days."""
    not_after = TIMESTAMP + left * DAY
    return Certificate(subject=b"zk", issuer=issuer, not_before=not_after - lifetime * DAY, not_after=not_after)


def serve(certificate):
    cluster = AccessWorld([service()], ports=(*PORTS, ("client-tls", 2281)))
    cluster.certificate = certificate
    return cluster


@for_each(
    {
        "expired": (issue(-1), [(EXPIRED, Severity.CRITICAL)]),
        "expired, and self-signed": (issue(-1, issuer=b"zk"), [(EXPIRED, Severity.WARNING)]),
        "under a tenth is left": (issue(8.9), [(EXPIRING, Severity.WARNING)]),
        "over a tenth is left": (issue(9.1), []),
        "under 14 days of a year are left": (issue(13.9, lifetime=365), [(EXPIRING, Severity.WARNING)]),
        "over 14 days of a year are left": (issue(14.1, lifetime=365), []),
        "the last hours of 30 days": (issue(0.1, lifetime=30), []),
        "the handshake fails": (None, []),
    }
)
async def test_judges_the_dates(case, expected):
    assert [(problem.code, problem.severity) for problem in await serve(case).watch()] == expected


async def test_reads_once_for_each_container_start():
    cluster = serve(issue(60))
    await cluster.watch()
    assert cluster.take_handshakes() == ALL_MEMBERS
    await cluster.watch(50 * DAY)
    assert cluster.take_handshakes() == []

    change_pod(cluster.world, 1, spec=cluster.spec, start_times=((SERVER, TIMESTAMP + 50 * DAY),))
    cluster.world.poll(FOLLOWER, LEADER, FOLLOWER, errors={1: "connection refused"})
    await cluster.watch()
    assert cluster.take_handshakes() == []

    cluster.certificate = issue(-1)
    cluster.world.poll(FOLLOWER, LEADER, FOLLOWER)
    (problem,) = await cluster.watch()
    assert cluster.take_handshakes() == ["zk-1:2281"]
    assert (problem.severity, "zk-1" in problem.summary) == (Severity.WARNING, True)


@for_each({"expired": row(issue(-1), wait=60), "expiring": row(issue(5), wait=600)})
async def test_a_reloaded_certificate_clears_the_problem(case, wait):
    cluster = serve(case)
    assert await cluster.watch() != []
    cluster.certificate = issue(89)
    assert await cluster.watch(wait - 10) != []
    assert await cluster.watch(10) == []


@for_each(
    {"renewed": (issue(2, lifetime=1.5), []), "not renewed": (issue(1, lifetime=1), [EXPIRED]), "unknown": (None, [])}
)
async def test_only_a_new_handshake_proves_the_expiry(case, expected):
    cluster = serve(issue(1, lifetime=1))
    assert await cluster.watch() == []
    cluster.certificate = case
    assert list_codes(await cluster.watch(DAY)) == expected


async def test_failed_handshakes_become_rare():
    cluster = serve(None)
    for _ in range(100):
        await cluster.watch(28)
    assert cluster.take_handshakes() == ALL_MEMBERS * 4


async def test_a_service_shows_an_undeclared_tls_port():
    cluster = AccessWorld([service(), service("zk-tls", port=3181, port_name="tcp-client-tls")])
    cluster.certificate = issue(-1)
    assert list_codes(await cluster.watch()) == [EXPIRED]
    assert cluster.take_handshakes()[0] == "zk-0:3181"


async def test_no_handshake_without_a_tls_port_or_for_status():
    plain = AccessWorld([service()])
    await plain.watch()
    secure = serve(issue(-1))
    await secure.run_command()
    assert plain.take_handshakes() == secure.take_handshakes() == []
