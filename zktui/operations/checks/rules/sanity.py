"""Chapter 4: check that a write through one member can be read through every other.

Sources: "Sanity testing the ensemble" in the Kubernetes tutorial, and ZooKeeper's consistency guarantees. A write is
acknowledged once a majority has it. A read can be stale unless it follows a `sync` through the same member.
"""

from collections.abc import Iterable, Iterator

from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.write_check import ReadResult, StepFailure, WriteCheckResult, WriteResult
from zktui.operations.checks.inventory.model import Inventory, Lookup
from zktui.operations.checks.model import WHOLE_ENSEMBLE, Chapter, Check, CheckEvidence, CheckResult, SkippedCheck
from zktui.util.text import format_count

SLOW_SECONDS = 1.0
"""A write or a synced read that takes this long is a warning. It is half of the usual tick."""

_WRITE_TITLE = "Write through each member"
_READ_TITLE = "Replication to each member"


def check_sanity(inventory: Inventory) -> Iterable[Check]:
    yield _check_sync(inventory)
    write_check = inventory.write_check.value
    if write_check is not None:
        yield _check_writes(inventory, write_check)
        yield _check_reads(inventory, write_check)
        yield _check_cleanup(write_check)


def list_skipped_write_checks(inventory: Inventory) -> Iterable[SkippedCheck]:
    """Yield the checks that need the write check, if it was not run."""
    if inventory.write_check.value is None:
        reason = "Skipped: needs writes. Run with --writes."
        yield SkippedCheck("sanity.write", Chapter.SANITY, _WRITE_TITLE, reason, needs_writes=True)
        yield SkippedCheck("sanity.read", Chapter.SANITY, _READ_TITLE, reason, needs_writes=True)


def _check_sync(inventory: Inventory) -> Check:
    def iter_evidence() -> Iterator[CheckEvidence]:
        for pod in inventory.pods:
            report = inventory.reports.get(pod.uid)
            synced = inventory.synced.get(pod.name, Lookup[bool]())
            if synced.value:
                zxid = f", zxid {report.zxid}" if report is not None and report.zxid is not None else ""
                yield CheckEvidence(pod.name, CheckResult.PASS, f"sync and read succeeded{zxid}")
            elif not _is_running(pod):
                yield CheckEvidence(pod.name, CheckResult.FAIL, f"not running ({pod.status})")
            else:
                yield CheckEvidence(pod.name, CheckResult.UNKNOWN, synced.reason)

    return Check(
        code="sanity.sync",
        chapter=Chapter.SANITY,
        title="Sync and read",
        evidence=tuple(iter_evidence()),
        advice=(
            "A member that cannot sync returns stale data or none. Check its log for errors in the connection to the "
            "leader."
        ),
        manual_command="kubectl exec zk-1 -- zkCli.sh sync /",
    )


def _is_running(pod: Pod) -> bool:
    return pod.phase == "Running" and not pod.is_terminating


def _check_writes(inventory: Inventory, write_check: WriteCheckResult) -> Check:
    writes = {write.member: write for write in write_check.writes}

    def iter_evidence() -> Iterator[CheckEvidence]:
        for pod in inventory.pods:
            write = writes.get(pod.name)
            if write is None:
                yield CheckEvidence(pod.name, CheckResult.FAIL, f"not running ({pod.status})")
            elif write.failure is not None:
                yield _failure_to_evidence(pod.name, write.failure)
            else:
                yield _evaluate_write(write)

    return Check(
        code="sanity.write",
        chapter=Chapter.SANITY,
        title=_WRITE_TITLE,
        evidence=tuple(iter_evidence()),
        advice=(
            "An unacknowledged write may or may not have been applied. Slow writes usually mean a slow transaction "
            "log disk (fsync) or high latency between members."
        ),
        manual_command="kubectl exec zk-0 -- zkCli.sh create /hello world",
    )


