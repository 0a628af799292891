"""The rules of a safe eviction (docs/maintenance.md), and the tests that enforce each of them.

A rule with `observed` was observed on Kubernetes 1.37 and ZooKeeper 3.9 before it was written down. `trial` is the
result of trying a rule on the real cluster afterwards. A rule with neither has only its tests.
"""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class SafetyRule:
    text: str
    tests: tuple[str, ...]
    """Test IDs of the form `file::test`. The file is relative to tests/unit, or to tests/ if it has a leading slash."""
    observed: bool = False
    trial: str = ""


def make_rule(text: str, *tests: str, observed: bool = False, trial: str = "") -> SafetyRule:
    return SafetyRule(text, tests, observed, trial)


GATES = "maintenance/gates/test_evaluate.py"
STATE_MACHINE = "maintenance/engine/test_state_machine.py"
PLAN = "maintenance/planner/test_build_plan.py"
REMEDIATIONS = "maintenance/gates/test_remediations.py"
RUNNER = "maintenance/engine/test_runner.py"
CORDON = "maintenance/engine/test_cordon_ahead.py"
EVICT = "maintenance/engine/test_evict.py"
EVICTION_RESULT = "maintenance/model/test_eviction_result.py"
SIMULATION = "maintenance/planner/test_simulation.py"
TYPED_CLIENT = "clients/kube/api/test_typed_client.py"
RESTORE = "maintenance/resume/test_restore.py"
FROM_LEASES = "maintenance/resume/test_from_leases.py"
PLACEMENT = "maintenance/snapshot/test_placement.py"
REPORT = "maintenance/report/test_report.py"
QUORUM = "core/zookeeper/test_quorum.py"
PDB = "core/kube/test_pdb.py"
LIVE = "clients/zookeeper/status/test_live.py"
REPLY_TABLE_TEST = f"{EVICTION_RESULT}::test_classify_reply_maps_each_reply_to_outcome"

