"""Tests for the content of the wizard's panels, without a screen."""

from __future__ import annotations

import re
from collections.abc import Sequence
from pathlib import Path

import pytest
from msgspec.structs import fields, replace

from tests.ui.fakes import NOW, TIMESTAMP, FakeWorld
from tests.ui.helpers import join_rows
from tests.ui.maintenance import run_states
from zktui.core.interfaces import ProbeSession, ProbeSummary
from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus, WeightedQuorum
from zktui.core.zookeeper.types import ServerMode
from zktui.maintenance.model.client_impact import ClientImpact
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
from zktui.tui.maintenance.panels.safety import Severity
from zktui.tui.support.format import format_progress_bar, format_table
from zktui.tui.support.text import Span, to_plain_text
from zktui.util.text import format_duration

HEALTHY = QuorumStatus(QuorumHealth.QUORUM, 3, 3, "zk-1", 12)


@pytest.mark.parametrize(
    ("seconds", "text"),
    [(0.21, "0.2 s"), (9.96, "10 s"), (59.4, "59 s"), (59.6, "1 min 00 s"), (192, "3 min 12 s"), (7500, "2 h 05 min")],
)
def test_format_duration_uses_readable_units(seconds: float, text: str) -> None:
    assert format_duration(seconds) == text


def test_progress_bar_is_full_only_when_complete() -> None:
    assert [format_progress_bar(done, 10, 4) for done in (0, 4, 9.99, 10)] == ["▱▱▱▱", "▰▱▱▱", "▰▰▰▱", "▰▰▰▰"]


def test_table_columns_are_as_wide_as_widest_cell() -> None:
    lines = format_table([["a", "1", "x"], ["long", "22", "yy"]], ("left", "right"))
    assert [to_plain_text(line) for line in lines] == ["a      1  x", "long  22  yy"]


@pytest.mark.parametrize(
    ("state", "severity", "label"),
    [
        ("acquire", Severity.SAFE, "WORKING"),
        ("gates", Severity.SAFE, "WORKING"),
        ("waiting", Severity.WAITING, "WAITING"),
        ("evict", Severity.WAITING, "WAITING"),
        ("terminating", Severity.WAITING, "WAITING"),
        ("scheduled", Severity.WAITING, "WAITING"),
        ("drained", Severity.SAFE, "WORKING"),
        ("hold", Severity.SAFE, "YOURS"),
        ("hold-unschedulable", Severity.WAITING, "YOURS"),
        ("paused", Severity.WAITING, "PAUSED"),
        ("pausing", Severity.WAITING, "PAUSING"),
        ("aborting", Severity.WAITING, "STOPPING"),
        ("done", Severity.SAFE, "DONE"),
        ("aborted", Severity.BLOCKED, "ABORTED"),
        ("failed", Severity.BLOCKED, "FAILED"),
        *((f"blocked-{name.value}", Severity.BLOCKED, "BLOCKED") for name in GateName),
    ],
)
def test_run_headline_label_and_severity_for_each_state(state: str, severity: Severity, label: str) -> None:
    headline = safety.build_run_headline(run_states.STATES[state](), HEALTHY, NOW)
    assert (headline.severity, headline.label) == (severity, label)
    assert headline.message


@pytest.mark.parametrize("state", ["gates", "waiting", "paused", "hold", "blocked-budget"])
def test_quorum_loss_takes_priority_in_headline(state: str) -> None:
    lost = QuorumStatus(QuorumHealth.NO_QUORUM, 3, 1, reason="no member leads")
    headline = safety.build_run_headline(run_states.STATES[state](), lost, NOW)
    assert (headline.severity, headline.label) == (Severity.BLOCKED, "NO QUORUM")
    assert "no member leads" in headline.message


def make_quorum(serving: int, voters: int = 3, health: QuorumHealth = QuorumHealth.QUORUM) -> QuorumStatus:
    return QuorumStatus(health, voters, serving, "zk-1", 12)


