"""What the wizard's panes say, without a screen."""

from __future__ import annotations

import re
from collections.abc import Sequence
from pathlib import Path

import pytest
from msgspec.structs import fields, replace

from tests.ui.fakes import NOW, WALL, World
from tests.ui.maintenance import run_states as states
from zktui.core.interfaces import ProbeSession, ProbeSummary
from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus, WeightedQuorum
from zktui.core.zookeeper.types import ServerMode
from zktui.maintenance.model.run import (
    POWERED_OFF_CONFIRMATION,
    BudgetSample,
    Finding,
    FindingLevel,
    GateName,
    GateStatus,
    Hold,
    HoldKind,
    JournalEvent,
    NodeStep,
    Options,
    PlanStep,
    PlanStepKind,
    PodStep,
    RunStatus,
)
from zktui.tui.maintenance import options, plan_view
from zktui.tui.maintenance.panels import gates, journal, pdb, safety, status_banner, steps, summary
from zktui.tui.maintenance.panels import pdb as chart
from zktui.tui.maintenance.panels import status_banner as figures
from zktui.tui.maintenance.panels.safety import Severity
from zktui.tui.support.format import format_duration, format_progress_bar, format_table
from zktui.tui.support.text import Span, to_plain_text
from zktui.tui.widgets.page import PageRow

HEALTHY = QuorumStatus(QuorumHealth.QUORUM, 3, 3, "zk-1", 12)


def said(rows: Sequence[PageRow]) -> str:
    return "\n".join(each.head.plain + each.body.plain for each in rows)


@pytest.mark.parametrize(
    ("seconds", "text"),
    [(0.21, "0.2 s"), (9.96, "10 s"), (59.4, "59 s"), (59.6, "1 min 00 s"), (192, "3 min 12 s"), (7500, "2 h 05 min")],
)
def test_a_span_reads_as_a_person_says_it(seconds: float, text: str) -> None:
    assert format_duration(seconds) == text


def test_a_bar_is_full_only_when_nothing_is_left() -> None:
    assert [format_progress_bar(done, 10, 4) for done in (0, 4, 9.99, 10)] == ["▱▱▱▱", "▰▱▱▱", "▰▰▰▱", "▰▰▰▰"]


def test_columns_of_a_table_are_as_wide_as_their_widest_cell() -> None:
    lines = format_table([["a", "1", "x"], ["long", "22", "yy"]], ("left", "right"))
    assert [to_plain_text(line) for line in lines] == ["a      1  x", "long  22  yy"]


@pytest.mark.parametrize(
    ("state", "light", "word"),
    [
        ("claim", Severity.SAFE, "WORKING"),
        ("gates", Severity.SAFE, "WORKING"),
        ("waiting", Severity.WAITING, "WAITING"),
        ("evict", Severity.WAITING, "WAITING"),
        ("leaving", Severity.WAITING, "WAITING"),
        ("placed", Severity.WAITING, "WAITING"),
        ("drained", Severity.SAFE, "WORKING"),
        ("hold", Severity.SAFE, "YOURS"),
        ("hold-waits", Severity.WAITING, "YOURS"),
        ("paused", Severity.WAITING, "PAUSED"),
        ("pausing", Severity.WAITING, "PAUSING"),
        ("aborting", Severity.WAITING, "STOPPING"),
        ("done", Severity.SAFE, "DONE"),
        ("aborted", Severity.BLOCKED, "ABORTED"),
        ("failed", Severity.BLOCKED, "FAILED"),
        *((f"blocked-{name.value}", Severity.BLOCKED, "BLOCKED") for name in GateName),
    ],
)
def test_one_word_for_every_state(state: str, light: Severity, word: str) -> None:
    told = safety.build_run_headline(states.STATES[state](), HEALTHY, NOW)
    assert (told.severity, told.label) == (light, word)
    assert told.message