EVIDENCE_RULES = (
    make_rule(
        'A member is up only if its own `srvr` reply says so. "Not currently serving" and read-only mode do not count.',
        f"{QUORUM}::test_quorum_is_evaluated_from_reported_modes",
        f"{GATES}::test_read_only_member_does_not_count_as_serving",
        observed=True,
    ),
    make_rule(
        "Every check works with `srvr` alone.",
        f"{GATES}::test_all_gates_are_open_on_healthy_ensemble",
        "clients/zookeeper/status/test_member_client.py::test_srvr_alone_yields_complete_report",
        trial=(
            "With only `srvr` whitelisted (`mntr`, `conf` and `ruok` were refused) and no AdminServer, all nodes of "
            "a three-member ensemble took 60s: 3 evictions, one election, and 10s of stabilization each. The review "
            "had data for every check."
        ),
    ),
    make_rule(
        "Data older than 2s is unknown, and unknown blocks the eviction.",
        f"{GATES}::test_gate_waits_when_evidence_is_older_than_two_seconds",
        f"{GATES}::test_gate_waits_when_read_failed",
        f"{QUORUM}::test_reports_older_than_two_seconds_make_quorum_unknown",
        trial=(
            "With a member's kubelet frozen, the member was up but unreachable: the check waited, no node was "
            "cordoned, and the run finished 22s after the thaw. With the API server frozen for 8s during a hold, "
            "nothing was changed before a fresh read. At a load average of 60 on two cores, members replied too "
            "late, and nothing was evicted for seven minutes although the PDB had last allowed it."
        ),
    ),
    make_rule(
        "An unreachable leader means no quorum, whatever the followers report.",
        f"{RUNNER}::test_frozen_leader_blocks_cordons_and_evictions",
        observed=True,
    ),
    make_rule(
        "An unresponsive member does not make other data stale, and its own node can be drained.",
        "maintenance/snapshot/test_unresponsive.py::test_node_of_unresponsive_member_can_be_drained",
        "/scenarios/test_unhealthy_nodes.py::test_hung_members_own_node_can_be_drained",
    ),
    make_rule("Two leaders are not a quorum.", f"{GATES}::test_two_leaders_are_not_a_quorum", observed=True),
    make_rule(
        "A member is in sync by its zxid within one epoch, by a counter of 0, or by a sync and a read. Zxids of "
        "different epochs are never compared.",
        f"{QUORUM}::test_lag_is_computed_only_within_one_epoch",
        f"{STATE_MACHINE}::test_member_rejoins_only_once_caught_up",
        f"{LIVE}::test_synced_read_succeeds_through_every_member",
        f"{RUNNER}::test_leader_is_polled_before_followers",
        observed=True,
    ),
    make_rule(
        "`zk_synced_followers` can block an eviction, but never allows one.",
        f"{GATES}::test_synced_follower_count_is_only_a_veto",
        observed=True,
    ),
    make_rule(
        "Voters come from the running configuration. A voter outside the cluster counts as down.",
        f"{GATES}::test_external_voters_count_as_not_serving",
        f"{QUORUM}::test_voter_without_pod_counts_as_not_serving",
        f"{LIVE}::test_voter_views_are_read_once",
        trial=(
            "Three pods listed a fourth voter with an unresolvable name, so 3/4 were up. The PDB allowed 1 "
            "disruption, but the quorum check blocked (2/4 would remain, and quorum needs 3). No node was cordoned."
        ),
    ),
    make_rule(
        "Each server is asked for its voter list. The remaining members must be a quorum under every list.",
        "core/zookeeper/test_voter_lists.py::test_allowed_removal_never_loses_quorum_with_mixed_voter_lists",
        "clients/zookeeper/membership/test_voters_live.py::test_voter_view_of_leader_that_never_followed_comes_from_adminserver",
        "clients/zookeeper/membership/test_voters_live.py::test_only_leader_can_be_removed_while_its_voter_view_is_unknown",
        "maintenance/schedules/test_scaled_ensembles.py::test_remaining_voters_keep_quorum_under_every_voter_list",
        trial=(
            "Three members were restarted with a configuration of five, two of which were never scheduled (3/5 up). "
            "The review blocked, and with `--yes` nothing was evicted or cordoned. On the demo cluster, three "
            "servers that list three voters beside two that list five were shown as such."
        ),
    ),
    make_rule(
        "Observers never count toward quorum.",
        f"{GATES}::test_observers_do_not_count_toward_quorum",
        f"{QUORUM}::test_observers_never_count",
        f"{SIMULATION}::test_observer_is_never_elected",
        trial=(
            "Three voters and an observer with the highest ID. With one voter frozen, another voter had to wait "
            "(1/3 would remain) and the observer did not. With the observer frozen, 3/3 stayed up. All four nodes "
            "took 4 evictions and one election, with no quorum change while the observer was down. The PDB counts "
            "an observer like a voter."
        ),
    ),
    make_rule(
        "Groups and weights are evaluated as in ZooKeeper. Only a voter that is needed even with all others up "
        "causes an outage.",
        "core/zookeeper/test_quorum_verifier.py::test_is_quorum_matches_zookeeper_verifier_for_every_subset",
        f"{GATES}::test_evicting_heavy_voter_is_outage_but_light_voter_is_not",
        f"{GATES}::test_accept_outage_does_not_open_gate_for_dispensable_voter",
        f"{QUORUM}::test_groups_and_weights_decide_quorum",
        trial=(
            "On the demo cluster, server 1 had 10 of 12 votes, as in a ClickHouse manifest. The nodes of servers 2 "
            "and 3 took 2 evictions and one election. The review blocked the node of server 1, and `--yes` changed "
            "nothing. With `--accept-outage` it moved, and a leader was elected 2s after the eviction (5s in "
            "another run)."
        ),
    ),
)