@pytest.mark.parametrize(
    ("state", "quorum", "severity", "label", "big_text"),
    [
        ("gates", make_quorum(3), Severity.SAFE, "SAFE", "1"),
        ("gates", make_quorum(5, 5), Severity.SAFE, "SAFE", "2"),
        ("blocked-landing", make_quorum(3), Severity.SAFE, "SAFE", "1"),
        ("scheduled", make_quorum(2), Severity.WAITING, "EXPOSED", "0"),
        ("hold-unschedulable", make_quorum(2), Severity.WAITING, "EXPOSED", "0"),
        ("gates", make_quorum(2, 2), Severity.WAITING, "EXPOSED", "0"),
        ("gates", make_quorum(2), Severity.BLOCKED, "DANGER", "0"),
        ("scheduled", make_quorum(3, 5), Severity.BLOCKED, "DANGER", "0"),
        ("scheduled", make_quorum(1, 3, QuorumHealth.NO_QUORUM), Severity.BLOCKED, "NO QUORUM", "x"),
        ("gates", make_quorum(0, 3, QuorumHealth.UNKNOWN), Severity.WAITING, "UNKNOWN", "?"),
    ],
)
def test_safety_indicator_shows_margin_and_whether_loss_is_planned(
    state: str, quorum: QuorumStatus, severity: Severity, label: str, big_text: str
) -> None:
    indicator = safety.build_safety_indicator(run_states.STATES[state](), run_states.ENSEMBLE_KEY, quorum)
    assert (indicator.severity, indicator.label, indicator.big_text) == (severity, label, big_text)


@pytest.mark.parametrize(
    ("servers", "lines"),
    [
        ((2, 3), ("2 and 3", "may each go")),
        ((3,), ("3", "may go")),
        ((2, 3, 4, 5, 6), ("5 servers", "may each go")),
        ((), ("more may", "be lost")),
    ],
)
def test_zero_margin_caption_lists_servers_removable_by_weight(
    servers: tuple[int, ...], lines: tuple[str, str]
) -> None:
    quorum = replace(make_quorum(3), min_margin=0, weighted=WeightedQuorum(1, 0, servers))
    indicator = safety.build_safety_indicator(run_states.STATES["gates"](), run_states.ENSEMBLE_KEY, quorum)
    assert (indicator.big_text, indicator.caption) == ("0", lines)


def test_safety_indicator_without_ensemble_is_placeholder() -> None:
    assert safety.build_safety_indicator(run_states.STATES["gates"](), None, None) == safety.NO_ENSEMBLE_INDICATOR


@pytest.mark.parametrize("big_text", [*"0123456789?x", "12"])
def test_big_text_takes_three_lines_of_three_cells_per_character(big_text: str) -> None:
    assert [len(line) for line in status_banner.render_big_text(big_text)] == [3 * len(big_text)] * 3


def to_plain_lines(lines: Sequence[Sequence[Span]]) -> list[str]:
    return [to_plain_text(line) for line in lines]


def test_stats_show_quorum_budget_exposure_and_client_impact() -> None:
    run = run_states.STATES["scheduled"]()
    probe = run_states.make_engine(run).probe
    assert to_plain_lines(status_banner.build_stats(run, make_quorum(2), make_sample(0, 0), probe, NOW)) == [
        "quorum 2/3 · budget allows 0",
        "exposed 0:07",
        "writes lost 0 · longest gap 0.1 s",
    ]
    assert to_plain_lines(status_banner.build_stats(run_states.STATES["gates"](), None, None, None, NOW)) == [
        "no member out"
    ]


def test_finished_node_keeps_its_members_after_resume() -> None:
    """After a resume, the plan of a finished node has only the node's name. That does not mean that it had no pods."""
    run = run_states.STATES["hold"]()
    bare_nodes = tuple(replace(node_plan, members=(), others=()) for node_plan in run.plan.nodes)
    text = join_rows(steps.build_rows(replace(run, plan=replace(run.plan, nodes=bare_nodes)), NOW))
    assert "node-3  zk-2" in text
    assert "node-4  no member" in text


