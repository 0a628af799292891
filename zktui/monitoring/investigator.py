"""Looks for the cause of a member that keeps looking or is slow.

While no member is, this makes no request, and does not load the tests.
"""

import asyncio
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import cached_property

from zktui.core.cache.view import ClusterView
from zktui.core.diagnosis.diagnose import Diagnosis
from zktui.core.diagnosis.facts import Activity, Facts
from zktui.core.diagnosis.open_questions import is_being_changed, list_looking, list_slow, may_have_looked_for_long
from zktui.core.diagnosis.problem import Problem
from zktui.core.diagnosis.rules.clients import SLOWNESS_CODES
from zktui.core.diagnosis.rules.members import MEMBER_DOWN
from zktui.core.health.investigation import Investigation
from zktui.core.health.model import UNMEASURED, Health
from zktui.core.zookeeper.types import EnsembleKey, Member
from zktui.session import Session
from zktui.util.concurrency import TaskSet
from zktui.util.structs import replace
lazy from zktui.monitoring.inquiry import Inquiry, Symptom
lazy from zktui.monitoring.investigation_rounds import RoundRunner

Investigations = Mapping[EnsembleKey, Investigation]

COMMAND_SECONDS = 4.8
MAX_PARALLEL_ROUNDS = 3
"""The most rounds at a time, however many ensembles fail."""


async def investigate(session: Session, view: ClusterView, diagnosis: Diagnosis, activity: Activity) -> Investigations:
    """Make one round of tests, for a command. It has measured no slowness, so only looking members count."""
    troubled: list[Facts] = []
    for ensemble in view.ensembles:
        facts = Facts.from_view(view, ensemble, activity=activity)
        looking = list_looking(facts, diagnosis.get(ensemble.key, ()))
        if any(may_have_looked_for_long(member, facts) for member in looking) and not is_being_changed(facts):
            troubled.append(facts)
    if not troubled:
        return {}

    investigations: dict[EnsembleKey, Investigation] = {}

    async def test(runner: RoundRunner, facts: Facts) -> None:
        if not await runner.is_lease_held(facts.ensemble.namespace):
            investigations[facts.view.key] = await runner.test_links(facts, is_brief=True)

    with suppress(TimeoutError):
        async with asyncio.timeout(COMMAND_SECONDS):
            runner = _create_runner(session)
            await asyncio.gather(*(test(runner, facts) for facts in troubled[:MAX_PARALLEL_ROUNDS]))
    return investigations


class Investigator:
    """Repeats the rounds for the UI and --plain, and drops each result once it may no longer be true."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._inquiries: dict[EnsembleKey, tuple[Inquiry, Inquiry]] = {}
        """For each ensemble that has been in trouble, the inquiry into looking members and that into slow ones."""
        self._tasks = TaskSet()

    def update(
        self,
        view: ClusterView,
        displayed: EnsembleKey | None,
        diagnosis: Diagnosis,
        healths: Mapping[EnsembleKey, Health],
        activity: Activity,
    ) -> Investigations:
        """Start the tests that the last `diagnosis` and `healths` call for, and return what is known. This never waits.

        With `displayed`, only that ensemble is tested, because only its logs have been read.
        """
        for key in self._inquiries.keys() - {ensemble.key for ensemble in view.ensembles}:
            for inquiry in self._inquiries.pop(key):
                inquiry.interrupt()

        investigations: dict[EnsembleKey, Investigation] = {}
        for ensemble in view.ensembles:
            problems = diagnosis.get(ensemble.key, ())
            if ensemble.key in self._inquiries or any(_may_need_test(problem) for problem in problems):
                facts = Facts.from_view(view, ensemble, activity=activity)
                facts = replace(facts, health=healths.get(ensemble.key, UNMEASURED))
                investigations[ensemble.key] = self._advance(facts, problems, displayed)
        return investigations

    async def close(self) -> None:
        await self._tasks.close()

    @cached_property
    def _runner(self) -> RoundRunner:
        return _create_runner(self._session)

    def _advance(self, facts: Facts, problems: Sequence[Problem], displayed: EnsembleKey | None) -> Investigation:
        key = facts.view.key
        if key not in self._inquiries:
            self._inquiries[key] = _create_inquiries()
        looking, slow = self._inquiries[key]
        looking.observe(facts, list_looking(facts, problems))
        slow.observe(facts, list_slow(facts, problems))

        is_paused = self._has_own_run() or not facts.are_pods_current or is_being_changed(facts)
        for inquiry, test in ((looking, self._test_looking), (slow, self._test_slow)):
            has_turn = displayed in (None, key) and len(self._tasks) < MAX_PARALLEL_ROUNDS
            if is_paused:
                inquiry.interrupt()
            elif has_turn and inquiry.is_due(facts.now):
                inquiry.task = self._tasks.spawn(test(inquiry, facts), "looking for a cause")

        if looking.is_over and slow.is_over:
            del self._inquiries[key]
        return replace(
            slow.result, broken_links=looking.result.broken_links, links_tested_at=looking.result.links_tested_at
        )

    def _has_own_run(self) -> bool:
        engine = self._session.engine
        return engine is not None and not engine.run.status.has_ended

    async def _test_looking(self, inquiry: Inquiry, facts: Facts) -> None:
        if await self._begin_round(inquiry, facts):
            inquiry.record(await self._runner.test_links(facts))

    async def _test_slow(self, inquiry: Inquiry, facts: Facts) -> None:
        members = await self._begin_round(inquiry, facts)
        if not members:
            return

        async def test_cpu_limits() -> None:
            found = await self._runner.test_cpu_limits(facts, members)
            inquiry.record(replace(found, full_heaps=inquiry.result.full_heaps))

        heaps, _ = await asyncio.gather(self._runner.test_heaps(facts, members), test_cpu_limits())
        inquiry.record(replace(inquiry.result, full_heaps=heaps))

    async def _begin_round(self, inquiry: Inquiry, facts: Facts) -> Sequence[Member]:
        """Return the members that the round is for, or none if it must wait."""
        if await self._runner.is_lease_held(facts.ensemble.namespace):
            inquiry.restart_wait()
            return ()
        return inquiry.begin_round(self._session.clock.now())


def _may_need_test(problem: Problem) -> bool:
    return problem.code == MEMBER_DOWN or problem.code in SLOWNESS_CODES


def _create_inquiries() -> tuple[Inquiry, Inquiry]:
    return Inquiry(Symptom.LOOKING), Inquiry(Symptom.SLOW)


def _create_runner(session: Session) -> RoundRunner:
    return RoundRunner(session)
