"""The code that decides whether something is changed, and the unit tests that may catch a change to it."""

from __future__ import annotations

WHOLE_MODULE = ""

SCOPE: dict[str, str] = {
    # The quorum and PDB rules
    "core/kube/availability.py": WHOLE_MODULE,
    "core/kube/pdb.py": WHOLE_MODULE,
    "core/zookeeper/data_watermark.py": WHOLE_MODULE,
    "core/zookeeper/peer_paths.py": WHOLE_MODULE,
    "core/zookeeper/quorum.py": WHOLE_MODULE,
    "core/zookeeper/quorum_verifier.py": WHOLE_MODULE,
    "core/zookeeper/types.py": r"MemberReport\.",
    # The gates
    "maintenance/gates/data_loss.py": WHOLE_MODULE,
    "maintenance/gates/disk_space.py": WHOLE_MODULE,
    "maintenance/gates/evaluate.py": WHOLE_MODULE,
    "maintenance/gates/foreign_disruptions.py": WHOLE_MODULE,
    "maintenance/gates/no_rollout.py": WHOLE_MODULE,
    "maintenance/gates/peer_links.py": WHOLE_MODULE,
    "maintenance/gates/quorum_rule.py": WHOLE_MODULE,
    "maintenance/gates/rejoin.py": WHOLE_MODULE,
    "maintenance/gates/remediations.py": WHOLE_MODULE,
    "maintenance/gates/restart_checks.py": WHOLE_MODULE,
    "maintenance/gates/rollout_in_progress.py": WHOLE_MODULE,
    "maintenance/gates/schedulable.py": WHOLE_MODULE,
    "maintenance/model/plan.py": r"Plan\.(can_start|stops|unacknowledged)$|Gate\.(is_open|blocked_until)$|Finding\.",
    "maintenance/snapshot/cluster_snapshot.py": r"Observation\.|ClusterSnapshot\.find_any_node$",
    "maintenance/snapshot/scope.py": WHOLE_MODULE,
    "operations/drills/model.py": r"\w+\.can_start$",
    # The node checks
    "maintenance/engine/check_waits.py": WHOLE_MODULE,
    "maintenance/gates/agent_check.py": WHOLE_MODULE,
    "maintenance/gates/capacity_check.py": WHOLE_MODULE,
    "maintenance/gates/node_checks.py": WHOLE_MODULE,
    "maintenance/gates/workload_check.py": WHOLE_MODULE,
    # The eviction, command and uncordon steps
    "maintenance/engine/cordon_ahead.py": WHOLE_MODULE,
    "maintenance/engine/evict.py": WHOLE_MODULE,
    "maintenance/engine/exec_steps.py": WHOLE_MODULE,
    "maintenance/engine/finish.py": r"fail_on_timeout$",
    "maintenance/engine/give_back.py": WHOLE_MODULE,
    "maintenance/engine/hold.py": WHOLE_MODULE,
    "maintenance/engine/node_heartbeat.py": WHOLE_MODULE,
    "maintenance/engine/node_steps.py": WHOLE_MODULE,
    "maintenance/engine/node_work.py": WHOLE_MODULE,
    "maintenance/engine/pause.py": WHOLE_MODULE,
    "maintenance/engine/pod_list.py": WHOLE_MODULE,
    "maintenance/engine/state_machine.py": r"_(build_scope|on_snapshot|advance|(can_)?continue|holds_|uncordon_)",
    "maintenance/engine/until.py": WHOLE_MODULE,
    "maintenance/gates/exec_checks.py": WHOLE_MODULE,
    "maintenance/state/node_annotations.py": WHOLE_MODULE,
    "maintenance/state/run_state.py": r"StepContext\.(start_wait_once|end_wait)$",
    # The node order
    "maintenance/planner/node_order.py": WHOLE_MODULE,
    # The Lease
    "maintenance/engine/lease_renewal.py": WHOLE_MODULE,
    "maintenance/state/lease.py": WHOLE_MODULE,
    "maintenance/state/lease_lock.py": WHOLE_MODULE,
    # The rolling update
    "operations/rollout/member_order.py": WHOLE_MODULE,
    "operations/rollout/partition.py": WHOLE_MODULE,
    "operations/rollout/preconditions.py": WHOLE_MODULE,
    "operations/rollout/rolling_update.py": WHOLE_MODULE,
    # The znode guards
    "znodes/edit/execute.py": WHOLE_MODULE,
    "znodes/edit/plan.py": r"EditPlan\.(add_to_totals|has_warnings)$",
    "znodes/edit/writer.py": WHOLE_MODULE,
    "znodes/protected.py": WHOLE_MODULE,
}
"""For each file below zktui/, a pattern that matches the start of the qualified names of the functions to mutate."""

DECIDING_DESCRIPTIONS = (
    *("describe_not_yet_available", "_describe_missing", "_describe_shortages", "_describe_symptom", "describe_holder"),
    *("describe_active_update", "describe_paused_update", "describe_rollout_holder"),
)
"""The functions whose names suggest wording, but whose empty result lets a change go ahead."""

TEST_PATHS = ("tests/unit/core", "tests/unit/maintenance", "tests/unit/operations", "tests/unit/znodes")
TEST_MARKERS = "not (cluster or slow or explore)"
"""Only tests of `make test` count, and only those that start no server."""