@pytest.mark.parametrize("state", ["scheduled", "hold-unschedulable"])
def test_resumed_run_does_not_invent_unknown_times(state: str) -> None:
    run = run_states.STATES[state]()
    nodes = tuple(
        replace(node_run, pods=tuple(replace(pod, evicted_at=None, deleted_at=None) for pod in node_run.pods))
        for node_run in run.nodes
    )
    resumed = replace(run, nodes=nodes)
    headline = safety.build_run_headline(resumed, make_quorum(2), NOW)
    text = headline.message + join_rows(gates.build_pane(resumed, NOW)[1])
    assert " ago" not in text
    assert "away for" not in text
    assert "asking the server" not in text, "the eviction request has completed"
    if state == "scheduled":
        assert "zk-2 is not back yet: Ready, looks for a leader." in text
        assert "✓ evicted   at a time not known" in text
        assert "✓ gone      at a time not known" in text


def test_skipped_node_is_not_counted_as_done() -> None:
    run = run_states.STATES["done"]()
    skipped = replace(run, nodes=(replace(run.nodes[0], step=NodeStep.SKIPPED), *run.nodes[1:]))
    headline = safety.build_run_headline(skipped, HEALTHY, NOW)
    assert (headline.severity, headline.label) == (Severity.WAITING, "DONE")
    assert headline.message == "All but node-4, which was skipped. No node is left cordoned by this run."


def test_pause_is_mentioned_once() -> None:
    run = replace(run_states.STATES["scheduled"](), status=RunStatus.PAUSED, message="Paused")
    assert join_rows(gates.build_pane(run, NOW)[1]).count("Paused") == 1


def test_unknown_quorum_shows_question_mark_instead_of_count() -> None:
    """Voters without a recent report may still be serving, and "0/3" would indicate an outage."""
    run = run_states.STATES["gates"]()
    unknown = QuorumStatus(QuorumHealth.UNKNOWN, 3, 0, reason="nothing new from zk-0, zk-2")
    lines = to_plain_lines(status_banner.build_stats(run, unknown, make_sample(0, 1), None, NOW))
    assert lines[0] == "quorum ?/3 · budget allows 1"
    no_config = QuorumStatus(QuorumHealth.UNKNOWN, 0, 0, reason="the running configuration has not been read")
    lines = to_plain_lines(status_banner.build_stats(run, no_config, make_sample(0, 1), None, NOW))
    assert lines[0] == "quorum ?/? · budget allows 1"


def test_short_stats_fit_on_one_line_of_80_columns() -> None:
    run = replace(run_states.STATES["scheduled"](), degraded_since=NOW - 754)
    probe = ProbeSummary(5760, 3, 10.12, {}, (ProbeSession("default", "zk-0", "zk-0", 9, 0, 0.1, 0, 9, 1),))
    line = " · ".join(
        to_plain_lines(status_banner.build_stats(run, make_quorum(2), make_sample(0, 0), probe, NOW, short=True))
    )
    assert "exposed 12:34" in line
    assert "writes lost 1" in line
    assert len(line) <= 78


def test_read_only_probe_reports_no_write_stats() -> None:
    impact = status_banner.format_client_impact(ProbeSummary(500, 2, 0.7))
    assert to_plain_text(impact) == "reads failed 2 · longest gap 0.7 s"


@pytest.mark.parametrize("state", ["acquire", "gates", "drained", "hold", "uncordon"])
def test_unknown_quorum_is_not_shown_as_safe(state: str) -> None:
    unknown = QuorumStatus(QuorumHealth.UNKNOWN, 3, 0, reason="the running configuration has not been read")
    headline = safety.build_run_headline(run_states.STATES[state](), unknown, NOW)
    assert headline.severity is Severity.WAITING
    assert "configuration" in headline.message


