"""Chapter 4: check that a write through one member can be read through every other.

Sources: "Sanity testing the ensemble" in the Kubernetes tutorial, and ZooKeeper's consistency guarantees. A write is
acknowledged once a majority has it. A read can be stale unless it follows a `sync` through the same member.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from zktui.core import command_hints
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.write_check import ReadResult, StepFailure, WriteCheckResult, WriteResult
from zktui.operations.checks.inventory.model import Inventory, Lookup
from zktui.operations.checks.model import Chapter, Check, CheckEvidence, CheckResult, SkippedCheck

SLOW_SECONDS = 1.0
"""A write or a synced read that takes this long is a warning. It is half of the usual tick."""

_WRITE_TITLE, _READ_TITLE = "A write through each is acknowledged", "Each member has what the others wrote"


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
        command = command_hints.format_zktui("check", "sanity", namespace=inventory.ensemble.namespace)
        reason = f"the round writes; {command} plays it, or --writes"
        yield SkippedCheck("sanity.write", Chapter.SANITY, _WRITE_TITLE, reason)
        yield SkippedCheck("sanity.read", Chapter.SANITY, _READ_TITLE, reason)


def _check_sync(inventory: Inventory) -> Check:
    def iter_evidence() -> Iterator[CheckEvidence]:
        for pod in inventory.pods:
            report = inventory.reports.get(pod.uid)
            synced = inventory.synced.get(pod.name, Lookup[bool]())
            if synced.value:
                zxid = f", zxid {report.zxid}" if report is not None and report.zxid is not None else ""
                yield CheckEvidence(pod.name, CheckResult.PASS, f"a sync and a read through it succeed{zxid}")
            elif not _is_running(pod):
                yield CheckEvidence(pod.name, CheckResult.FAIL, f"it does not run ({pod.status})")
            else:
                yield CheckEvidence(pod.name, CheckResult.UNKNOWN, synced.reason)

    return Check(
        "sanity.sync",
        Chapter.SANITY,
        "Each member answers after a sync",
        tuple(iter_evidence()),
        "A member that can't sync serves old data, or none: see its log for the connection to its leader.",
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
                yield CheckEvidence(pod.name, CheckResult.FAIL, f"it does not run ({pod.status})")
            elif write.failure is not None:
                yield _failure_to_evidence(pod.name, write.failure)
            else:
                yield _evaluate_write(write)

    return Check(
        "sanity.write",
        Chapter.SANITY,
        _WRITE_TITLE,
        tuple(iter_evidence()),
        "A write that is not acknowledged may have been done or not: its client has to find out. Slow ones wait for "
        "a disk (fsync of the transaction log) or for a follower far away.",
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
                yield CheckEvidence(pod.name, CheckResult.UNKNOWN, "nothing was written through another member")
            else:
                yield CheckEvidence(pod.name, CheckResult.FAIL, f"it does not run ({pod.status})")

    return Check(
        "sanity.read",
        Chapter.SANITY,
        _READ_TITLE,
        tuple(iter_evidence()),
        "After a sync a member has everything that was acknowledged before it. One that has not is no member of this "
        "ensemble: compare its configuration with the others'.",
        manual_command="kubectl exec zk-1 -- zkCli.sh get /hello",
    )


def _evaluate_reads(member: str, reads: list[ReadResult]) -> CheckEvidence:
    failed = [read for read in reads if read.failure is not None]
    if failed:
        worst = min(failed, key=lambda read: read.failure is not None and not read.failure.member_at_fault)
        failure = worst.failure or StepFailure("")
        return _failure_to_evidence(
            member, StepFailure(f"written through {worst.writer}: {failure.reason}", failure.member_at_fault)
        )
    mismatched = [read.writer for read in reads if not read.matches]
    if mismatched:
        return CheckEvidence(
            member, CheckResult.FAIL, f"it has something else than was written through {', '.join(mismatched)}"
        )
    slowest = max(reads, key=lambda read: read.sync_seconds + read.seconds)
    timing = f"sync {_format_milliseconds(slowest.sync_seconds)}, read {_format_milliseconds(slowest.seconds)}"
    slow = slowest.sync_seconds + slowest.seconds >= SLOW_SECONDS
    summary = ", ".join(f"{read.writer}'s at zxid {read.zxid}" for read in reads)
    return CheckEvidence(member, CheckResult.WARN if slow else CheckResult.PASS, f"has {summary}; at most {timing}")


def _format_milliseconds(seconds: float) -> str:
    return f"{seconds * 1000:.0f} ms" if seconds >= 0.01 else f"{seconds * 1000:.1f} ms"


def _check_cleanup(write_check: WriteCheckResult) -> Check:
    created = sum(1 for write in write_check.writes if write.failure is None)
    if write_check.leftover_paths:
        when = f"go with their sessions, within {write_check.session_timeout:.0f} s"
        evidence = CheckEvidence(
            "", CheckResult.WARN, f"not confirmed: {', '.join(write_check.leftover_paths)}; being ephemeral they {when}"
        )
    else:
        evidence = CheckEvidence("", CheckResult.PASS, f"{created} znodes were made and deleted again")
    return Check(
        "sanity.cleared",
        Chapter.SANITY,
        "Nothing of the round is left",
        (evidence,),
        "A session was lost in the middle of the round; its znode goes when the session expires.",
        manual_command="kubectl exec zk-0 -- zkCli.sh delete /hello",
    )