@pytest.mark.parametrize("state", ["gates", "waiting", "paused", "hold", "blocked-budget"])
def test_a_lost_quorum_is_said_before_all_else(state: str) -> None:
    lost = QuorumStatus(QuorumHealth.NO_QUORUM, 3, 1, reason="no member leads")
    told = safety.build_run_headline(states.STATES[state](), lost, NOW)
    assert (told.severity, told.label) == (Severity.BLOCKED, "NO QUORUM")
    assert "no member leads" in told.message


def of(serving: int, voters: int = 3, health: QuorumHealth = QuorumHealth.QUORUM) -> QuorumStatus:
    return QuorumStatus(health, voters, serving, "zk-1", 12)


@pytest.mark.parametrize(
    ("state", "quorum", "light", "word", "figure"),
    [
        ("gates", of(3), Severity.SAFE, "SAFE", "1"),
        ("gates", of(5, 5), Severity.SAFE, "SAFE", "2"),
        ("blocked-landing", of(3), Severity.SAFE, "SAFE", "1"),
        ("placed", of(2), Severity.WAITING, "EXPOSED", "0"),
        ("hold-waits", of(2), Severity.WAITING, "EXPOSED", "0"),
        ("gates", of(2, 2), Severity.WAITING, "EXPOSED", "0"),
        ("gates", of(2), Severity.BLOCKED, "DANGER", "0"),
        ("placed", of(3, 5), Severity.BLOCKED, "DANGER", "0"),
        ("placed", of(1, 3, QuorumHealth.NO_QUORUM), Severity.BLOCKED, "NO QUORUM", "x"),
        ("gates", of(0, 3, QuorumHealth.UNKNOWN), Severity.WAITING, "UNKNOWN", "?"),
    ],
)
def test_how_many_may_be_lost_and_whether_that_is_as_it_should_be(
    state: str, quorum: QuorumStatus, light: Severity, word: str, figure: str
) -> None:
    told = safety.build_safety_indicator(states.STATES[state](), states.KEY, quorum)
    assert (told.severity, told.label, told.big_text) == (light, word, figure)


@pytest.mark.parametrize(
    ("servers", "lines"),
    [
        ((2, 3), ("2 and 3", "may each go")),
        ((3,), ("3", "may go")),
        ((2, 3, 4, 5, 6), ("5 servers", "may each go")),
        ((), ("more may", "be lost")),
    ],
)
def test_beside_none_stands_who_may_go_by_weight(servers: tuple[int, ...], lines: tuple[str, str]) -> None:
    quorum = replace(of(3), min_margin=0, weighted=WeightedQuorum(1, 0, servers))
    told = safety.build_safety_indicator(states.STATES["gates"](), states.KEY, quorum)
    assert (told.big_text, told.caption) == ("0", lines)


def test_without_an_ensemble_there_is_nothing_to_judge() -> None:
    assert safety.build_safety_indicator(states.STATES["gates"](), None, None) == safety.NO_ENSEMBLE_INDICATOR


@pytest.mark.parametrize("figure", [*"0123456789?x", "12"])
def test_a_large_figure_takes_three_lines_of_three_cells_each(figure: str) -> None:
    assert [len(line) for line in status_banner.render_big_text(figure)] == [3 * len(figure)] * 3


def spoken(lines: Sequence[Sequence[Span]]) -> list[str]:
    return [to_plain_text(line) for line in lines]


def test_the_figures_tell_quorum_budget_exposure_and_what_clients_felt() -> None:
    run = states.STATES["placed"]()
    felt = states.engine(run).probe
    assert spoken(figures.build_stats(run, of(2), sample(0, 0), felt, NOW)) == [
        "quorum 2/3 · budget allows 0",
        "exposed 0:07",
        "writes lost 0 · longest gap 0.1 s",
    ]
    assert spoken(figures.build_stats(states.STATES["gates"](), None, None, None, NOW)) == ["no member out"]


def test_a_node_that_is_over_keeps_its_members_when_the_run_is_taken_up() -> None:
    """What is left of its plan then is its name: that is not "no pods"."""
    run = states.STATES["hold"]()
    bare = tuple(replace(each, members=(), others=()) for each in run.plan.nodes)
    told = said(steps.build_rows(replace(run, plan=replace(run.plan, nodes=bare)), NOW))
    assert "node-3  zk-2" in told
    assert "node-4  no member" in told


