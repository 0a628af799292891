"""Judges the drains of a seed, and describes them. Does no I/O."""

from dataclasses import dataclass
from enum import StrEnum

from tests.seeds.attempt import Attempt
from tests.seeds.plans import Review, count_promised_members, list_blockers
from tests.seeds.records import describe_records
from tests.seeds.risks import has_risk_come_true
from tests.seeds.spec import SeedSpec


class Verdict(StrEnum):
    FINISHED = "finished"
    ACCEPTED_RISK = "accepted-risk"
    NEITHER = "neither"
    ONLY_KUBECTL = "only-kubectl"
    BROKEN_PROMISE = "broken-promise"
    BROKEN_OFFER = "broken-offer"
    DATA_LOST = "data-lost"
    HUNG = "hung"
    UNSAFE = "unsafe"
    ERROR = "error"

    @property
    def is_failure(self) -> bool:
        return self not in (Verdict.FINISHED, Verdict.ACCEPTED_RISK, Verdict.NEITHER)


@dataclass(frozen=True)
class SeedResult:
    spec: SeedSpec
    review: Review
    zktui: Attempt | None = None
    """None if the plan stayed blocked."""
    kubectl: Attempt | None = None

    @property
    def verdict(self) -> Verdict:
        return self.judge_zktui() or self._compare_with_kubectl()

    def judge_zktui(self) -> Verdict | None:
        """Return the verdict, or None if zktui did not finish for a reason that only kubectl's drain can judge."""
        run = self.zktui
        if run is None:
            return Verdict.BROKEN_OFFER if self.review.offered_a_way else None

        accepts_loss = any(code.startswith("data-loss:") for code in self.review.codes)
        accepts_outage = "--accept-outage" in self.review.accepted
        if run.lost_znodes and not accepts_loss:
            return Verdict.DATA_LOST
        if run.missing_members or (run.has_lost_majority and not accepts_outage):
            return Verdict.UNSAFE
        if run.drain.exit_code is None:
            return Verdict.HUNG

        if self._has_finished(run):
            return Verdict.FINISHED
        if any(has_risk_come_true(code, run) for code in self.review.codes):
            return Verdict.ACCEPTED_RISK
        if run.aftermath.has_changed:
            return None
        return Verdict.BROKEN_OFFER if self.review.accepted else Verdict.BROKEN_PROMISE

    @property
    def promised_members(self) -> int:
        return count_promised_members(self.review.plan, self.spec.healthy_members)

    def _has_finished(self, run: Attempt) -> bool:
        planned_nodes = {node["name"] for node in self.review.plan["nodes"]}
        has_skipped_command = self.spec.work.has_command and not planned_nodes.issubset(run.aftermath.requested_nodes)
        if run.drain.exit_code != 0 or has_skipped_command:
            return False
        return run.aftermath.has_changed or run.aftermath.serving >= self.promised_members

    def _compare_with_kubectl(self) -> Verdict:
        drain = self.kubectl
        assert drain is not None
        has_finished = drain.drain.exit_code == 0 and drain.aftermath.serving >= len(self.spec.healthy_members)
        has_done_harm = drain.has_lost_majority or drain.lost_znodes
        return Verdict.ONLY_KUBECTL if has_finished and not has_done_harm else Verdict.NEITHER

    @property
    def attempts(self) -> list[Attempt]:
        return [attempt for attempt in (self.zktui, self.kubectl) if attempt]

    def summarize(self) -> str:
        summaries = [attempt.summarize() for attempt in self.attempts]
        return "\n  ".join([f"seed {self.spec.seed}: {self.verdict}", self._summarize_review(), *summaries])

    def _summarize_review(self) -> str:
        if self.review.is_ok:
            outcome = f"OK to drain, {self.promised_members} will serve"
        else:
            codes = sorted({str(finding["code"]) for finding in list_blockers(self.review.plan)})
            outcome = f"blocked by {' '.join(codes)}"
        accepted = f", with {' '.join(self.review.accepted)}" if self.review.accepted else ""
        return f"plan: {outcome}{accepted}"

    def describe(self) -> str:
        outputs = [attempt.drain.output for attempt in self.attempts]
        if self.zktui is None:
            outputs.insert(0, "\n".join(line.text for line in describe_records([self.review.plan])))
        return "\n\n".join([self.summarize(), self.spec.describe(), *outputs])