PRECONDITION_RULES = (
    make_rule(
        "An override needs the typed pod name, skips one check for one eviction, and is journaled.",
        f"{STATE_MACHINE}::test_override_requires_pod_name_and_opens_one_gate_for_one_pod",
        trial=(
            "In the wizard, two members were due for an upgrade (a changed template under OnDelete). A wrong name "
            "changed nothing. The first pod's name allowed only that eviction, and the second was blocked until its "
            "own name was typed. Both overrides are in the journal with the check's result."
        ),
    ),
    make_rule(
        "PDB: a healthy pod needs exactly one PDB, with a current status that allows a disruption.",
        f"{GATES}::test_budget_gate_waits_and_shows_counts_when_no_disruptions_allowed",
        f"{GATES}::test_budget_gate_blocks_when_pdb_never_allows_disruption",
        f"{PDB}::test_predict_eviction_matches_api_server",
        "/scenarios/test_pdb.py::test_eviction_blocks_next_one_until_replacement_is_ready",
        "/scenarios/test_pdb.py::test_pdb_with_unobserved_generation_blocks_eviction",
    ),
    make_rule(
        "PDB: an unready pod can be evicted if enough others are healthy, or under AlwaysAllow.",
        f"{GATES}::test_budget_gate_opens_for_unready_pod_when_others_are_healthy",
        f"{PDB}::test_predict_eviction_matches_api_server",
        f"{PLAN}::test_ensemble_problems_produce_findings",
        "/scenarios/test_pdb.py::test_unready_pod_eviction_follows_policy",
        observed=True,
    ),
    make_rule(
        "No PDB: the review needs one acknowledgment, and offers to create a PDB.",
        f"{SIMULATION}::test_missing_pdb_needs_acknowledgment",
        f"{REMEDIATIONS}::test_create_budget_is_allowed_only_if_no_pdb_covers_ensemble",
        "/scenarios/test_plan.py::test_ensemble_without_pdb_requires_acknowledgment",
        observed=True,
    ),
    make_rule(
        "Quorum: only the other members are counted, so a broken member can always be evicted.",
        f"{GATES}::test_quorum_gate_counts_remaining_voters",
        f"{GATES}::test_quorum_gate_opens_for_member_that_is_down",
        f"{GATES}::test_terminating_voter_does_not_count",
        f"{GATES}::test_voter_with_granted_eviction_does_not_count",
        trial=(
            "With one of three members frozen, another member's node waited and was not cordoned. The frozen "
            "member's own node was drained at once. The pod was killed after its grace period, and the member was "
            "up 6s after the deletion."
        ),
    ),
    make_rule(
        "Quorum: five or more voters keep one spare.",
        f"{GATES}::test_five_voters_require_one_spare",
        trial=(
            "Five members under a PDB that allows 2. With one server frozen, its pod stayed Ready and the PDB "
            "allowed 2 for at least 18s. The check waited (3/5 would remain; quorum needs 3, plus 1 spare), no node "
            "was cordoned, and the run finished 10s after the thaw. With two frozen, even `--spare 0` did not pass. "
            "All five nodes took 5 evictions and one election, and no member moved twice."
        ),
    ),
    make_rule(
        "Quorum: one or two voters need `--accept-outage`.",
        f"{GATES}::test_two_voters_require_accept_outage",
        f"{PLAN}::test_accepted_outage_does_not_stop_plan",
        f"{SIMULATION}::test_each_eviction_costs_election_with_two_voters",
        trial=(
            "With two members the review blocked, also with `--yes`, and nothing changed. With `--accept-outage` a "
            "follower moved. Quorum was lost for 4s to 9s, with one election, because the leader steps down and is "
            "elected again."
        ),
    ),
    make_rule(
        "No rollout: no rolling update may be in progress.",
        f"{GATES}::test_recovery_gate_waits_during_rolling_update",
        "/scenarios/test_rollout.py",
        observed=True,
    ),
    make_rule(
        "No rollout: under OrderedReady, every lower ordinal must be Ready.",
        f"{GATES}::test_unready_lower_ordinal_blocks_higher_ones_under_ordered_ready",
        f"{PLAN}::test_unready_lower_ordinal_warns_under_ordered_ready",
        observed=True,
    ),
    make_rule(
        "No rollout: an eviction that changes the pod's revision needs a typed override.",
        f"{GATES}::test_eviction_that_changes_revision_requires_override",
        f"{GATES}::test_recovery_gate_opens_for_member_below_partition",
        observed=True,
        trial=(
            "Under OnDelete with a changed template, the review and the check named both revisions. No node was "
            "cordoned before the override, and a wrong name changed nothing. The member returned with the new "
            "revision, and the others kept theirs."
        ),
    ),
    make_rule(
        "The review compares the data size with initLimit x tickTime.",
        f"{PLAN}::test_data_too_large_for_init_limit_warns",
        trial=(
            "With 27 MB and two ticks of 0.5s, the review showed the size and the limit, and did not block. With "
            "its volume, the member rejoined 6s after the deletion. A full snapshot transfer was not tried."
        ),
    ),
    make_rule(
        "Schedulable: candidate nodes follow the scheduler's required rules.",
        f"{PLACEMENT}::test_each_node_filter_in_isolation",
        f"{PLACEMENT}::test_anti_affinity_is_symmetric_and_uses_any_topology",
        f"{GATES}::test_placement_gate_names_target_node",
        trial=(
            "Of seven nodes, two had other members, one was tainted, one had no CPU left, one was cordoned, and one "
            "was being drained. The plan named only the seventh, with a reason for each of the others, and the pod "
            "was scheduled there. With that node cordoned too, the plan found none, and the scheduler gave the same "
            "reasons."
        ),
    ),
    make_rule(
        "Schedulable: if no node fits, the member stays Pending until the uncordon, and the review says so.",
        f"{PLAN}::test_member_with_no_other_node_warns_and_waits_for_uncordon",
        f"{GATES}::test_placement_lost_since_review_offers_uncordon",
        "/scenarios/test_drain.py::test_hold_leave_keeps_cordon_and_later_runs_respect_it",
        trial=(
            "The review, `zktui where` and the hold all said so. The pod was Pending (0/7 nodes are available) and "
            "was scheduled after the uncordon. The run ended with the member up."
        ),
    ),
    make_rule(
        "Schedulable: a volume can bind the member to its node.",
        f"{PLACEMENT}::test_volume_on_drained_node_pins_pod",
        trial=(
            "With node affinity on the volumes, the plan did not block. It said that the member stays Pending until "
            "the uncordon, and that one failure fewer is tolerated meanwhile."
        ),
    ),
    make_rule(
        "Schedulable: after a node is deleted, the PVC and the pod are deleted only with a typed confirmation, "
        "and while all other members are up.",
        f"{REMEDIATIONS}::test_stranded_member_can_be_discarded_while_all_others_serve",
        f"{REMEDIATIONS}::test_discard_is_rejected_while_another_member_is_not_serving",
        f"{REMEDIATIONS}::test_discard_requires_pod_name_and_deleted_node",
        f"{REMEDIATIONS}::test_run_offers_discard_when_node_is_deleted_during_hold",
        trial=(
            "A node was powered off and its object deleted. The pod was recreated after 77s and stayed Pending, and "
            "the review offered to delete the PVC and the pod. Nothing was done with another member stopped, or "
            "with a wrong name. Then both were deleted with UID preconditions, and the member was up on a new "
            "volume 20s later."
        ),
    ),
    make_rule(
        "Losing the only copy of the data needs its own `--acknowledge` code. An unacknowledged loss fails the run.",
        "maintenance/gates/test_data_loss.py::test_data_loss_on_only_voter_blocks_plan_until_acknowledged",
        "maintenance/gates/test_data_loss.py::test_successor_data_is_compared_with_evicted_member",
        "/scenarios/test_unrecoverable.py::test_single_server_with_log_outside_volume_requires_acknowledgment",
    ),
    make_rule(
        "An expired quorum certificate blocks the plan.",
        "maintenance/snapshot/test_certificates.py::test_expired_certificate_is_acknowledged_only_by_its_own_code",
    ),
    make_rule(
        "A run completes if the review passed, and evicts no member if the review blocked.",
        "maintenance/planner/test_gate_forecast.py::test_go_completes_and_no_go_evicts_no_member",
    ),
    make_rule(
        "Schedulable: a dataDir on emptyDir needs a typed override, and all other members must be up.",
        f"{GATES}::test_empty_dir_data_requires_override_and_all_others_serving",
        observed=True,
    ),
    make_rule(
        "Schedulable: a node with two voters that fit nowhere else cannot be drained.",
        f"{PLAN}::test_two_unplaceable_members_on_one_node_stop_plan",
        trial=(
            "Three members without anti-affinity ran on the only schedulable node. The review blocked, and `--yes` "
            "changed nothing. With one more node it passed: the members moved one at a time, each rejoining before "
            "the next, with one election."
        ),
    ),
    make_rule(
        "Previous member in sync: the last moved member must be up for a stabilization period of syncLimit x tickTime.",
        f"{GATES}::test_settled_gate_waits_for_last_moved_member",
        f"{GATES}::test_settled_gate_waits_for_recently_restarted_member",
        f"{STATE_MACHINE}::test_member_rejoins_only_after_stabilization_period",
        observed=True,
    ),
    make_rule(
        "No other maintenance: the run renews its Lease before every change, and stops if it loses the Lease.",
        f"{GATES}::test_alone_gate_requires_own_lease",
        f"{STATE_MACHINE}::test_lease_loss_fails_run",
        f"{RESTORE}::test_every_change_is_recorded_in_lease_before_it_is_sent",
        f"{RUNNER}::test_lease_of_another_run_blocks_and_names_holder",
        f"{FROM_LEASES}::test_lease_decides_between_concurrent_resumes",
        trial=(
            "Another client edited the Lease eight times in 12s of a hold. The run kept renewing it, and preserved "
            "the edits. No renewal met a conflict; the recorded vectors have one. When the Lease got another "
            "holder, the run ended within 3s and changed nothing more."
        ),
    ),
    make_rule(
        "No other maintenance: a disruption taint, a DisruptionTarget condition or a cordon by someone else "
        "pauses the run once.",
        f"{GATES}::test_alone_gate_detects_external_disruption",
        f"{STATE_MACHINE}::test_external_disruption_pauses_run_once",
        f"{CORDON}::test_disruption_taint_on_member_node_pauses_once",
        f"{CORDON}::test_external_cordon_is_noted_and_pauses_once_on_member_node",
        f"{CORDON}::test_preexisting_cordon_does_not_pause_run",
        f"{CORDON}::test_deletion_candidate_taint_is_noted_without_pausing",
        trial=(
            "`kubectl drain` ran on another member's node while the run's member was restarting. The PDB rejected "
            "it once and allowed it 5s later, when the run's member was Ready but not yet verified. The run paused "
            "at its next read (EvictionByEvictionAPI) and evicted nothing. ToBeDeletedByClusterAutoscaler on a "
            "member's node appears in the review and pauses once. DeletionCandidateOfClusterAutoscaler is reported "
            "without a pause."
        ),
    ),
    make_rule(
        "Leader last is a preference, not a check. It is decided again at each step.",
        f"{GATES}::test_quorum_gate_opens_for_leader_when_others_serve",
        f"{STATE_MACHINE}::test_nodes_are_reordered_when_leader_changes",
        f"{EVICT}::test_blocked_member_does_not_delay_member_of_other_ensemble",
        "/scenarios/test_drain.py::test_maintain_two_nodes_drains_leader_last",
        trial=(
            "The leader was killed after the review had put its node last. The run drained that node second and the "
            "new leader's node last, and caused one election."
        ),
    ),
    make_rule(
        "With several ensembles, the order causes the fewest elections.",
        f"{SIMULATION}::test_order_minimizes_elections_across_ensembles",
        f"{SIMULATION}::test_highest_id_is_elected_among_equal_voters",
        trial=(
            "Two ensembles of three, in two namespaces, shared four nodes. Both leaders were on the last node: 6 "
            "evictions and 2 elections, with a Lease in each namespace. No early cordon was needed; that takes more "
            "than four nodes."
        ),
    ),
    make_rule(
        "Other pods are evicted first, and members last.",
        f"{STATE_MACHINE}::test_other_pods_are_evicted_before_members",
        f"{PLAN}::test_other_pod_blocked_by_pdb_is_reported",
        trial=(
            "A pod whose PDB never allows a disruption shared a node with a member. The run waited for that pod and "
            "left the member alone. After the PDB was deleted, the pod was evicted first, and the member after it."
        ),
    ),
    make_rule(
        "The first cordon follows the first passed checks.",
        f"{RUNNER}::test_blocked_quorum_gate_offers_uncordon_that_opens_it",
        trial=(
            "With both ensembles' PDBs at 0, the empty node was completed and no node with a member was cordoned. "
            "The first was cordoned 0.2s after its PDB allowed a disruption."
        ),
    ),
    make_rule(
        "Later nodes are cordoned early if enough capacity remains. The plan shows this, and it can be turned off.",
        f"{SIMULATION}::test_later_nodes_are_cordoned_ahead_when_capacity_remains",
        f"{SIMULATION}::test_node_is_not_cordoned_ahead_if_member_would_wait",
        f"{CORDON}::test_node_is_cordoned_ahead_first_and_uncordoned_after_its_own_hold",
        f"{CORDON}::test_no_cordon_ahead_when_option_is_off",
        f"{CORDON}::test_abort_reports_node_cordoned_ahead",
        trial=(
            "Three members without anti-affinity ran on seven nodes. The two later nodes were cordoned before the "
            "first, each was uncordoned after its own turn, and no member moved twice. An abort in the first hold "
            "left all three cordoned and named them, as did `zktui where`. With `--no-cordon-ahead` only the "
            "current node was cordoned, and the plan warned where a member might be scheduled."
        ),
    ),
)

