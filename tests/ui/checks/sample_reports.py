"""Sample check reports for an ensemble with several problems."""

from collections.abc import Sequence

from zktui.operations.checks.model import Chapter, Check, CheckEvidence, CheckReport, CheckResult, SkippedCheck

PATCH_COMMAND = """kubectl -n default patch service zk-hs -p '{"spec":{"publishNotReadyAddresses":true}}'"""
UNSAFE_TEXT = "\x1b[2J[/red][@click=app.exit()]x[/]"


def make_check(
    code: str,
    chapter: Chapter,
    title: str,
    results: Sequence[CheckResult],
    texts: Sequence[str],
    *,
    advice: str = "",
    patch: Sequence[str] = (),
    manual_command: str = "",
    per_member: bool = True,
) -> Check:
    names = [f"zk-{n}" if per_member else "" for n in range(len(results))]
    evidence = tuple(CheckEvidence(n, r, t) for n, r, t in zip(names, results, texts, strict=True))
    return Check(code, chapter, title, evidence, advice, tuple(patch), manual_command)


ALL_PASS = [CheckResult.PASS] * 3
IDENTITY = (
    make_check(
        "identity.hostname",
        Chapter.IDENTITY,
        "Pod hostname",
        ALL_PASS,
        [f"hostname zk-{n}" for n in range(3)],
        manual_command="for i in 0 1 2; do kubectl exec zk-$i -- hostname; done",
    ),
    make_check(
        "identity.myid",
        Chapter.IDENTITY,
        "Server ID",
        [CheckResult.PASS, CheckResult.FAIL, CheckResult.UNKNOWN],
        [
            "myid 1 (matches the server list)",
            f"myid is not a number: {UNSAFE_TEXT}",
            "not permitted: pods/exec",
        ],
        advice="A server with a wrong myid cannot join the quorum.",
        manual_command=(
            'for i in 0 1 2; do echo "myid zk-$i"; kubectl exec zk-$i -- cat /var/lib/zookeeper/data/myid; done'
        ),
    ),
)
DISCOVERY = (
    make_check(
        "discovery.publish-not-ready",
        Chapter.DISCOVERY,
        "DNS records before readiness",
        [CheckResult.WARN],
        ["Service zk-hs omits members until they are Ready"],
        per_member=False,
        advice="Peers cannot resolve a restarted member until it is Ready. Set publishNotReadyAddresses.",
        patch=[PATCH_COMMAND],
        manual_command="kubectl get svc zk-hs -o yaml",
    ),
)
STORAGE = (
    make_check("storage.claims", Chapter.STORAGE, "Persistent volume claims", ALL_PASS, ["10Gi, Bound, RWO"] * 3),
)
LOGGING_UNKNOWN = (
    make_check(
        "logging.level",
        Chapter.LOGGING,
        "Log level",
        [CheckResult.UNKNOWN] * 3,
        ["not permitted: pods/exec is forbidden"] * 3,
    ),
)
MAINTENANCE = (
    make_check(
        "maintenance.order",
        Chapter.MAINTENANCE,
        "Drain order and rescheduling",
        ALL_PASS,
        ["1. node-1: can move to node-4", "3. node-2: can move to node-3", "2. node-3: can move to node-1"],
    ),
)
SKIPPED = (
    SkippedCheck(
        "sanity.write",
        Chapter.SANITY,
        "Write through each member",
        "Skipped: needs writes. Run with --writes.",
        needs_writes=True,
    ),
)
MIXED_REPORT = CheckReport("default", "zk", (*IDENTITY, *DISCOVERY, *STORAGE, *LOGGING_UNKNOWN, *MAINTENANCE), SKIPPED)
PASSING_REPORT = CheckReport("default", "zk", (IDENTITY[0], *STORAGE))
UNKNOWN_REPORT = CheckReport("default", "zk", LOGGING_UNKNOWN)
