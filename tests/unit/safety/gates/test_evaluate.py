"""Tests of the six gates, one rule at a time."""

import re

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.sim.cluster import EPOCH, NAMESPACE
from tests.unit.safety.gates.gate_inputs import BLOCKED, LEASE, OK, WAITING, GateCase
from zktui.core.kube.objects import Container, Lease, PodSpec, Taint
from zktui.core.zookeeper.types import EnsembleConfig, MemberDetail, Server, ServerMode, ServerRole
from zktui.safety.gates.request import MovedMember
from zktui.safety.model.finding import ActionKind, RemedyKind
from zktui.safety.model.gate import GateName, GateStatus
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation


@pytest.mark.parametrize("name", list(GateName))
def test_all_gates_are_open_on_healthy_ensemble(name: GateName) -> None:
    gate = GateCase().evaluate(name)
    assert gate.status is OK and gate.evidence


@pytest.mark.parametrize("name", list(GateName))
def test_gate_waits_when_evidence_is_older_than_two_seconds(name: GateName) -> None:
    case = GateCase()
    case.snapshot_age = 2.5
    assert case.evaluate(name).status is WAITING


@pytest.mark.parametrize(
    ("name", "field"),
    [
        (GateName.BUDGET, "budgets"),
        (GateName.QUORUM, "configs"),
        (GateName.NO_ROLLOUT, "statefulsets"),
        (GateName.ALONE, "leases"),
    ],
)
def test_gate_waits_when_read_failed(name: GateName, field: str) -> None:
    case = GateCase()

    def edit(snapshot: ClusterSnapshot) -> ClusterSnapshot:
        keys = getattr(snapshot, field)
        return replace(snapshot, **{field: {key: Observation(snapshot.at, None, "timed out") for key in keys}})

    case.edit = edit
    gate = case.evaluate(name)
    assert gate.status is WAITING and "timed out" in gate.evidence


def test_budget_gate_waits_and_shows_counts_when_no_disruptions_allowed() -> None:
    case = GateCase()
    case.world.disruptions_allowed, case.world.current_healthy = 0, 2
    gate = case.evaluate(GateName.BUDGET)
    assert gate.status is WAITING and re.findall(r"\d+", gate.evidence) == ["0", "2", "2"]


def test_budget_gate_opens_for_unready_pod_when_others_are_healthy() -> None:
    case = GateCase()
    case.get_pod("zk-0").running_at = case.world.now
    case.world.disruptions_allowed, case.world.current_healthy = 0, 2
    assert case.evaluate(GateName.BUDGET).status is OK


def test_budget_gate_reports_how_long_rejected_eviction_holds_pdb() -> None:
    """An eviction that fails its UID precondition consumes the PDB for two minutes (observed on Kubernetes 1.37)."""
    case = GateCase()
    case.world.disruptions_allowed = 0
    case.world.disrupted_pods["zk-0"] = case.world.timestamp - 4
    gate = case.evaluate(GateName.BUDGET)
    assert gate.status is WAITING and "1m56s" in gate.evidence


def test_budget_gate_blocks_when_pdb_never_allows_disruption() -> None:
    case = GateCase()
    case.world.max_unavailable = 0
    case.world.disruptions_allowed = 0
    assert case.evaluate(GateName.BUDGET).status is BLOCKED


def test_quorum_gate_counts_remaining_voters(snapshot) -> None:
    case = GateCase()
    gate = case.evaluate(GateName.QUORUM)
    assert "2/3" in gate.evidence
    case.set_report("zk-2", ServerMode.LOOKING)
    gate = case.evaluate(GateName.QUORUM)
    assert gate.status is WAITING and (gate.evidence, gate.remedy) == snapshot


def test_quorum_gate_opens_for_member_that_is_down() -> None:
    case = GateCase()
    case.set_report("zk-0", ServerMode.UNREACHABLE)
    assert case.evaluate(GateName.QUORUM).status is OK


def test_read_only_member_does_not_count_as_serving() -> None:
    case = GateCase()
    case.set_report("zk-2", ServerMode.READ_ONLY)
    assert case.evaluate(GateName.QUORUM).status is WAITING