def test_final_headline_names_nodes_left_cordoned() -> None:
    assert "node-3 is still cordoned" in safety.build_run_headline(run_states.STATES["aborted"](), HEALTHY, NOW).message
    assert "No node is left cordoned" in safety.build_run_headline(run_states.STATES["done"](), HEALTHY, NOW).message


@pytest.mark.parametrize("name", GateName)
def test_blocked_gate_is_listed_first_with_reason_age_and_key(name: GateName) -> None:
    run = run_states.make_blocked_run(name)
    gate = run.blocked_gates[0]
    title, lines = gates.build_pane(run, NOW)
    first, *rest = join_rows(lines).splitlines()
    assert title.startswith("Why zk-2 may not go")
    assert name.value in first
    assert gate.evidence in first
    assert gate.action is not None
    text = "\n".join(rest)
    assert "closed for 47 s" in text
    assert gate.remedy in text
    assert f"press {gates.ACTION_KEYS[gate.action.kind]} " in text
    assert gate.action.text in text
    others = [other.value for other in GateName if other is not name]
    assert all(f"✓ {other} " in text for other in others)


def test_remediation_is_offered_on_f_key() -> None:
    run = run_states.make_dead_node_run()
    assert "press f  taint node-3 as out of service" in join_rows(gates.build_pane(run, NOW)[1])
    remediation = gates.find_remediation(run)
    assert remediation is not None
    assert remediation.confirmation == POWERED_OFF_CONFIRMATION
    assert gates.find_remediation(run_states.make_blocked_run(GateName.PLACEMENT)) is None


@pytest.mark.parametrize("state", ["gates", "hold", "blocked-quorum", "paused", "scheduled"])
def test_note_is_shown_first(state: str) -> None:
    run = replace(run_states.STATES[state](), note="disk of node-3, ann")
    assert join_rows(gates.build_pane(run, NOW)[1]).startswith(" note  disk of node-3, ann")
    assert "disk of node-3, ann" in join_rows(
        summary.build_rows(replace(run_states.make_ended_run(RunStatus.FAILED), note="disk of node-3, ann"))
    )


def test_member_stuck_terminating_is_shown_as_blocked() -> None:
    title, lines = gates.build_pane(run_states.make_stuck_run(), NOW)
    assert title == "zk-2 does not leave"
    assert "is its node alive?" in join_rows(lines)
    assert safety.build_run_headline(run_states.make_stuck_run(), HEALTHY, NOW).label == "BLOCKED"


def test_automatic_pause_shows_reason() -> None:
    reason = "someone uncordoned node-3 while it was drained: resume to cordon it again"
    run = replace(run_states.STATES["paused"](), message=f"Paused: {reason}", reason=reason)
    headline = safety.build_run_headline(run, HEALTHY, NOW)
    assert headline.label == "PAUSED"
    assert headline.message.startswith("Someone uncordoned node-3")
    assert reason in join_rows(gates.build_pane(run, NOW)[1])


def test_lease_renewals_are_hidden_from_journal() -> None:
    assert journal.build_rows([JournalEvent(1, TIMESTAMP, "renew", "renew the lease")]) == []


def test_waiting_gate_shows_wait_time_and_remedy() -> None:
    waiting_gate = run_states.make_gate(
        GateName.BUDGET,
        GateStatus.WAITING,
        "zk-pdb allows 0",
        remedy="more of its pods become Ready",
        closed_since=NOW - 12,
    )
    text = join_rows(gates.build_pane(run_states.make_run_at_gate(waiting_gate), NOW)[1])
    assert "zk-pdb allows 0 · waiting for 12 s" in text
    assert "What would open it: more of its pods become Ready" in text