REPLY_RULES = (
    make_rule(
        "The PDB, the pod and the members are read right before each eviction, and after every 429.",
        f"{EVICT}::test_snapshot_is_fresh_before_each_eviction_and_retry",
        "/scenarios/test_write_order.py::test_each_change_follows_recorded_intent_and_fresh_reads",
    ),
    make_rule(
        "The pod's UID is sent as a precondition.",
        f"{TYPED_CLIENT}::test_eviction_sends_uid_and_rejection_keeps_details",
        "/scenarios/test_write_order.py::test_each_change_follows_recorded_intent_and_fresh_reads",
    ),
    make_rule(
        "A 201 proves nothing for a pod that is already terminating, so no eviction is sent. An overdue pod "
        "blocks the run.",
        REPLY_TABLE_TEST,
        f"{STATE_MACHINE}::test_terminating_pod_is_not_evicted",
        f"{STATE_MACHINE}::test_overdue_pod_is_reported_and_never_force_deleted",
        observed=True,
    ),
    make_rule(
        "404: the pod is already deleted.",
        REPLY_TABLE_TEST,
        "/scenarios/test_write_order.py::test_eviction_404_counts_as_deleted",
    ),
    make_rule(
        "409 for the UID: plan again. The rejected request still counts against the PDB.",
        REPLY_TABLE_TEST,
        f"{STATE_MACHINE}::test_uid_conflict_replans_without_evicting_successor",
        f"{GATES}::test_budget_gate_reports_how_long_rejected_eviction_holds_pdb",
        observed=True,
    ),
    make_rule(
        "429 from the PDB: show the server's message. Retry when the PDB changes, or after a bounded backoff.",
        REPLY_TABLE_TEST,
        f"{EVICTION_RESULT}::test_pdb_rejection_backs_off_within_bounds",
        f"{RUNNER}::test_pdb_rejection_shows_server_message_and_retries_on_pdb_change",
        observed=True,
    ),
    make_rule(
        "Any other 429: wait for Retry-After.",
        f"{EVICTION_RESULT}::test_retry_after_is_honored_when_throttled",
        "/scenarios/test_lost_responses.py::test_maintenance_repeats_no_write_after_lost_response",
        trial=(
            "API Priority and Fairness had one seat, held by other clients. The reply was 429 with `Retry-After: 1` "
            "and a body that is not a Status. The run treated it as throttling, retried after 1.2s and 2.8s, and "
            "succeeded. Runs also finished with one seat for all requests, and with one for the Lease alone."
        ),
    ),
    make_rule(
        "403 NamespaceTerminating: report it, and wait for the pod's deletion.",
        REPLY_TABLE_TEST,
        f"{EVICT}::test_terminating_namespace_is_reported_and_pod_deletion_is_awaited",
        trial=(
            "The server rejects the eviction with the cause NamespaceTerminating as soon as the namespace is "
            "deleted, even before the pod is terminating (observed for 3s)."
        ),
    ),
    make_rule(
        "A denial by an admission webhook names the webhook. If the pod is then replaced, the eviction counts as done.",
        REPLY_TABLE_TEST,
        f"{EVICT}::test_webhook_denial_is_reported_and_externally_moved_pod_counts_as_done",
        trial=(
            "A denial has whatever code the webhook chose (403, 404, 409, 429 and 500 were tried), with no reason "
            "and no causes, so only its message identifies it. The same holds for a ValidatingAdmissionPolicy (403, "
            "with a cause that has no reason). When another client then deleted the pod, the run continued without "
            "a second eviction."
        ),
    ),
    make_rule(
        "Any other 403: name the missing verb and resource.",
        f"{EVICT}::test_forbidden_eviction_fails_run_with_verb_and_resource",
        f"{RUNNER}::test_review_detects_missing_permission",
        "/scenarios/test_degraded.py::test_maintain_without_write_permission_changes_nothing",
    ),
    make_rule(
        "500 for two PDBs: the review blocks.",
        REPLY_TABLE_TEST,
        f"{PLAN}::test_ensemble_problems_produce_findings",
        "/scenarios/test_pdb.py::test_eviction_fails_with_500_under_two_pdbs",
        "/scenarios/test_plan.py::test_plan_rejects_member_covered_by_two_pdbs",
    ),
    make_rule(
        "No reply: read the cluster first, and never resend blindly.",
        f"{RUNNER}::test_lost_eviction_reply_is_resolved_by_read_before_retry",
        f"{CORDON}::test_lost_cordon_reply_is_resolved_by_run_id_annotation",
        f"{CORDON}::test_lost_uncordon_reply_is_not_reported_as_external_uncordon",
        "/scenarios/test_lost_responses.py::test_maintenance_repeats_no_write_after_lost_response",
        trial=(
            "The replies to a cordon, an eviction and an uncordon were dropped after the server had acted, and a "
            "Lease renewal was dropped before it arrived. There was one PATCH each and one eviction. The member "
            "rejoined, and no node was left cordoned."
        ),
    ),
    make_rule(
        "A terminating pod can have the phase Failed.",
        f"{PDB}::test_failed_pod_being_deleted_is_terminating_not_finished",
        observed=True,
    ),
)