def test_two_leaders_are_not_a_quorum() -> None:
    case = GateCase()
    case.set_report("zk-2", ServerMode.LEADER, 5)
    assert case.evaluate(GateName.QUORUM).status is WAITING


def test_terminating_voter_does_not_count() -> None:
    case = GateCase()
    case.get_pod("zk-2").deletion_timestamp = case.world.timestamp
    assert case.evaluate(GateName.QUORUM).status is WAITING


def test_voter_with_granted_eviction_does_not_count() -> None:
    case = GateCase()
    case.world.disrupted_pods["zk-2"] = case.world.timestamp
    assert case.evaluate(GateName.QUORUM).status is WAITING


def test_unreachable_but_ready_member_is_not_treated_as_down() -> None:
    """One lost reply from a member whose pod is Ready must not waive the spare voter."""
    case = GateCase(replicas=5)
    case.world.freeze(case.get_pod("zk-4"), 99)
    case.set_report("zk-0", ServerMode.UNREACHABLE)
    assert case.evaluate(GateName.QUORUM).status is not OK
    case.get_pod("zk-0").unready_until = case.world.now + 9
    assert case.evaluate(GateName.QUORUM).status is OK, "evicting an unready member costs no voter"
    case.get_pod("zk-0").unready_until = 0
    case.set_report("zk-0", ServerMode.LOOKING)
    assert case.evaluate(GateName.QUORUM).status is OK, "the member reports that it is not serving"


def test_five_voters_require_one_spare(snapshot) -> None:
    case = GateCase(replicas=5)
    assert case.evaluate(GateName.QUORUM).status is OK
    case.set_report("zk-4", ServerMode.UNREACHABLE)
    gate = case.evaluate(GateName.QUORUM)
    assert gate.status is WAITING and (gate.evidence, gate.remedy) == snapshot
    assert case.evaluate(GateName.QUORUM, "zk-4").status is OK, "four other voters are serving"
    case.options = replace(case.options, spare=0)
    assert case.evaluate(GateName.QUORUM).status is OK


def test_external_voters_count_as_not_serving() -> None:
    case = GateCase()
    servers = case.world.get_config().servers
    case.set_config(EnsembleConfig((*servers, Server(9, "elsewhere.example"), Server(10, "far.example")), at=0))
    gate = case.evaluate(GateName.QUORUM)
    assert gate.status is not OK
    assert "elsewhere.example" in gate.evidence and "far.example" in gate.evidence


@pytest.mark.parametrize(("synced", "status"), [(None, OK), (1, WAITING), (2, OK), (9, OK), (-1, OK)])
def test_synced_follower_count_is_only_a_veto(synced: int | None, status: GateStatus) -> None:
    case = GateCase()
    uid = case.get_pod("zk-1").uid

    def edit(snapshot: ClusterSnapshot) -> ClusterSnapshot:
        report = replace(snapshot.reports[uid], detail=MemberDetail(synced_followers=synced))
        return replace(snapshot, reports={**snapshot.reports, uid: report})

    case.edit = edit
    gate = case.evaluate(GateName.QUORUM)
    assert gate.status is status
    assert ("zk-1" in gate.evidence and "1/2" in gate.evidence) is (status is WAITING)


def test_not_ready_node_blocks_no_rollout_gate_and_offers_out_of_service() -> None:
    case = GateCase()
    case.world.nodes["node-1"].ready = False
    gate = case.evaluate(GateName.NO_ROLLOUT)
    assert gate.status is BLOCKED and "node-1" in gate.evidence and "NotReady" in gate.evidence
    assert gate.action is not None and gate.action.kind is ActionKind.OUT_OF_SERVICE


def test_observers_do_not_count_toward_quorum() -> None:
    case = GateCase()
    first, second, third = case.world.get_config().servers
    observer = replace(third, role=ServerRole.OBSERVER)
    fourth = Server(4, "gone.example")
    case.set_config(EnsembleConfig((first, second, observer, fourth), at=0))
    gate = case.evaluate(GateName.QUORUM)
    assert not gate.is_open and "gone.example" in gate.evidence, "zk-1 and the observer are not a quorum"