def test_paused_run_offers_uncordon_only_after_resume() -> None:
    """The state machine rejects an uncordon while paused, so `u` must not be offered as if it worked."""
    held = replace(run_states.STATES["hold"](), status=RunStatus.PAUSED, message="Paused")
    text = join_rows(gates.build_pane(held, NOW)[1])
    assert "resume, then u" in text
    assert "press u" not in text
    blocked = replace(run_states.make_blocked_run(GateName.PLACEMENT), status=RunStatus.PAUSED, message="Paused")
    text = join_rows(gates.build_pane(blocked, NOW)[1])
    assert "resume, then u  uncordon node-4" in text
    assert "press u" not in text


def test_waiting_gate_shows_progress() -> None:
    title, lines = gates.build_pane(run_states.make_waiting_run(), NOW)
    assert title == "Before zk-2 may go · evidence 0.4 s old"
    assert "4.2 of 10 s" in join_rows(lines)


def test_stale_evidence_shows_age_at_each_gate() -> None:
    _, lines = gates.build_pane(run_states.STATES["gates"](), NOW + 5)
    assert join_rows(lines).count("5.4 s old") == len(GateName)


def test_moving_member_shows_each_stage() -> None:
    text = join_rows(gates.build_pane(run_states.STATES["scheduled"](), NOW)[1])
    assert "evicted   8.0 s ago" in text
    assert "placed    on node-4" in text
    assert "Ready, looks for a leader" in text


def test_hold_names_waiting_member_and_uncordon_key() -> None:
    title, lines = gates.build_pane(run_states.make_hold_run(unschedulable=True), NOW)
    text = join_rows(lines)
    assert title == "node-3 is yours"
    assert "press u when you are done" in text
    assert "zk-2 has nowhere else to run" in text
    assert "1 min 00 s" in text


def test_timed_hold_counts_down() -> None:
    run = run_states.make_hold_run()
    run = replace(run, plan=replace(run.plan, options=Options(hold=Hold(HoldKind.SECONDS, 60.0))))
    assert "uncordoned automatically in 51 s" in join_rows(gates.build_pane(run, NOW)[1])


def test_steps_show_finished_current_and_pending_work() -> None:
    text = join_rows(steps.build_rows(run_states.STATES["gates"](), NOW))
    assert "✓ node-4" in text
    assert "▸ node-3  zk-2" in text
    assert "✓ cordon" in text
    assert "▸ drain" in text
    assert "web-0" in text
    assert "node-2  zk-1 ★" in text
    order = ["claim", "cordon", "drain", "verify", "hold", "uncordon", "rejoin"]
    assert [text.index(f" {name}") for name in order] == sorted(text.index(f" {name}") for name in order)


def test_many_other_pods_are_summarized_but_members_are_listed() -> None:
    run = run_states.STATES["gates"]()
    node = run.nodes[1]
    other_pods = tuple(replace(node.pods[0], pod=node.pods[0].pod._replace(name=f"web-{n}")) for n in range(40))
    run = replace(run, nodes=(run.nodes[0], replace(node, pods=(*other_pods, node.pods[-1])), *run.nodes[2:]))
    text = join_rows(steps.build_rows(run, NOW))
    assert "40 of 40 other pods settled" in text
    assert "web-7" not in text
    assert "zk-2" in text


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


async def test_watched_budget_takes_priority_over_last_sample() -> None:
    world = FakeWorld()
    world.set_ensemble()
    world.set_budget(disruptions_allowed=0, current_healthy=2)
    view = world.store.get_view().ensembles[0]
    status = pdb.get_budget_status((make_sample(0, 1),), view.budgets)
    assert status is not None
    assert (status.allowed, status.current) == (0, 2)
    text = join_rows(
        pdb.build_budget_rows(run_states.make_waiting_run(), (make_sample(NOW, 1),), view.budgets, NOW, TIMESTAMP, 30)
    )
    assert "  0 allowed disruptions" in text


def test_missing_budget_is_reported() -> None:
    assert "No budget covers these pods" in join_rows(
        pdb.build_budget_rows(run_states.make_waiting_run(), (), (), NOW, TIMESTAMP, 30)
    )