@pytest.mark.parametrize("state", ["placed", "hold-waits"])
def test_a_run_that_was_taken_up_claims_no_times_that_it_does_not_know(state: str) -> None:
    run = states.STATES[state]()
    nodes = tuple(
        replace(each, pods=tuple(replace(pod, evicted_at=None, deleted_at=None) for pod in each.pods))
        for each in run.nodes
    )
    taken = replace(run, nodes=nodes)
    told = safety.build_run_headline(taken, of(2), NOW).message + said(gates.build_pane(taken, NOW)[1])
    assert " ago" not in told
    assert "away for" not in told
    assert "asking the server" not in told, "that is over"
    if state == "placed":
        assert "zk-2 is not back yet: Ready, looks for a leader." in told
        assert "✓ evicted   at a time not known" in told
        assert "✓ gone      at a time not known" in told


def test_a_node_that_was_skipped_is_not_counted_as_done() -> None:
    run = states.STATES["done"]()
    skipped = replace(run, nodes=(replace(run.nodes[0], step=NodeStep.SKIPPED), *run.nodes[1:]))
    told = safety.build_run_headline(skipped, HEALTHY, NOW)
    assert (told.severity, told.label) == (Severity.WAITING, "DONE")
    assert told.message == "All but node-4, which was skipped. No node is left cordoned by this run."


def test_a_pause_is_said_once() -> None:
    run = replace(states.STATES["placed"](), status=RunStatus.PAUSED, message="Paused")
    assert said(gates.build_pane(run, NOW)[1]).count("Paused") == 1


def test_a_quorum_that_is_not_known_is_no_figure() -> None:
    """Of voters that were not heard nobody knows whether they serve: 0/3 would be an outage."""
    run = states.STATES["gates"]()
    unknown = QuorumStatus(QuorumHealth.UNKNOWN, 3, 0, reason="nothing new from zk-0, zk-2")
    assert spoken(figures.build_stats(run, unknown, sample(0, 1), None, NOW))[0] == "quorum ?/3 · budget allows 1"
    unread = QuorumStatus(QuorumHealth.UNKNOWN, 0, 0, reason="the running configuration has not been read")
    assert spoken(figures.build_stats(run, unread, sample(0, 1), None, NOW))[0] == "quorum ?/? · budget allows 1"


def test_the_figures_fit_into_one_line_of_the_smallest_terminal() -> None:
    run = replace(states.STATES["placed"](), degraded_since=NOW - 754)
    felt = ProbeSummary(5760, 3, 10.12, {}, (ProbeSession("default", "zk-0", "zk-0", 9, 0, 0.1, 0, 9, 1),))
    line = " · ".join(spoken(figures.build_stats(run, of(2), sample(0, 0), felt, NOW, short=True)))
    assert "exposed 12:34" in line
    assert "writes lost 1" in line
    assert len(line) <= 78


def test_a_probe_that_only_reads_claims_nothing_about_writes() -> None:
    assert (
        to_plain_text(figures.format_client_impact(ProbeSummary(500, 2, 0.7))) == "reads failed 2 · longest gap 0.7 s"
    )


@pytest.mark.parametrize("state", ["claim", "gates", "drained", "hold", "uncordon"])
def test_unknown_is_not_safe(state: str) -> None:
    unknown = QuorumStatus(QuorumHealth.UNKNOWN, 3, 0, reason="the running configuration has not been read")
    told = safety.build_run_headline(states.STATES[state](), unknown, NOW)
    assert told.severity is Severity.WAITING
    assert "configuration" in told.message


def test_the_end_names_what_is_still_cordoned() -> None:
    assert "node-3 is still cordoned" in safety.build_run_headline(states.STATES["aborted"](), HEALTHY, NOW).message
    assert "No node is left cordoned" in safety.build_run_headline(states.STATES["done"](), HEALTHY, NOW).message


