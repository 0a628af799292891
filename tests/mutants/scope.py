"""The code that decides whether something is changed, and the unit tests that may catch a change to it."""

from __future__ import annotations

WHOLE_MODULE = ""

GROUPS: dict[str, dict[str, str]] = {
    "quorum": {
        "core/kube/availability.py": WHOLE_MODULE,
        "core/kube/pdb.py": WHOLE_MODULE,
        "core/zookeeper/data_watermark.py": WHOLE_MODULE,
        "core/zookeeper/peer_paths.py": WHOLE_MODULE,
        "core/zookeeper/quorum.py": WHOLE_MODULE,
        "core/zookeeper/quorum_verifier.py": WHOLE_MODULE,
        "core/zookeeper/types.py": r"MemberReport\.",
    },
    "gates": {
        "maintenance/gates/data_loss.py": WHOLE_MODULE,
        "maintenance/gates/disk_space.py": WHOLE_MODULE,
        "maintenance/gates/down_ensembles.py": WHOLE_MODULE,
        "maintenance/gates/evaluate.py": WHOLE_MODULE,
        "maintenance/gates/foreign_disruptions.py": WHOLE_MODULE,
        "maintenance/gates/no_rollout.py": WHOLE_MODULE,
        "maintenance/gates/peer_links.py": WHOLE_MODULE,
        "maintenance/gates/quorum_rule.py": WHOLE_MODULE,
        "maintenance/gates/rejoin.py": WHOLE_MODULE,
        "maintenance/gates/remediations.py": WHOLE_MODULE,
        "maintenance/gates/replacement.py": WHOLE_MODULE,
        "maintenance/gates/restart_checks.py": WHOLE_MODULE,
        "maintenance/gates/rollout_in_progress.py": WHOLE_MODULE,
        "maintenance/gates/schedulable.py": WHOLE_MODULE,
        "maintenance/gates/unchecked.py": WHOLE_MODULE,
        "maintenance/model/plan.py": r"Plan\.(can_start|stops|unacknowledged)$|Gate\.(is_open|blocked_)|Finding\.",
        "maintenance/snapshot/cluster_snapshot.py": r"Observation\.|ClusterSnapshot\.find_any_node$",
        "maintenance/snapshot/scope.py": WHOLE_MODULE,
        "operations/drills/model.py": r"\w+\.can_start$",
    },
    "node-checks": {
        "maintenance/engine/check_waits.py": WHOLE_MODULE,
        "maintenance/gates/agent_check.py": WHOLE_MODULE,
        "maintenance/gates/capacity_check.py": WHOLE_MODULE,
        "maintenance/gates/node_checks.py": WHOLE_MODULE,
        "maintenance/gates/workload_check.py": WHOLE_MODULE,
    },
    "steps": {
        "maintenance/engine/cordon_owner.py": WHOLE_MODULE,
        "maintenance/engine/evict.py": WHOLE_MODULE,
        "maintenance/engine/exec_steps.py": WHOLE_MODULE,
        "maintenance/engine/finish.py": r"(fail_on_timeout|has_timed_out)$",
        "maintenance/engine/give_back.py": WHOLE_MODULE,
        "maintenance/engine/hold.py": WHOLE_MODULE,
        "maintenance/engine/members_first.py": WHOLE_MODULE,
        "maintenance/engine/node_heartbeat.py": WHOLE_MODULE,
        "maintenance/engine/node_steps.py": WHOLE_MODULE,
        "maintenance/engine/node_work.py": WHOLE_MODULE,
        "maintenance/engine/ordinary_pods.py": WHOLE_MODULE,
        "maintenance/engine/pause.py": WHOLE_MODULE,
        "maintenance/engine/pod_list.py": WHOLE_MODULE,
        "maintenance/engine/sent_evictions.py": WHOLE_MODULE,
        "maintenance/engine/stalls.py": WHOLE_MODULE,
        "maintenance/engine/state_machine.py": r"_(build_scope|on_snapshot|advance|(can_)?continue|holds_|uncordon_)",
        "maintenance/engine/unplanned_pending.py": WHOLE_MODULE,
        "maintenance/engine/until.py": WHOLE_MODULE,
        "maintenance/gates/exec_checks.py": WHOLE_MODULE,
        "maintenance/gates/refused_pods.py": WHOLE_MODULE,
        "maintenance/state/node_annotations.py": WHOLE_MODULE,
        "maintenance/state/run_state.py": r"StepContext\.(start_wait_once|end_wait|track_duration)$",
    },
    "node-order": {
        "maintenance/planner/node_order.py": WHOLE_MODULE,
    },
    "lease": {
        "maintenance/engine/lease_renewal.py": WHOLE_MODULE,
        "maintenance/state/lease.py": WHOLE_MODULE,
        "maintenance/state/lease_lock.py": WHOLE_MODULE,
    },
    "rollout": {
        "operations/rollout/member_gates.py": WHOLE_MODULE,
        "operations/rollout/member_order.py": WHOLE_MODULE,
        "operations/rollout/partition.py": WHOLE_MODULE,
        "operations/rollout/preconditions.py": WHOLE_MODULE,
        "operations/rollout/rolling_update.py": WHOLE_MODULE,
        "operations/rollout/target.py": WHOLE_MODULE,
    },
    "znode-guards": {
        "znodes/edit/execute.py": WHOLE_MODULE,
        "znodes/edit/plan.py": r"EditPlan\.(add_to_totals|has_warnings)$",
        "znodes/edit/writer.py": WHOLE_MODULE,
        "znodes/protected.py": WHOLE_MODULE,
    },
    "commands": {
        "maintenance/engine/commands.py": WHOLE_MODULE,
    },
    "resume": {
        "maintenance/resume/from_journals.py": WHOLE_MODULE,
        "maintenance/resume/from_leases.py": WHOLE_MODULE,
        "maintenance/resume/restore.py": WHOLE_MODULE,
        "maintenance/resume/restore_work.py": WHOLE_MODULE,
        "maintenance/resume/stopped_runs.py": WHOLE_MODULE,
        "maintenance/resume/takeover.py": WHOLE_MODULE,
        "maintenance/service.py": r"MaintenanceService\.(resume|find_|_check_|_read_facts)|_list_moved_pods",
    },
    "drain-filters": {
        "maintenance/snapshot/drain_filters.py": WHOLE_MODULE,
    },
    "znode-planners": {
        "znodes/edit/apply_diff.py": WHOLE_MODULE,
        "znodes/edit/copy_move.py": WHOLE_MODULE,
        "znodes/edit/delete.py": WHOLE_MODULE,
        "znodes/edit/import_tree.py": WHOLE_MODULE,
        "znodes/edit/merge.py": WHOLE_MODULE,
        "znodes/edit/permissions.py": WHOLE_MODULE,
        "znodes/edit/schedule.py": WHOLE_MODULE,
        "znodes/edit/single_znode.py": WHOLE_MODULE,
        "znodes/edit/undo.py": WHOLE_MODULE,
    },
    "evidence": {
        "core/discovery/data_volumes.py": r"find_volatile_dirs|DataVolume\.is_deleted_with_pod",
        "core/kube/managers.py": WHOLE_MODULE,
        "core/kube/required_objects.py": WHOLE_MODULE,
        "core/inspection/member_storage.py": WHOLE_MODULE,
        "core/inspection/peer_connections.py": WHOLE_MODULE,
        "maintenance/engine/baseline.py": WHOLE_MODULE,
        "maintenance/model/node_checks.py": WHOLE_MODULE,
        "maintenance/planner/own_machine.py": WHOLE_MODULE,
        "maintenance/planner/pdb_deadlock.py": WHOLE_MODULE,
        "maintenance/planner/work_checks.py": r"_check_control_plane",
        "maintenance/snapshot/admission.py": WHOLE_MODULE,
        "maintenance/snapshot/quotas.py": WHOLE_MODULE,
        "maintenance/snapshot/dependencies.py": WHOLE_MODULE,
        "maintenance/snapshot/paths.py": WHOLE_MODULE,
        "maintenance/snapshot/placement.py": WHOLE_MODULE,
        "maintenance/snapshot/restart_facts.py": WHOLE_MODULE,
        "maintenance/snapshot/liveness.py": WHOLE_MODULE,
        "maintenance/snapshot/server_files.py": WHOLE_MODULE,
        "operations/drills/findings.py": WHOLE_MODULE,
        "operations/rollout/findings.py": WHOLE_MODULE,
        "operations/rollout/service.py": r"RolloutService\.(_?pause|_verify_pause|_review)",
    },
}
SCOPE = {file: functions for group in GROUPS.values() for file, functions in group.items()}
"""For each file below zktui/, a pattern that matches the start of the qualified names of the functions to mutate."""

DECIDING_DESCRIPTIONS = (
    *("describe_not_yet_available", "_describe_missing", "_describe_shortages", "_describe_symptom", "describe_holder"),
    *("describe_active_update", "describe_paused_update", "describe_rollout_holder", "_describe_in_flight"),
)
"""The functions whose names suggest wording, but whose empty result lets a change go ahead."""

TEST_PATHS = ("tests/unit/core", "tests/unit/maintenance", "tests/unit/operations", "tests/unit/znodes")
TEST_MARKERS = "not (cluster or explore)"
"""Only tests that run for every push count, and only those that start no server."""