async def test_member_rows_show_next_unreachable_and_unknown_members() -> None:
    world = FakeWorld()
    world.set_ensemble()
    world.poll(ServerMode.FOLLOWER, ServerMode.LEADER, ServerMode.FOLLOWER, errors={0: "timed out"})
    members = world.store.get_view().ensembles[0].members
    text = join_rows(pdb.build_member_rows(members, run_states.STATES["gates"](), NOW, 40))
    unreachable, leader, next_member = text.splitlines()
    assert "not serving" in unreachable
    assert "★ leader" in leader
    assert "going next" in next_member
    stale_text = join_rows(pdb.build_member_rows(members, None, NOW + 60, 40))
    assert stale_text.count("not known") == 3


async def test_long_node_names_leave_room_for_member_state() -> None:
    world = FakeWorld()
    world.set_ensemble()
    world.set_nodes("ip-10-20-30-40.eu-central-1.compute.internal")
    pod = world.make_pod(0, "ip-10-20-30-40.eu-central-1.compute.internal")
    members = [replace(member, pod=pod) for member in world.store.get_view().ensembles[0].members[:1]]
    line = join_rows(pdb.build_member_rows(members, None, NOW, 36))
    assert len(line) <= 36
    assert line.endswith("in sync")


async def test_newer_member_report_wins() -> None:
    world = FakeWorld()
    world.set_ensemble()
    view = world.store.get_view().ensembles[0]
    newer = replace(view.members[0], report=replace(view.members[0].report, at=NOW + 1, mode=ServerMode.LOOKING))
    older = replace(view.members[1], report=replace(view.members[1].report, at=NOW - 1, mode=ServerMode.LOOKING))
    merged = pdb.merge_member_reports(view, (newer, older))
    assert [member.role for member in merged] == [ServerMode.LOOKING, ServerMode.LEADER, ServerMode.FOLLOWER]


async def test_members_reported_without_configuration_still_count_as_voters() -> None:
    """The engine's own observations do not always include the configuration. The quorum must not flicker with them."""
    world = FakeWorld()
    world.set_ensemble()
    view = world.store.get_view().ensembles[0]
    observed = [replace(m, server=None, report=replace(m.report, at=NOW + 0.5)) for m in view.members]
    quorum = pdb.evaluate_current_quorum(view, pdb.merge_member_reports(view, observed), NOW + 1)
    assert quorum is not None
    assert (quorum.health, quorum.serving, quorum.voters) == (QuorumHealth.QUORUM, 3, 3)


def test_summary_shows_durations_and_manual_cleanup_commands() -> None:
    failed = join_rows(summary.build_rows(run_states.make_ended_run(RunStatus.FAILED)))
    assert "zk-2 did not come back within 5 min" in failed
    assert "kubectl uncordon node-3" in failed
    assert "looks for a leader since 4 min 20 s" in failed
    done = join_rows(summary.build_rows(run_states.make_ended_run(RunStatus.DONE)))
    assert "zk-2  node-3 → node-4  away for 15 s" in done
    assert "No node is left cordoned" in done
    assert "kubectl" not in done


@pytest.mark.parametrize(
    ("level", "severity", "label"),
    [
        (None, Severity.SAFE, "READY"),
        (FindingLevel.WARN, Severity.WAITING, "READY"),
        (FindingLevel.STOP, Severity.BLOCKED, "STOP"),
    ],
)
def test_plan_headline_label_and_severity_for_each_finding_level(
    level: FindingLevel | None, severity: Severity, label: str
) -> None:
    headline = plan_view.build_plan_headline(run_states.make_review_plan(level))
    assert (headline.severity, headline.label) == (severity, label)


def test_plan_with_closed_gate_is_not_ready() -> None:
    finding = Finding(
        FindingLevel.WARN, "The run would wait before evicting zk-1: 2 of 3 voters serve", "", "gate-closed"
    )
    headline = plan_view.build_plan_headline(replace(run_states.make_review_plan(None), findings=(finding,)))
    assert (headline.severity, headline.label) == (Severity.WAITING, "NOT NOW")
    assert "2 of 3 voters serve" in headline.message


