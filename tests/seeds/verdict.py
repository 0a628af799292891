"""Judges the drains of a seed, and describes them. Does no I/O."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Any

from tests.e2e.quorum_stats import Outage, QuorumStats
from tests.seeds.generate import SeedSpec

MAX_ELECTION_SECONDS = 20.0
"""initLimit x tickTime. A longer time without a majority is an outage, whatever began it."""


class Verdict(StrEnum):
    FINISHED = "finished"
    NEITHER = "neither"
    ONLY_KUBECTL = "only-kubectl"
    HUNG = "hung"
    UNSAFE = "unsafe"
    ERROR = "error"

    @property
    def is_failure(self) -> bool:
        return self not in (Verdict.FINISHED, Verdict.NEITHER)


@dataclass(frozen=True)
class DrainResult:
    exit_code: int | None
    """None if the command was killed at the hard limit."""
    output: str
    codes: Sequence[str] = ()


@dataclass(frozen=True)
class Attempt:
    """One tool's drain, and what the quorum monitor saw meanwhile."""

    tool: str
    drain: DrainResult
    seconds: float
    stats: QuorumStats

    @property
    def has_finished(self) -> bool:
        return self.drain.exit_code == 0

    @property
    def harm_reason(self) -> str | None:
        if not all(is_election(outage, self.stats.members) for outage in self.stats.episodes):
            return "lost the majority"
        if any(self.stats.writes.lost.values()):
            return "lost writes"
        if self.stats.whole_since is None:
            return "a member never returned"
        return None

    def summarize(self) -> str:
        ending = "killed" if self.drain.exit_code is None else f"exit {self.drain.exit_code}"
        parts = [
            f"{self.tool}: {ending} after {self.seconds:.0f} s",
            f"evictions {len(self.stats.evictions)}",
            f"elections {self.stats.elections}",
            f"{self.stats.below_majority:.1f} s without a majority",
        ]
        if self.harm_reason:
            parts.append(self.harm_reason)
        if self.drain.codes:
            parts.append(f"codes {' '.join(self.drain.codes)}")
        return ", ".join(parts)


def is_election(outage: Outage, members: int) -> bool:
    """Return whether the outage was only an election. A new epoch alone also follows every loss of quorum."""
    if outage.open or not outage.epochs:
        return False
    return outage.survivors > members // 2 and outage.seconds <= MAX_ELECTION_SECONDS


@dataclass(frozen=True)
class SeedResult:
    spec: SeedSpec
    zktui: Attempt
    kubectl: Attempt | None

    @property
    def verdict(self) -> Verdict:
        if self.zktui.harm_reason:
            return Verdict.UNSAFE
        if self.zktui.has_finished:
            return Verdict.FINISHED
        if self.zktui.drain.exit_code is None:
            return Verdict.HUNG
        assert self.kubectl is not None
        if self.kubectl.has_finished and not self.kubectl.harm_reason:
            return Verdict.ONLY_KUBECTL
        return Verdict.NEITHER

    @property
    def attempts(self) -> list[Attempt]:
        return [self.zktui, self.kubectl] if self.kubectl else [self.zktui]

    def summarize(self) -> str:
        summaries = [attempt.summarize() for attempt in self.attempts]
        return "\n  ".join([f"seed {self.spec.seed}: {self.verdict}", *summaries])

    def describe(self) -> str:
        outputs = [attempt.drain.output for attempt in self.attempts]
        return "\n\n".join([self.summarize(), self.spec.describe(), *outputs])


@dataclass(frozen=True)
class OutputLine:
    text: str
    code: str | None = None


def describe_records(records: Sequence[Any]) -> Iterator[OutputLine]:
    """Yield the findings, the events that are not routine, and the result from `zktui maintain -o jsonl`."""
    started_at = next((record["time"] for record in records if "seq" in record), 0.0)
    for record in records:
        if "findings" in record:
            yield from _describe_plan(record)
        elif "seq" not in record:
            yield OutputLine(f"{record['kind']}: {record.get('message')}")
        elif not record.get("routine"):
            text = f"{record['time'] - started_at:5.1f} s  {record['kind']}: {record['text']}"
            code = record.get("data", {}).get("code")
            yield OutputLine(text, f"{record['kind']}:{code}" if code else None)


def _describe_plan(plan: Any) -> Iterator[OutputLine]:
    subjects = [plan]
    for node in plan["nodes"]:
        subjects += [node, *(node["members"] or ()), *node["others"]]

    for subject in subjects:
        for finding in subject["findings"]:
            level = "acknowledge" if finding["acknowledge"] else finding["level"]
            code = f"{level}:{finding['code']}"
            yield OutputLine(f"{code}  {finding['message']}", None if level == "info" else code)
        for gate in subject.get("gates", ()):
            if gate["standing"] != "ok":
                yield OutputLine(f"{gate['standing']}:{gate['name']}  {subject['pod']}: {gate['evidence']}")