def set_weights(case: GateCase, *weights: int, unreachable: str = "") -> None:
    """Put the voters in one group with these weights, and optionally make one member unreachable."""
    config = case.world.get_config()
    servers = tuple(replace(s, group=1, weight=w) for s, w in zip(config.servers, weights, strict=True))
    case.set_config(EnsembleConfig(servers, at=0))
    if unreachable:
        config_edit, uid = case.edit, case.get_pod(unreachable).uid

        def edit(snapshot: ClusterSnapshot) -> ClusterSnapshot:
            report = replace(snapshot.reports[uid], mode=ServerMode.UNREACHABLE)
            return config_edit(replace(snapshot, reports={**snapshot.reports, uid: report}))

        case.edit = edit


def test_evicting_heavy_voter_is_outage_but_light_voter_is_not(snapshot) -> None:
    case = GateCase()
    set_weights(case, 10, 1, 1)
    heavy, light = (case.evaluate(GateName.QUORUM, name) for name in ("zk-0", "zk-2"))
    assert (heavy.status, heavy.remedy) == (BLOCKED, "--accept-outage")
    assert light.status is OK
    assert (heavy.evidence, light.evidence) == snapshot
    case.options = replace(case.options, accept_outage=True)
    assert case.evaluate(GateName.QUORUM, "zk-0").status is OK


@pytest.mark.parametrize("accept", [False, True])
def test_accept_outage_does_not_open_gate_for_dispensable_voter(accept: bool) -> None:
    case = GateCase()
    set_weights(case, 2, 2, 1, unreachable="zk-1")
    case.options = replace(case.options, accept_outage=accept)
    gate = case.evaluate(GateName.QUORUM, "zk-0")
    assert gate.status is not OK and gate.remedy_kind is not RemedyKind.OPTION


@pytest.mark.parametrize(
    ("weights", "spare", "counts"),
    [((1, 1, 1, 1, 1), None, ["1", "1"]), ((1, 1, 1, 1, 1), 2, ["1", "1"]), ((6, 2, 1, 1, 1), None, [])],
)
def test_spare_voter_is_required_only_if_full_ensemble_can_provide_it(
    weights: tuple[int, ...], spare: int | None, counts: list[str]
) -> None:
    case = GateCase(replicas=5)
    set_weights(case, *weights)
    case.options = replace(case.options, spare=spare)
    gate = case.evaluate(GateName.QUORUM, "zk-4")
    assert gate.status is OK and "4/5" in gate.evidence
    assert re.findall(r" (\d+) ", gate.evidence) == counts, "the spare voters, and the number required"


def test_two_voters_require_accept_outage() -> None:
    case = GateCase(replicas=2)
    assert case.evaluate(GateName.QUORUM).status is BLOCKED
    case.options = replace(case.options, accept_outage=True)
    assert case.evaluate(GateName.QUORUM).status is OK


def test_no_rollout_gate_waits_during_rolling_update() -> None:
    case = GateCase()
    case.set_statefulset(updated_replicas=1, update_revision="zk-2")
    assert case.evaluate(GateName.NO_ROLLOUT).status is WAITING


def test_eviction_that_changes_revision_requires_override() -> None:
    case = GateCase()
    case.set_statefulset(update_strategy="OnDelete", update_revision="zk-2")
    gate = case.evaluate(GateName.NO_ROLLOUT)
    assert gate.status is BLOCKED and gate.action is not None
    assert gate.action.kind is ActionKind.OVERRIDE and gate.action.target == "zk-0"


def test_no_rollout_gate_opens_for_member_below_partition() -> None:
    case = GateCase()
    case.set_statefulset(partition=3, update_revision="zk-2")
    assert case.evaluate(GateName.NO_ROLLOUT).status is OK


@pytest.mark.parametrize(("ordered", "status"), [(True, BLOCKED), (False, OK)])
def test_unready_lower_ordinal_blocks_higher_ones_under_ordered_ready(ordered: bool, status: GateStatus) -> None:
    case = GateCase(ordered=ordered)
    case.get_pod("zk-0").running_at = case.world.now
    assert case.evaluate(GateName.NO_ROLLOUT, "zk-2").status is status
    assert case.evaluate(GateName.NO_ROLLOUT, "zk-0").status is OK


