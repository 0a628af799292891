"""Judges the reviews and the operations of a seed, and describes them. Does no I/O."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum

from tests.seeds.attempt import Attempt
from tests.seeds.commands import Trial
from tests.seeds.plans import Review, count_promised_members
from tests.seeds.records import describe_records
from tests.seeds.risks import has_risk_come_true
from tests.seeds.spec import Operation, SeedSpec
from zktui.util.errors import EXIT_BLOCKED


class Verdict(StrEnum):
    FINISHED = "finished"
    ACCEPTED_RISK = "accepted-risk"
    STILL_DOWN = "still-down"
    REFUSED = "refused"
    NEITHER = "neither"
    ONLY_KUBECTL = "only-kubectl"
    BROKEN_PROMISE = "broken-promise"
    BROKEN_OFFER = "broken-offer"
    BROKEN_COMMAND = "broken-command"
    INCONSISTENT = "inconsistent"
    DATA_LOST = "data-lost"
    HUNG = "hung"
    UNSAFE = "unsafe"
    ERROR = "error"

    @property
    def is_failure(self) -> bool:
        return self not in (
            Verdict.FINISHED,
            Verdict.ACCEPTED_RISK,
            Verdict.STILL_DOWN,
            Verdict.REFUSED,
            Verdict.NEITHER,
        )


@dataclass(frozen=True)
class SeedResult:
    spec: SeedSpec
    review: Review
    zktui: Attempt | None = None
    """None if the plan stayed blocked."""
    kubectl: Attempt | None = None
    other_reviews: Mapping[str, Review] = field(default_factory=dict[str, Review])
    """The reviews that were only compared, by their commands."""
    disagreements: Sequence[str] = ()
    plan_trials: Sequence[Trial] = ()
    """The commands that the plans printed."""

    @property
    def verdict(self) -> Verdict:
        verdict = self.judge_zktui() or self._compare_with_kubectl()
        if verdict.is_failure:
            return verdict
        if self.disagreements:
            return Verdict.INCONSISTENT
        if any(review.has_broken_offer for review in self.other_reviews.values()):
            return Verdict.BROKEN_OFFER
        return verdict if all(trial.is_accepted for trial in self.trials) else Verdict.BROKEN_COMMAND

    @property
    def trials(self) -> list[Trial]:
        return [*self.plan_trials, *(self.zktui.trials if self.zktui else ())]

    def judge_zktui(self) -> Verdict | None:
        """Return the operation's verdict, or None if a drain did not finish and only kubectl's can judge that."""
        verdict = self._judge_run(self.zktui) if self.zktui else self._judge_refusal()
        if verdict is None and self.spec.operation is not Operation.DRAIN:
            return Verdict.REFUSED
        return verdict

    def _judge_refusal(self) -> Verdict | None:
        return Verdict.BROKEN_OFFER if self.review.has_broken_offer else None

    def _judge_run(self, run: Attempt) -> Verdict | None:
        accepts_loss = any(code.startswith("data-loss:") for code in self.review.codes)
        arguments = {*self.review.accepted, *(argument for trial in run.trials for argument in trial.argv)}
        accepts_outage = "--accept-outage" in arguments
        if run.lost_znodes and not accepts_loss:
            return Verdict.DATA_LOST
        if run.missing_members or run.stats.two_leaders or (run.has_lost_majority and not accepts_outage):
            return Verdict.UNSAFE
        if run.result.exit_code is None:
            return Verdict.HUNG

        if self._has_finished(run):
            return Verdict.FINISHED
        if any(has_risk_come_true(code, run, self.spec.operation) for code in self.review.codes):
            return Verdict.ACCEPTED_RISK
        if self._has_only_missed_down_member(run):
            return Verdict.STILL_DOWN
        if run.aftermath.has_changed:
            return None
        return Verdict.BROKEN_OFFER if self.review.accepted else Verdict.BROKEN_PROMISE

    @property
    def promised_members(self) -> int:
        return count_promised_members(self.review.plan, self.spec.healthy_members)

    def _has_finished(self, run: Attempt) -> bool:
        planned_nodes = {node["name"] for node in self.review.plan.get("nodes", ())}
        has_skipped_command = self.spec.work.has_command and not planned_nodes.issubset(run.aftermath.requested_nodes)
        if run.result.exit_code != 0 or has_skipped_command:
            return False
        return run.aftermath.has_changed or run.aftermath.serving >= self.promised_members

    def _has_only_missed_down_member(self, run: Attempt) -> bool:
        is_blocked = run.result.exit_code == EXIT_BLOCKED
        return self.spec.waits_for_down_member and is_blocked and run.aftermath.serving >= self.promised_members

    def _compare_with_kubectl(self) -> Verdict:
        drain = self.kubectl
        assert drain is not None
        has_finished = drain.result.exit_code == 0 and drain.aftermath.serving >= len(self.spec.healthy_members)
        has_done_harm = drain.has_lost_majority or drain.lost_znodes
        return Verdict.ONLY_KUBECTL if has_finished and not has_done_harm else Verdict.NEITHER

    @property
    def attempts(self) -> list[Attempt]:
        return [attempt for attempt in (self.zktui, self.kubectl) if attempt]

    def summarize(self) -> str:
        promise = f"; {self.promised_members} will serve" if self.review.is_ok else ""
        lines = [
            f"seed {self.spec.seed}: {self.verdict} ({self.spec.operation})",
            f"plan: {self.review.summarize()}{promise}",
            *(attempt.summarize() for attempt in self.attempts),
            *(f"{command}: {review.summarize()}" for command, review in self.other_reviews.items()),
            *self.disagreements,
            *(trial.summarize() for trial in self.trials),
        ]
        return "\n  ".join(lines)

    def describe(self) -> str:
        outputs = [attempt.result.output for attempt in self.attempts]
        if self.zktui is None:
            outputs.insert(0, "\n".join(line.text for line in describe_records([self.review.plan])))
        outputs += [f"{trial.summarize()}\n{trial.output}" for trial in self.trials]
        return "\n\n".join([self.summarize(), self.spec.describe(), *outputs])