@pytest.mark.parametrize("narrow", [False, True])
def test_review_shows_order_reasons_findings_and_remedies(narrow: bool) -> None:
    text = join_rows(plan_view.build_rows(run_states.make_review_plan(FindingLevel.STOP), narrow))
    order = [text.index(f"{number}  node-{node}") for number, node in enumerate((4, 3, 1, 2), 1)]
    assert order == sorted(order)
    assert "one election instead of two" in text
    assert "--delete-emptydir-data" in text
    assert text.index("web-0 uses emptyDir") < text.index("zk-hs lists Ready pods only")
    assert "waits for uncordon" in text
    assert "node-1: anti-affinity: zk-0 is there" in text
    assert "1 evicted, 1 stay, 1 refused" in text
    other_pod_lines = text[text.index(" Other pods") :].splitlines()[1:4]
    assert [line.split() for line in other_pod_lines] == [
        ["node-3", "refused", "web-0"],
        ["evicted", "web-1"],
        ["stay", "proxy-x1"],
    ]
    assert "1 → 0" in text
    assert "ignore-daemonsets" in text


def test_review_numbers_each_simulated_step() -> None:
    lines = join_rows(plan_view.build_simulation_rows(run_states.make_steps())).splitlines()
    assert lines[0].split() == ["BUDGET", "SERVING"]
    assert [line.split()[0] for line in lines[1:]] == [str(n) for n in range(1, len(lines))]
    assert "cordon node-1 ahead" in lines[4]
    assert "evict web-1 from node-3" in lines[7]
    assert lines[7].rstrip().endswith("0: waits")
    assert lines[8].split("   ")[-1].strip() == "2, majority 2"
    assert "1 → 0" in lines[8]
    assert "zk-2 is back on node-4" in lines[9]
    assert "0 → 1" in lines[9]


def test_simulation_groups_other_pods_except_those_waiting_for_pdb() -> None:
    waiting_step = PlanStep("node-3", PlanStepKind.EVICT, "web-9", "shop", allowed_before=0, waits_for_pdb=True)
    other_steps = [PlanStep("node-3", PlanStepKind.EVICT, f"web-{n}", "shop") for n in range(3)]
    lines = join_rows(plan_view.build_simulation_rows([*other_steps, waiting_step, other_steps[0]])).splitlines()[1:]
    assert len(lines) == 3
    assert "3 other pods" in lines[0]
    assert "web-9" in lines[1]
    assert "web-0" in lines[2]


def test_review_shows_affected_clients_and_session_expiry_risk() -> None:
    text = join_rows(plan_view.build_rows(run_states.make_review_plan(), narrow=False))
    assert "zk-2  31 connections, 6 watches, 2 ephemeral znodes" in text
    assert "zk-0  9 connections" in text
    assert " · Evicted pods linger" in text
    assert " · Shortest known session timeout: 6.0 s." in text
    assert "may expire" not in text
    assert "ClusterIP Service is not measured" in text
    unreported_member = replace(run_states.make_member(0), connections=None, watches=None, ephemerals=None)
    base = run_states.make_review_plan()
    impact = ClientImpact(not_lingering=(("zk-0", "no variable"),))
    long_gap_plan = replace(base, nodes=(replace(base.nodes[1], members=(unreported_member,)),), client_impact=impact)
    text = join_rows(plan_view.build_rows(long_gap_plan, narrow=False))
    assert "zk-0  not reported" in text
    assert " ! zk-0 will not linger after eviction (no variable)." in text
    assert " ! Shortest known session timeout: 6.0 s. Such sessions may expire" in text