@pytest.mark.parametrize("name", GateName)
def test_a_blocked_gate_comes_first_with_its_reason_its_age_and_its_key(name: GateName) -> None:
    run = states.blocked(name)
    gate = run.blocked_gates[0]
    title, lines = gates.build_pane(run, NOW)
    first, *rest = said(lines).splitlines()
    assert title.startswith("Why zk-2 may not go")
    assert name.value in first
    assert gate.evidence in first
    assert gate.action is not None
    told = "\n".join(rest)
    assert "closed for 47 s" in told
    assert gate.remedy in told
    assert f"press {gates.ACTION_KEYS[gate.action.kind]} " in told
    assert gate.action.text in told
    others = [other.value for other in GateName if other is not name]
    assert all(f"✓ {other} " in told for other in others)


def test_what_zktui_can_do_itself_is_offered_on_its_own_key() -> None:
    run = states.gone_for_good()
    assert "press f  taint node-3 as out of service" in said(gates.build_pane(run, NOW)[1])
    offer = gates.find_remediation(run)
    assert offer is not None
    assert offer.confirmation == POWERED_OFF_CONFIRMATION
    assert gates.find_remediation(states.blocked(GateName.PLACEMENT)) is None


@pytest.mark.parametrize("state", ["gates", "hold", "blocked-quorum", "paused", "placed"])
def test_the_note_stands_above_all_else(state: str) -> None:
    run = replace(states.STATES[state](), note="disk of node-3, ann")
    assert said(gates.build_pane(run, NOW)[1]).startswith(" note  disk of node-3, ann")
    assert "disk of node-3, ann" in said(
        summary.build_rows(replace(states.ended(RunStatus.FAILED), note="disk of node-3, ann"))
    )


def test_a_member_that_does_not_leave_is_told_as_such() -> None:
    title, lines = gates.build_pane(states.stuck(), NOW)
    assert title == "zk-2 does not leave"
    assert "is its node alive?" in said(lines)
    assert safety.build_run_headline(states.stuck(), HEALTHY, NOW).label == "BLOCKED"


def test_a_pause_that_the_run_made_says_why() -> None:
    why = "someone uncordoned node-3 while it was drained: resume to cordon it again"
    run = replace(states.STATES["paused"](), message=f"Paused: {why}", reason=why)
    told = safety.build_run_headline(run, HEALTHY, NOW)
    assert told.label == "PAUSED"
    assert told.message.startswith("Someone uncordoned node-3")
    assert why in said(gates.build_pane(run, NOW)[1])


def test_what_only_keeps_the_lease_is_not_shown() -> None:
    assert journal.build_rows([JournalEvent(1, WALL, "renew", "renew the lease")]) == []


def test_a_waiting_gate_says_how_long_it_waits_and_what_would_open_it() -> None:
    waits = states.gate(
        GateName.BUDGET,
        GateStatus.WAITING,
        "zk-pdb allows 0",
        remedy="more of its pods become Ready",
        closed_since=NOW - 12,
    )
    told = said(gates.build_pane(states.at_the_gates(waits), NOW)[1])
    assert "zk-pdb allows 0 · waiting for 12 s" in told
    assert "What would open it: more of its pods become Ready" in told


def test_while_paused_an_uncordon_is_no_key_but_what_follows_a_resume() -> None:
    """The machine refuses it then: `u` must not be offered as if it worked."""
    held = replace(states.STATES["hold"](), status=RunStatus.PAUSED, message="Paused")
    told = said(gates.build_pane(held, NOW)[1])
    assert "resume, then u" in told
    assert "press u" not in told
    blocked = replace(states.blocked(GateName.PLACEMENT), status=RunStatus.PAUSED, message="Paused")
    told = said(gates.build_pane(blocked, NOW)[1])
    assert "resume, then u  uncordon node-4" in told
    assert "press u" not in told


def test_a_waiting_gate_shows_how_far_it_is() -> None:
    title, lines = gates.build_pane(states.waiting(), NOW)
    assert title == "Before zk-2 may go · evidence 0.4 s old"
    assert "4.2 of 10 s" in said(lines)


def test_evidence_that_grew_old_says_so_at_its_gate() -> None:
    _, lines = gates.build_pane(states.STATES["gates"](), NOW + 5)
    assert said(lines).count("5.4 s old") == len(GateName)


