"""Tests for the content of the run screen's panels, without a screen."""

import pytest
from msgspec.structs import replace

from tests.real_names import GKE
from tests.ui.fakes import NOW, TIMESTAMP
from tests.ui.helpers import join_rows
from tests.ui.maintenance import run_states
from tests.ui.maintenance.run_scenes import build_view, make_world, read_details, rename
from tests.ui.maintenance.run_states import STATES
from zktui.core.interfaces import ProbeSession, ProbeSummary
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.zookeeper.types import ServerMode
from zktui.maintenance.model.options import Hold, HoldKind, Options
from zktui.maintenance.model.run import BudgetSample, NodeStep, PodStep
from zktui.safety.journal.event import JournalEvent
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.gate import GateName, GateStatus
from zktui.tui.maintenance import dialogs
from zktui.tui.maintenance.panels import header, journal, pdb
from zktui.tui.maintenance.panels.offers import ACTION_KEYS
from zktui.tui.support.format import format_progress_bar
from zktui.tui.support.text import to_plain_text
from zktui.util.short_names import ShortNames


async def test_main_pane_in_every_state(snapshot) -> None:
    assert "\n\n".join(f"{name}\n{read_details(make(), compact=True)}" for name, make in STATES.items()) == snapshot


@pytest.mark.parametrize("step", list(NodeStep))
async def test_main_pane_has_text_for_every_pair_of_steps(step: NodeStep) -> None:
    for pod_step in PodStep:
        pods = (*run_states.make_drained_pods(), run_states.make_zk2_run(pod_step, evicted_at=NOW - 3))
        assert read_details(run_states.make_run_at_node_3(step, pods)).strip()


@pytest.mark.parametrize("compact", [False, True])
@pytest.mark.parametrize("name", GateName)
async def test_blocked_gate_comes_first_with_evidence_age_remedy_and_key(name: GateName, compact: bool) -> None:
    run = run_states.make_blocked_run(name)
    gate, text = run.blocked_gates[0], read_details(run, compact=compact)
    first = next(line for line in text.splitlines() if any(other.label in line for other in GateName))
    assert all(part in first for part in (name.label, gate.evidence, "47s"))
    assert gate.remedy in text
    assert f" {ACTION_KEYS[gate.action.kind]}  {gate.action.text}".lower() in text.lower()
    assert all(other.label in text for other in GateName)


def test_override_dialog_lists_every_failing_gate() -> None:
    failing = (
        run_states.make_gate(GateName.QUORUM, GateStatus.BLOCKED, "first"),
        run_states.make_gate(GateName.BUDGET, GateStatus.WAITING, "second"),
        run_states.make_gate(GateName.NO_ROLLOUT, GateStatus.BLOCKED, "third", final=True),
        run_states.make_gate(GateName.SETTLED, GateStatus.BLOCKED, "fourth", overridden=True),
    )
    pod = run_states.make_zk2_run(PodStep.GATE, gates=run_states.make_gates(*failing))
    text = join_rows(dialogs.build_override_question(failing[0], pod).lines)
    assert [gate for gate in pod.gates if gate.evidence in text] == [gate for gate in pod.gates if gate in failing]


async def test_stale_checks_show_their_age() -> None:
    assert "ago" not in read_details(STATES["gates"]())
    assert "5s ago" in read_details(STATES["gates"](), now=NOW + 5)


@pytest.mark.parametrize("state", ["gates", "hold", "blocked-quorum", "paused", "scheduled", "failed"])
async def test_note_is_shown(state: str) -> None:
    assert "disk of node-3, ann" in read_details(replace(STATES[state](), note="disk of node-3, ann"))


@pytest.mark.parametrize("state", ["scheduled", "hold-unschedulable"])
async def test_resumed_run_does_not_invent_unknown_times(state: str) -> None:
    run = STATES[state]()
    assert " ago" in read_details(run)
    nodes = tuple(replace(n, pods=tuple(replace(pod, evicted_at=None) for pod in n.pods)) for n in run.nodes)
    assert " ago" not in read_details(replace(run, nodes=nodes))


async def test_pause_reason_is_shown_once_and_keeps_the_case_of_a_name() -> None:
    reason = "zk-0 is the leader now"
    run = replace(STATES["scheduled"](), status=RunStatus.PAUSED, message=f"Paused: {reason}", reason=reason)
    assert read_details(run).count(reason) == 1


@pytest.mark.parametrize("state", ["hold", "blocked-landing"])
async def test_paused_run_offers_uncordon_only_after_resume(state: str) -> None:
    """The state machine rejects an uncordon while paused, so `u` must not be offered as if it worked."""
    run = replace(STATES[state](), status=RunStatus.PAUSED)
    assert "uncordon" not in build_view(run).offers.actions
    assert "space, then u" in read_details(run)


async def test_held_node_can_be_uncordoned_without_quorum() -> None:
    run = STATES["hold-unschedulable"]()
    world = make_world(run, modes={0: ServerMode.UNREACHABLE, 1: ServerMode.LOOKING})
    assert "uncordon" in build_view(run, world).offers.actions
    assert " u  " in read_details(run, world)


async def test_timed_hold_counts_down() -> None:
    run = run_states.make_hold_run()
    run = replace(run, plan=replace(run.plan, options=Options(hold=Hold(HoldKind.SECONDS, 60.0))))
    assert "in 50s" in read_details(run)


async def test_cause_of_a_missing_member_is_in_the_headline_and_nowhere_else() -> None:
    note = "Pending: node-4 is NotReady"
    run = run_states.make_member_down_run(PodStep.SCHEDULED, note=note, cause="node-4 is NotReady")
    assert note in build_view(run).headline.message
    assert read_details(run).count(note) == 1