def test_schedulable_gate_names_target_node() -> None:
    gate = GateCase().evaluate(GateName.SCHEDULABLE)
    assert re.findall(r"node-\d", gate.evidence) == ["node-4"]


def test_placement_lost_since_review_offers_uncordon() -> None:
    case = GateCase()
    case.world.nodes["node-4"].unschedulable = True
    gate = case.evaluate(GateName.SCHEDULABLE)
    assert gate.status is BLOCKED and gate.action is not None
    assert (gate.action.kind, gate.action.target) == (ActionKind.UNCORDON, "node-4")


def test_empty_dir_data_requires_override_and_all_others_serving() -> None:
    case = GateCase()
    container = Container("zk", command=("start-zookeeper --data_dir=/var/lib/zookeeper/data",))
    spec = PodSpec(containers=(container,), empty_dirs=("datadir",), mounts=(("datadir", "/var/lib/zookeeper"),))
    case.set_pod_spec(spec)
    gate = case.evaluate(GateName.SCHEDULABLE)
    assert gate.status is BLOCKED and not gate.final and gate.action is not None
    case.get_pod("zk-2").frozen_until = 99
    gate = case.evaluate(GateName.SCHEDULABLE)
    assert gate.final and "zk-2" in gate.remedy


def test_settled_gate_waits_for_last_moved_member() -> None:
    case = GateCase()
    uid = case.get_pod("zk-2").uid
    moved = MovedMember("zk-2", "sts-zk", False, uid)
    case.input_fields = {"moved": (moved,), "stable_since": {uid: case.world.now - 4}}
    gate = case.evaluate(GateName.SETTLED)
    assert gate.status is WAITING and gate.progress == (4, 10)
    case.input_fields = {"moved": (moved,)}
    case.set_report("zk-2", ServerMode.FOLLOWER, 1)
    gate = case.evaluate(GateName.SETTLED)
    assert gate.status is WAITING and "zxid" in gate.evidence
    case.input_fields = {"moved": (replace(moved, has_rejoined=True),)}
    assert case.evaluate(GateName.SETTLED).status is OK


def test_settled_gate_waits_for_recently_restarted_member() -> None:
    case = GateCase()
    case.world.advance(20)
    pod = case.get_pod("zk-2")
    pod.running_at = pod.up_at = 5.0
    case.input_fields = {"stable_since": {pod.uid: case.world.now - 3}}
    assert case.evaluate(GateName.SETTLED).status is WAITING


@pytest.mark.parametrize(
    ("lease", "status"),
    [
        (replace(LEASE, holder="bob"), BLOCKED),
        (replace(LEASE, holder="bob", renewed_at=EPOCH - 100), WAITING),
        (replace(LEASE, holder=""), WAITING),
        (None, WAITING),
    ],
)
def test_alone_gate_requires_own_lease(lease: Lease | None, status: GateStatus) -> None:
    case = GateCase()
    case.world.leases = {NAMESPACE: lease} if lease else {}
    gate = case.evaluate(GateName.ALONE)
    assert gate.status is status and gate.final


def test_alone_gate_detects_external_disruption() -> None:
    case = GateCase()
    case.world.disruption_targets.add(case.get_pod("zk-2").uid)
    gate = case.evaluate(GateName.ALONE)
    assert gate.status is BLOCKED and "zk-2" in gate.evidence
    case.input_fields = {"evicted": frozenset({case.get_pod("zk-2").uid})}
    assert case.evaluate(GateName.ALONE).status is OK

    def taint(snapshot: ClusterSnapshot) -> ClusterSnapshot:
        node = snapshot.target_nodes["node-1"].value
        assert node is not None
        tainted = replace(node, taints=(Taint("ToBeDeletedByClusterAutoscaler", "NoSchedule"),))
        return replace(snapshot, target_nodes={"node-1": Observation(snapshot.at, tainted, "")})

    case.edit = taint
    assert "ToBeDeletedByClusterAutoscaler" in case.evaluate(GateName.ALONE).evidence


def test_quorum_gate_opens_for_leader_when_others_serve() -> None:
    """Evicting the leader last is a preference of the plan, not a gate."""
    assert GateCase().evaluate(GateName.QUORUM, "zk-1").status is OK