def test_a_member_on_its_way_shows_its_stations() -> None:
    text = said(gates.build_pane(states.STATES["placed"](), NOW)[1])
    assert "evicted   8.0 s ago" in text
    assert "placed    on node-4" in text
    assert "Ready, looks for a leader" in text


def test_hold_says_who_waits_and_which_key_ends_it() -> None:
    title, lines = gates.build_pane(states.hold(waits=True), NOW)
    text = said(lines)
    assert title == "node-3 is yours"
    assert "press u when you are done" in text
    assert "zk-2 has nowhere else to run" in text
    assert "1 min 00 s" in text


def test_a_hold_of_seconds_counts_down() -> None:
    run = states.hold()
    run = replace(run, plan=replace(run.plan, options=Options(hold=Hold(HoldKind.SECONDS, 60.0))))
    assert "uncordoned automatically in 51 s" in said(gates.build_pane(run, NOW)[1])


def test_steps_show_what_is_over_what_is_under_way_and_what_is_to_come() -> None:
    text = said(steps.build_rows(states.STATES["gates"](), NOW))
    assert "✓ node-4" in text
    assert "▸ node-3  zk-2" in text
    assert "✓ cordon" in text
    assert "▸ drain" in text
    assert "web-0" in text
    assert "node-2  zk-1 ★" in text
    order = ["claim", "cordon", "drain", "verify", "hold", "uncordon", "rejoin"]
    assert [text.index(f" {name}") for name in order] == sorted(text.index(f" {name}") for name in order)


def test_many_other_pods_are_counted_and_members_always_shown() -> None:
    run = states.STATES["gates"]()
    node = run.nodes[1]
    many = tuple(replace(node.pods[0], pod=node.pods[0].pod._replace(name=f"web-{n}")) for n in range(40))
    run = replace(run, nodes=(run.nodes[0], replace(node, pods=(*many, node.pods[-1])), *run.nodes[2:]))
    text = said(steps.build_rows(run, NOW))
    assert "40 of 40 other pods settled" in text
    assert "web-7" not in text
    assert "zk-2" in text


def sample(at: float, allowed: int) -> BudgetSample:
    return BudgetSample(at, allowed, 2 + allowed, 2, 3, "default/zk-pdb")


def test_a_dip_shorter_than_a_column_is_drawn() -> None:
    samples = [sample(0, 1), sample(300.1, 0), sample(300.2, 1)]
    assert chart.compute_column_minima(samples, 0, 600, 10) == [1, 1, 1, 1, 1, 0, 1, 1, 1, 1]


def test_the_chart_is_not_drawn_before_its_time() -> None:
    assert chart.compute_column_minima([sample(20, 1)], 0, 30, 6) == [None, None, 1, 1]


def test_the_chart_steps_between_its_lines_and_marks_who_moved() -> None:
    samples = [sample(0, 1), sample(30, 0), sample(50, 1)]
    rows = chart.build_chart_rows(samples, [(30.0, "▼")], start=0, end=59, start_timestamp=WALL, width=18)
    lines = [each.head.plain for each in rows]
    assert lines[:3] == ["  1 ┤─────╮    ╭─", "    │     │    │ ", "  0 ┤     ╰────╯ "]
    assert lines[3].index("▼") == lines[2].index("─")


def test_levels_of_a_large_budget_fit_into_few_lines_and_only_none_is_at_the_bottom() -> None:
    samples = [sample(0, 40), sample(20, 1), sample(40, 0)]
    rows = chart.build_chart_rows(samples, [], start=0, end=59, start_timestamp=WALL, width=18)
    lines = [each.head.plain for each in rows][: chart.MAX_CHART_LEVELS + 1]
    assert lines[0].startswith(" 40 ┤─")
    assert lines[-1].startswith("  0 ┤")
    assert "─" in lines[-2]