def test_review_shows_order_savings_and_nodes_cordoned_ahead() -> None:
    base = run_states.make_review_plan()
    text = join_rows(plan_view.build_rows(base, narrow=False))
    assert "2 evictions and 1 election less" in text
    assert "node-1 cordoned ahead, right before node-3." in text
    assert "c to leave that out" in text
    no_cordon_ahead = replace(base, options=replace(base.options, cordon_ahead=False), nodes=(base.nodes[2],))
    text = join_rows(plan_view.build_rows(no_cordon_ahead, narrow=False))
    assert "c to cordon ahead where there is room" in text
    assert "no-cordon-ahead" in text


def test_review_lists_every_non_default_option() -> None:
    custom_options = Options(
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
    text = join_rows(plan_view.build_option_rows(custom_options))
    for flag in (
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
        assert flag in text
    default_text = join_rows(plan_view.build_option_rows(Options()))
    assert not any(flag in default_text for flag in ("force", "probe", "spare", "dwell", "ahead", "skip"))


OPTIONS_WITHOUT_EDITOR = {"selector": "the label selector of the node selection", "dry-run": "the review"}
"""The options of kubectl drain that have no editor of their own, and where the wizard covers them."""


def test_every_documented_kubectl_drain_option_has_editor() -> None:
    table = (Path(__file__).parents[3] / "docs" / "drain.md").read_text().splitlines()
    documented = {name for line in table if line.startswith("| ") for name in re.findall(r"`--([a-z-]+)", line)}
    assert {"pod-selector", "grace-period", "force"} <= documented
    assert documented - {"plan"} <= {editor.name for editor in options.OPTION_EDITORS} | set(OPTIONS_WITHOUT_EDITOR)


def test_every_run_option_has_editor() -> None:
    names = {field.name.replace("_", "-") for field in fields(Options)}
    assert names - {"acknowledged"} == {editor.name for editor in options.OPTION_EDITORS}


@pytest.mark.parametrize("editor", options.OPTION_EDITORS, ids=lambda editor: editor.name)
def test_option_editor_formats_each_preset_distinctly(editor: options.OptionEditor) -> None:
    values = list(editor.list_presets(Options()))
    if editor.with_text is not None:
        values.append(editor.with_text(Options(), "tier=5"))
        assert editor.get_text(values[-1]) == "tier=5"
    assert Options() in values
    assert len({editor.format_value(preset) for preset in values}) == len(values) > 1
    if editor.with_seconds is not None:
        assert editor.get_seconds is not None
        assert editor.get_seconds(editor.with_seconds(Options(), 45)) == 45


def test_unacknowledged_finding_takes_priority_in_headline() -> None:
    base = run_states.make_review_plan(FindingLevel.INFO)
    headline = plan_view.build_plan_headline(base)
    assert (headline.severity, headline.label) == (Severity.WAITING, "READ THIS")
    assert headline.message.startswith("No budget covers zk")
    assert "k to continue anyway" in join_rows(plan_view.build_finding_rows(base))
    acknowledged = replace(base, options=replace(base.options, acknowledged=frozenset({"no-budget"})))
    assert plan_view.build_plan_headline(acknowledged).label == "READY"
    assert "acknowledged by you" in join_rows(plan_view.build_finding_rows(acknowledged))


def test_journal_text_is_escaped() -> None:
    lines = journal.build_rows([JournalEvent(1, TIMESTAMP, "reply", "429 [/red]\x1b[2J", "node-3")])
    assert join_rows(lines).endswith("429 [/red]␛[2J")


@pytest.mark.parametrize("step", [step for step in NodeStep if step not in (NodeStep.PENDING,)])
@pytest.mark.parametrize("pod", list(PodStep))
def test_every_panel_has_text_in_every_state(step: NodeStep, pod: PodStep) -> None:
    run = run_states.make_run_at_node_3(
        step, (*run_states.make_drained_pods(), run_states.make_zk2_run(pod, evicted_at=NOW - 3))
    )
    title, lines = gates.build_pane(run, NOW)
    assert title
    assert join_rows(lines).strip()
    assert "node-3" in join_rows(steps.build_rows(run, NOW))
    assert safety.build_run_headline(run, HEALTHY, NOW).message