NODE_RULES = (
    make_rule(
        "Other pods follow the rules of `kubectl drain`, and every finding is kept.",
        f"{PLAN}::test_pod_filters_match_kubectl_drain",
        f"{PLAN}::test_pod_keeps_findings_of_every_filter",
        "/e2e/test_parity.py::test_zktui_matches_kubectl_drain",
        observed=True,
    ),
    make_rule(
        'A NotReady node is not drained. It is taken out of service only after the user types "powered off".',
        f"{STATE_MACHINE}::test_run_fails_when_next_node_is_not_ready",
        f"{GATES}::test_not_ready_node_blocks_recovery_gate_and_offers_out_of_service",
        f"{REMEDIATIONS}::test_nothing_is_evicted_after_node_becomes_not_ready",
        f"{REMEDIATIONS}::test_out_of_service_requires_confirmation_and_dead_node",
        f"{REMEDIATIONS}::test_node_dying_during_drain_blocks_until_taken_out_of_service",
        trial=(
            "A node that was powered off stayed Ready for 47s. Then the review blocked and offered the taint. A "
            'wrong confirmation did nothing. After "powered off", the pod was marked at once and deleted within 3s, '
            "and its replacement ran on another node 4s after the taint."
        ),
    ),
    make_rule(
        "After a hold, a node is uncordoned only once it is Ready and its kubelet has renewed its Lease.",
        "maintenance/engine/test_node_heartbeat.py::test_powered_off_node_stays_cordoned_until_heartbeat_and_ready",
        "/scenarios/test_unhealthy_nodes.py::test_node_switched_off_during_hold_stays_cordoned",
    ),
    make_rule(
        "`--exec` starts only after a fresh read shows the run's own cordon, no member on the node, and a quorum.",
        "maintenance/engine/test_node_work.py::test_cluster_is_read_again_after_the_announcement",
        "maintenance/schedules/test_node_work.py::test_command_runs_only_where_and_when_it_may",
    ),
    make_rule(
        "A command with an unknown outcome is never repeated without asking.",
        "maintenance/resume/test_restore_work.py::test_node_reboots_at_most_once_wherever_the_run_is_cut_off",
        "maintenance/resume/test_restore_work.py::test_stopped_command_is_repeated_only_on_request",
    ),
    make_rule(
        "The review blocks if other pods would use up their PDB and could not be rescheduled.",
        "maintenance/planner/test_pdb_deadlock.py::test_unplaceable_pods_are_counted_in_eviction_order",
        "/scenarios/test_unrecoverable.py::test_pinned_pods_under_one_pdb_are_reported_as_deadlock",
    ),
    make_rule(
        "A deleted node needs no uncordon, and the run succeeds. A node with the same name and a new UID is never "
        "changed.",
        f"{STATE_MACHINE}::test_node_deleted_during_hold_needs_no_uncordon_and_run_succeeds",
        f"{STATE_MACHINE}::test_node_deleted_during_drain_is_not_reported_as_held",
        f"{STATE_MACHINE}::test_replaced_node_with_same_name_is_not_modified",
        f"{STATE_MACHINE}::test_cordoned_replacement_node_is_not_uncordoned",
        trial=(
            "A node that was deleted during the hold needed no uncordon. A node that was deleted and recreated as "
            "cordoned stayed cordoned, without the run's annotation. Both runs finished. When a node was deleted "
            "while another pod was being evicted, its member was left alone and kept its pod."
        ),
    ),
    make_rule(
        "The hold warns that an autoscaler may delete the node. `--keep-node` sets the autoscalers' annotations, "
        "and restores them afterwards.",
        f"{EVICT}::test_hold_message_describes_autoscaler_risk",
        f"{CORDON}::test_keep_node_sets_autoscaler_annotations_and_restores_old_values",
        f"{CORDON}::test_externally_changed_annotation_is_not_restored",
        "/scenarios/test_plan.py::test_keep_node_annotates_cordon_with_run_and_autoscaler_opt_outs",
        trial=(
            "The cordon request set both annotations. Afterwards, scale-down-disabled had its previous value, and "
            "the other annotation was removed."
        ),
    ),
    make_rule(
        "A run never uncordons a node that it did not cordon, and never uncordons after a failure.",
        f"{STATE_MACHINE}::test_external_cordon_is_never_undone",
        f"{STATE_MACHINE}::test_external_cordon_after_external_uncordon_is_left_in_place",
        f"{CORDON}::test_external_cordon_is_not_claimed_after_lost_reply",
        f"{STATE_MACHINE}::test_timeout_fails_run_and_reports_cordoned_nodes",
        "/scenarios/test_drain.py::test_hold_leave_keeps_cordon_and_later_runs_respect_it",
        trial=(
            "A run that ended at `--timeout` left its node cordoned, and printed the node and the commands to "
            "uncordon it. The next run on that node also left the cordon in place."
        ),
    ),
    make_rule(
        "The run pauses if someone else uncordons its node during the drain.",
        f"{STATE_MACHINE}::test_external_uncordon_during_drain_pauses_run",
        "/scenarios/test_write_order.py::test_foreign_uncordon_during_drain_pauses_run",
    ),
    make_rule(
        "A node is complete when its members have rejoined: before the hold if they moved, otherwise after the "
        "uncordon.",
        f"{RUNNER}::test_unschedulable_member_rejoins_after_uncordon",
        "/scenarios/test_drain.py::test_maintain_evicts_member_once_and_uncordons_after_rejoin",
    ),
)