async def test_the_watched_budget_wins_over_the_last_reading() -> None:
    world = World()
    world.ensemble()
    world.budget(disruptions_allowed=0, current_healthy=2)
    view = world.store.get_view().ensembles[0]
    known = pdb.get_budget_status((sample(0, 1),), view.budgets)
    assert known is not None
    assert (known.allowed, known.current) == (0, 2)
    text = said(pdb.build_budget_rows(states.waiting(), (sample(NOW, 1),), view.budgets, NOW, WALL, 30))
    assert "  0 allowed disruptions" in text


def test_no_budget_is_said() -> None:
    assert "No budget covers these pods" in said(pdb.build_budget_rows(states.waiting(), (), (), NOW, WALL, 30))


async def test_the_ensemble_shows_who_goes_who_is_silent_and_who_is_not_known() -> None:
    world = World()
    world.ensemble()
    world.poll(ServerMode.FOLLOWER, ServerMode.LEADER, ServerMode.FOLLOWER, errors={0: "timed out"})
    members = world.store.get_view().ensembles[0].members
    text = said(pdb.build_member_rows(members, states.STATES["gates"](), NOW, 40))
    silent, leader, going = text.splitlines()
    assert "not serving" in silent
    assert "★ leader" in leader
    assert "going next" in going
    old = said(pdb.build_member_rows(members, None, NOW + 60, 40))
    assert old.count("not known") == 3


async def test_long_node_names_leave_room_for_the_state() -> None:
    world = World()
    world.ensemble()
    world.nodes("ip-10-20-30-40.eu-central-1.compute.internal")
    pod = world.pod(0, "ip-10-20-30-40.eu-central-1.compute.internal")
    members = [replace(member, pod=pod) for member in world.store.get_view().ensembles[0].members[:1]]
    line = said(pdb.build_member_rows(members, None, NOW, 36))
    assert len(line) <= 36
    assert line.endswith("in sync")


async def test_the_younger_of_two_answers_is_shown() -> None:
    world = World()
    world.ensemble()
    view = world.store.get_view().ensembles[0]
    newer = replace(view.members[0], report=replace(view.members[0].report, at=NOW + 1, mode=ServerMode.LOOKING))
    older = replace(view.members[1], report=replace(view.members[1].report, at=NOW - 1, mode=ServerMode.LOOKING))
    shown = pdb.merge_member_reports(view, (newer, older))
    assert [member.role for member in shown] == [ServerMode.LOOKING, ServerMode.LEADER, ServerMode.FOLLOWER]


async def test_answers_without_a_configuration_still_count_as_voters() -> None:
    """The engine's own readings do not always hold the configuration; quorum must not flicker with them."""
    world = World()
    world.ensemble()
    view = world.store.get_view().ensembles[0]
    read = [replace(m, server=None, report=replace(m.report, at=NOW + 0.5)) for m in view.members]
    judged = pdb.evaluate_current_quorum(view, pdb.merge_member_reports(view, read), NOW + 1)
    assert judged is not None
    assert (judged.health, judged.serving, judged.voters) == (QuorumHealth.QUORUM, 3, 3)


def test_the_summary_tells_times_and_how_to_finish_by_hand() -> None:
    failed = said(summary.build_rows(states.ended(RunStatus.FAILED)))
    assert "zk-2 did not come back within 5 min" in failed
    assert "kubectl uncordon node-3" in failed
    assert "looks for a leader since 4 min 20 s" in failed
    done = said(summary.build_rows(states.ended(RunStatus.DONE)))
    assert "zk-2  node-3 → node-4  away for 15 s" in done
    assert "No node is left cordoned" in done
    assert "kubectl" not in done


@pytest.mark.parametrize(
    ("level", "light", "word"),
    [
        (None, Severity.SAFE, "READY"),
        (FindingLevel.WARN, Severity.WAITING, "READY"),
        (FindingLevel.STOP, Severity.BLOCKED, "STOP"),
    ],
)
def test_a_review_in_one_word(level: FindingLevel | None, light: Severity, word: str) -> None:
    told = plan_view.build_plan_headline(states.review(level))
    assert (told.severity, told.label) == (light, word)