async def test_many_other_pods_are_counted() -> None:
    pod = run_states.make_drained_pods()[0]
    steps = [PodStep.DELETED] * 10 + [PodStep.TERMINATING] * 30
    pods = tuple(replace(pod, key=pod.key._replace(name=f"web-{n}"), step=step) for n, step in enumerate(steps))
    text = read_details(run_states.make_run_at_node_3(NodeStep.DRAIN, pods))
    assert "10 of 40" in text
    assert text.count("shop/web-") == 3


@pytest.mark.parametrize("members", [3, 5, 7, 9])
@pytest.mark.parametrize("width", [58, 78, 138])
async def test_every_chip_and_the_whole_sentence_fit(members: int, width: int) -> None:
    run = rename(STATES["scheduled"](), GKE)
    view = build_view(run, make_world(run, GKE, members, {0: ServerMode.UNREACHABLE}))
    (state,) = view.ensembles
    names = ShortNames(chip.name for chip in state.chips)
    lines = [to_plain_text(line) for line in header.build_ensemble_lines(view, width, 4, names)]
    assert max(map(len, lines)) <= width
    assert state.sentence in lines[-1]
    assert sum(line.count(mark) for line in lines for mark in "●★◌✖") == members


async def test_least_healthy_of_many_ensembles_stays_in_view() -> None:
    run = STATES["gates"]()
    view, lost = build_view(run), build_view(run, make_world(run, modes=dict.fromkeys(range(3), ServerMode.LOOKING)))
    states = [*view.ensembles * 7, *lost.ensembles]
    states = tuple(replace(state, key=state.key._replace(name=f"e{n}")) for n, state in enumerate(states))
    lines = [
        to_plain_text(x) for x in header.build_ensemble_lines(replace(view, ensembles=states), 78, 4, ShortNames())
    ]
    assert len(lines) == 4
    assert lines[0].startswith("e7")
    assert lines[-1].startswith("6 more")


def test_probe_counts_lost_writes_or_else_failed_reads() -> None:
    writing = ProbeSummary(5760, 3, 10.12, {}, (ProbeSession("default", "zk-0", "zk-0", 9, 0, 0.1, 0, 9, 1),))
    assert "1 lost write" in to_plain_text(header.format_probe(writing))
    assert "2 failed reads" in to_plain_text(header.format_probe(ProbeSummary(500, 2, 0.7)))


async def test_watched_budget_takes_priority_over_last_sample_until_its_watch_fails() -> None:
    run = STATES["scheduled"]()
    world, timeline = make_world(run), (make_sample(NOW - 60, 1),)
    budget = build_view(run, world, timeline=timeline).budget
    assert (budget.status.allowed, [sample.allowed for sample in budget.samples]) == (0, [1, 0])
    world.fail_source(SourceKind.BUDGETS, "forbidden", permanent=True)
    assert build_view(run, world, timeline=timeline).budget.status.allowed == 1
    assert not build_view(run, world).budget.is_known


async def test_missing_budget_is_reported() -> None:
    run = STATES["gates"]()
    world = make_world(run)
    world.remove(SourceKind.BUDGETS, "pdb-zk")
    assert "No PDB" in join_rows(pdb.build_rows(build_view(run, world), 30, 7))


def test_progress_bar_is_full_only_when_complete() -> None:
    assert [format_progress_bar(done, 10, 4) for done in (0, 4, 9.99, 10)] == ["▱▱▱▱", "▰▱▱▱", "▰▰▰▱", "▰▰▰▰"]


def test_lease_renewals_are_hidden_from_journal() -> None:
    assert (
        journal.build_rows([JournalEvent(1, TIMESTAMP, "renew", "renew the lease", is_routine=True)], verbose=True)
        == []
    )


def make_sample(at: float, allowed: int) -> BudgetSample:
    return BudgetSample(at, allowed, 2 + allowed, 2, 3, "default/zk-pdb")


def test_chart_draws_dip_shorter_than_one_column() -> None:
    samples = [make_sample(0, 1), make_sample(300.1, 0), make_sample(300.2, 1)]
    assert pdb.compute_column_minima(samples, 0, 600, 10) == [1, 1, 1, 1, 1, 0, 1, 1, 1, 1]


def test_chart_is_empty_outside_sampled_period() -> None:
    assert pdb.compute_column_minima([make_sample(20, 1)], 0, 30, 6) == [None, None, 1, 1]


def test_chart_draws_steps_and_eviction_markers() -> None:
    samples = [make_sample(0, 1), make_sample(30, 0), make_sample(50, 1)]
    rows = pdb.build_chart_rows(samples, [(30.0, "▼")], start=0, end=59, start_timestamp=TIMESTAMP, width=18)
    lines = [row.head.plain for row in rows]
    assert lines[:3] == ["  1 ┤─────╮    ╭─", "    │     │    │ ", "  0 ┤     ╰────╯ "]
    assert lines[3].index("▼") == lines[2].index("─")


def test_chart_scales_large_budget_and_reserves_bottom_line_for_zero() -> None:
    samples = [make_sample(0, 40), make_sample(20, 1), make_sample(40, 0)]
    rows = pdb.build_chart_rows(samples, [], start=0, end=59, start_timestamp=TIMESTAMP, width=18)
    lines = [row.head.plain for row in rows][: pdb.MAX_CHART_LEVELS + 1]
    assert lines[0].startswith(" 40 ┤─")
    assert lines[-1].startswith("  0 ┤")
    assert "─" in lines[-2]


def test_journal_text_is_escaped() -> None:
    lines = journal.build_rows([JournalEvent(1, TIMESTAMP, "reply", "429 [/red]\x1b[2J", "node-3")], verbose=False)
    assert join_rows(lines).endswith("429 [/red]␛[2J")