RUN_RULES = (
    make_rule(
        "The run's state is written to the Lease and the journal before each change.",
        f"{RUNNER}::test_each_eviction_is_journaled_on_disk_before_it_is_sent",
        f"{RESTORE}::test_every_change_is_recorded_in_lease_before_it_is_sent",
        "/scenarios/test_write_order.py::test_each_change_follows_recorded_intent_and_fresh_reads",
    ),
    make_rule(
        "Quitting leaves the run unattended and resumable, and zktui says so.",
        f"{FROM_LEASES}::test_detached_run_is_unfinished_and_free",
        f"{RESTORE}::test_run_killed_at_any_input_resumes_locally_without_double_eviction",
        trial=(
            "The user quit with `q` and `w` 2s after an eviction. zktui exited within 2s, and named the cordoned "
            "node and how to continue. `zktui where` showed that the process had exited, which member had not "
            "rejoined, and the kubectl commands. `zktui resume` finished the run without a second eviction."
        ),
    ),
    make_rule(
        "`zktui where` shows what is cordoned and by whom, the current step, the next safe command, and the "
        "kubectl equivalents.",
        "/scenarios/test_resume.py::test_run_killed_during_drain_is_found_and_resumed",
        "/scenarios/test_resume.py::test_abort_keeps_cordon_and_prints_working_manual_commands",
    ),
    make_rule(
        "A report has two figures: the outage at the servers, and the gap that a client saw.",
        f"{REPORT}::test_outage_bounds_come_from_poll_times",
        f"{REPORT}::test_election_between_polls_is_outage_of_at_most_their_interval",
        "/scenarios/test_run_records.py::test_maintenance_report_matches_independent_observations",
        "/scenarios/test_run_records.py::test_probe_reports_gap_but_no_lost_writes_during_election",
        observed=True,
    ),
    make_rule(
        "A takeover needs an expired Lease and the typed run ID.",
        f"{FROM_LEASES}::test_remote_takeover_needs_lease_expiry_and_confirmation",
        "/scenarios/test_resume.py::test_takeover_from_another_machine_requires_run_id",
        trial=(
            "After a SIGKILL, a process with another state directory could take over only after 40s without a "
            "renewal, and only with the run ID."
        ),
    ),
)

RULES = (*EVIDENCE_RULES, *PRECONDITION_RULES, *REPLY_RULES, *NODE_RULES, *RUN_RULES)