def test_a_run_that_would_stand_before_its_first_gate_is_not_ready() -> None:
    closed = Finding(
        FindingLevel.WARN, "The run would wait before evicting zk-1: 2 of 3 voters serve", "", "gate-closed"
    )
    told = plan_view.build_plan_headline(replace(states.review(None), findings=(closed,)))
    assert (told.severity, told.label) == (Severity.WAITING, "NOT NOW")
    assert "2 of 3 voters serve" in told.message


@pytest.mark.parametrize("narrow", [False, True])
def test_a_review_shows_order_reasons_findings_and_what_would_unblock(narrow: bool) -> None:
    text = said(plan_view.build_rows(states.review(FindingLevel.STOP), narrow))
    order = [text.index(f"{number}  node-{node}") for number, node in enumerate((4, 3, 1, 2), 1)]
    assert order == sorted(order)
    assert "one election instead of two" in text
    assert "--delete-emptydir-data" in text
    assert text.index("web-0 uses emptyDir") < text.index("zk-hs lists Ready pods only")
    assert "waits for uncordon" in text
    assert "node-1: anti-affinity: zk-0 is there" in text
    assert "1 evicted, 1 stay, 1 refused" in text
    told = text[text.index(" Other pods") :].splitlines()[1:4]
    assert [line.split() for line in told] == [
        ["node-3", "refused", "web-0"],
        ["evicted", "web-1"],
        ["stay", "proxy-x1"],
    ]
    assert "1 → 0" in text
    assert "ignore-daemonsets" in text


def test_a_review_counts_each_step_on_paper() -> None:
    lines = said(plan_view.build_simulation_rows(states.steps())).splitlines()
    assert lines[0].split() == ["BUDGET", "SERVING"]
    assert [line.split()[0] for line in lines[1:]] == [str(n) for n in range(1, len(lines))]
    assert "cordon node-1 ahead" in lines[4]
    assert "evict web-1 from node-3" in lines[7]
    assert lines[7].rstrip().endswith("0: waits")
    assert lines[8].split("   ")[-1].strip() == "2, majority 2"
    assert "1 → 0" in lines[8]
    assert "zk-2 is back on node-4" in lines[9]
    assert "0 → 1" in lines[9]


def test_other_pods_are_counted_on_paper_and_those_that_wait_are_not() -> None:
    waits = PlanStep("node-3", PlanStepKind.EVICT, "web-9", "shop", allowed_before=0, waits_for_pdb=True)
    many = [PlanStep("node-3", PlanStepKind.EVICT, f"web-{n}", "shop") for n in range(3)]
    lines = said(plan_view.build_simulation_rows([*many, waits, many[0]])).splitlines()[1:]
    assert len(lines) == 3
    assert "3 other pods" in lines[0]
    assert "web-9" in lines[1]
    assert "web-0" in lines[2]


def test_a_review_says_who_feels_it_and_whether_a_session_may_end() -> None:
    text = said(plan_view.build_rows(states.review(), narrow=False))
    assert "zk-2  31 connections, 6 watches, 2 ephemeral znodes" in text
    assert "zk-0  9 connections" in text
    assert "about 4.0 s; a session may time out after 6.0 s." in text
    tight = said(plan_view.build_rows(replace(states.review(), expected_gap=6.0), narrow=False))
    assert " · A client is without its member for about 6.0 s; a session may time out after 6.0 s: one with" in tight
    silent = replace(states.member(0), connections=None, watches=None, ephemerals=None)
    base = states.review()
    short = replace(base, nodes=(replace(base.nodes[1], members=(silent,)),), expected_gap=8.0)
    text = said(plan_view.build_rows(short, narrow=False))
    assert "zk-0  not reported" in text
    assert "some may expire, and their ephemeral znodes go too" in text


def test_a_review_says_what_the_order_saves_and_what_is_cordoned_ahead() -> None:
    base = states.review()
    text = said(plan_view.build_rows(base, narrow=False))
    assert "2 evictions and 1 election less" in text
    assert "node-1 cordoned ahead, right before node-3." in text
    assert "c to leave that out" in text
    without = replace(base, options=replace(base.options, cordon_ahead=False), nodes=(base.nodes[2],))
    text = said(plan_view.build_rows(without, narrow=False))
    assert "c to cordon ahead where there is room" in text
    assert "no-cordon-ahead" in text