def _evaluate_write(write: WriteResult) -> CheckEvidence:
    message = f"created {write.path} in {_format_milliseconds(write.seconds)}, zxid {write.zxid}"
    return CheckEvidence(write.member, CheckResult.WARN if write.seconds >= SLOW_SECONDS else CheckResult.PASS, message)


def _failure_to_evidence(member: str, failure: StepFailure) -> CheckEvidence:
    return CheckEvidence(member, CheckResult.FAIL if failure.member_at_fault else CheckResult.UNKNOWN, failure.reason)


def _check_reads(inventory: Inventory, write_check: WriteCheckResult) -> Check:
    def iter_evidence() -> Iterator[CheckEvidence]:
        for pod in inventory.pods:
            reads = [read for read in write_check.reads if read.member == pod.name]
            if reads:
                yield _evaluate_reads(pod.name, reads)
            elif _is_running(pod):
                yield CheckEvidence(pod.name, CheckResult.UNKNOWN, "nothing to read: no write through another member")
            else:
                yield CheckEvidence(pod.name, CheckResult.FAIL, f"not running ({pod.status})")

    return Check(
        code="sanity.read",
        chapter=Chapter.SANITY,
        title=_READ_TITLE,
        evidence=tuple(iter_evidence()),
        advice=(
            "After a sync, a member must return every acknowledged write. If it does not, it may belong to a "
            "different ensemble. Compare its configuration with the other members."
        ),
        manual_command="kubectl exec zk-1 -- zkCli.sh get /hello",
    )


def _evaluate_reads(member: str, reads: list[ReadResult]) -> CheckEvidence:
    failures: list[StepFailure] = []
    for read in reads:
        if read.failure is not None:
            reason = f"cannot read the znode written through {read.writer}: {read.failure.reason}"
            failures.append(StepFailure(reason, read.failure.member_at_fault))
    if failures:
        worst = max(failures, key=lambda failure: failure.member_at_fault)
        return _failure_to_evidence(member, worst)

    mismatched = [read.writer for read in reads if not read.matches]
    if mismatched:
        return CheckEvidence(
            member, CheckResult.FAIL, f"returned wrong data for the write through {', '.join(mismatched)}"
        )

    slowest = max(reads, key=lambda read: read.sync_seconds + read.seconds)
    timing = f"sync {_format_milliseconds(slowest.sync_seconds)}, read {_format_milliseconds(slowest.seconds)}"
    slow = slowest.sync_seconds + slowest.seconds >= SLOW_SECONDS
    summary = ", ".join(f"{read.writer} (zxid {read.zxid})" for read in reads)
    return CheckEvidence(
        member, CheckResult.WARN if slow else CheckResult.PASS, f"read the writes of {summary}; slowest: {timing}"
    )


def _format_milliseconds(seconds: float) -> str:
    return f"{seconds * 1000:.0f}ms" if seconds >= 0.01 else f"{seconds * 1000:.1f}ms"


def _check_cleanup(write_check: WriteCheckResult) -> Check:
    created = sum(1 for write in write_check.writes if write.failure is None)
    if write_check.leftover_paths:
        evidence = CheckEvidence(
            WHOLE_ENSEMBLE,
            CheckResult.WARN,
            f"deletion not confirmed: {', '.join(write_check.leftover_paths)}; expires within "
            f"{write_check.session_timeout:.0f}s",
        )
    else:
        evidence = CheckEvidence(
            WHOLE_ENSEMBLE, CheckResult.PASS, f"{format_count(created, 'test znode')} created and deleted"
        )
    return Check(
        code="sanity.cleared",
        chapter=Chapter.SANITY,
        title="Test znode cleanup",
        evidence=(evidence,),
        advice=(
            "A session was lost during the write check. No action is needed: the test znodes are ephemeral, and are "
            "deleted when the session expires."
        ),
        manual_command="kubectl exec zk-0 -- zkCli.sh delete /hello",
    )