def test_every_option_that_was_changed_is_said() -> None:
    chosen = Options(
        force=True,
        cordon_ahead=False,
        keep_node=True,
        probe=False,
        probe_writes=True,
        spare=2,
        dwell=30.0,
        skip_wait_for_delete_timeout=60,
        pod_selector="tier=5",
    )
    text = said(plan_view.build_option_rows(chosen))
    for words in (
        "force",
        "no-cordon-ahead",
        "keep-node",
        "no-probe",
        "probe-writes",
        "--spare=2",
        "--dwell=30 ",
        "--skip-wait-for-delete-timeout=60",
        "--pod-selector=tier=5",
    ):
        assert words in text
    quiet = said(plan_view.build_option_rows(Options()))
    assert not any(words in quiet for words in ("force", "probe", "spare", "dwell", "ahead", "skip"))


ELSEWHERE = {"selector": "by label, where nodes are chosen", "dry-run": "every review is one"}
"""Options of kubectl drain that have no line of their own, and where the wizard has them."""


def test_every_option_that_is_compared_with_kubectl_drain_has_a_line() -> None:
    table = (Path(__file__).parents[3] / "docs" / "drain.md").read_text().splitlines()
    named = {name for line in table if line.startswith("| ") for name in re.findall(r"`--([a-z-]+)", line)}
    assert {"pod-selector", "grace-period", "force"} <= named
    assert named - {"plan"} <= {choice.name for choice in options.OPTION_EDITORS} | set(ELSEWHERE)


def test_every_option_of_a_run_has_a_line() -> None:
    names = {field.name.replace("_", "-") for field in fields(Options)}
    assert names - {"acknowledged"} == {choice.name for choice in options.OPTION_EDITORS}


@pytest.mark.parametrize("choice", options.OPTION_EDITORS, ids=lambda choice: choice.name)
def test_each_option_goes_through_its_values_and_says_each(choice: options.OptionEditor) -> None:
    values = list(choice.list_presets(Options()))
    if choice.with_text is not None:
        values.append(choice.with_text(Options(), "tier=5"))
        assert choice.get_text(values[-1]) == "tier=5"
    assert Options() in values
    assert len({choice.format_value(each) for each in values}) == len(values) > 1
    if choice.with_seconds is not None:
        assert choice.get_seconds is not None
        assert choice.get_seconds(choice.with_seconds(Options(), 45)) == 45


def test_what_has_to_be_acknowledged_is_said_first() -> None:
    base = states.review(FindingLevel.INFO)
    told = plan_view.build_plan_headline(base)
    assert (told.severity, told.label) == (Severity.WAITING, "READ THIS")
    assert told.message.startswith("No budget covers zk")
    assert "k to continue anyway" in said(plan_view.build_finding_rows(base))
    known = replace(base, options=replace(base.options, acknowledged=frozenset({"no-budget"})))
    assert plan_view.build_plan_headline(known).label == "READY"
    assert "acknowledged by you" in said(plan_view.build_finding_rows(known))


def test_a_journal_line_from_outside_stays_text() -> None:
    lines = journal.build_rows([JournalEvent(1, WALL, "reply", "429 [/red]\x1b[2J", "node-3")])
    assert said(lines).endswith("429 [/red]␛[2J")


@pytest.mark.parametrize("step", [step for step in NodeStep if step not in (NodeStep.PENDING,)])
@pytest.mark.parametrize("pod", list(PodStep))
def test_no_state_is_without_words(step: NodeStep, pod: PodStep) -> None:
    """Whatever the engine's state machine can be in, every pane has something to say."""
    run = states.at_node_3(step, (*states.others_gone(), states.zk2(pod, evicted_at=NOW - 3)))
    title, lines = gates.build_pane(run, NOW)
    assert title
    assert said(lines).strip()
    assert "node-3" in said(steps.build_rows(run, NOW))
    assert safety.build_run_headline(run, HEALTHY, NOW).message
