"""The rules about election paths, missing objects and Terminating PVCs, each on one moment of a cluster."""

from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.core.builders import make_storage
from tests.unit.maintenance.cases import (
    DENIED,
    FAILED,
    FIVE,
    MEMBER_SPEC,
    NOW,
    ONE,
    THREE,
    TIMESTAMP,
    TWO,
    build_gate_request,
    make_case,
    seen,
    under_controller,
    with_claim,
    with_paths,
    with_weights,
)
from zktui.core.kube.objects import Container, VolumeClaim
from zktui.core.kube.required_objects import RequiredObject
from zktui.core.zookeeper.peer_paths import PathStatus
from zktui.core.zookeeper.types import PeerAddress, ServerMode, VoterView
from zktui.safety.gates import data_loss
from zktui.safety.gates.evaluate import evaluate_gates
from zktui.safety.gates.restart_checks import RESTART_CODES, check_restart_facts, find_restart_gate
from zktui.safety.model.gate import GateName, GateStatus
from zktui.safety.model.ways import Restart, Way
from zktui.safety.snapshot.admission import Admission, AdmissionStatus
from zktui.safety.snapshot.cluster_snapshot import Observation
from zktui.safety.snapshot.paths import list_paths
from zktui.safety.snapshot.restart_facts import RestartFacts

STOP, WARN = ["stop peer-connections"], ["warn broken-path"]
UNCHECKED = ["info storage-unchecked"]
HEAVY_ZK_1 = with_weights(FIVE, 1, 5, 1, 1, 1)
NEW_ZK_2 = THREE.pod("zk-2", created_at=TIMESTAMP - 20, subdomain="zk-hs")


def failing(case, *paths, **result):
    """Let these name lookups, and connections to election or quorum ports, fail."""
    return with_paths(case, *(path.replace("zk-", "").replace(" to ", " ") for path in paths), **result)


def review(case, *names, restart=Restart.EVICTION, **facts):
    pods = [case.get_pod(name) for name in names or ("zk-0",)]
    return check_restart_facts(case.snapshot, case.ensemble, RestartFacts(**facts), pods, restart)


def summarize(findings):
    return [f"{finding.level} {finding.code}" for finding in findings]


def find_gate(case, *acknowledged):
    return find_restart_gate(case.snapshot, case.ensemble, case.pods[0], Restart.EVICTION, acknowledged)


@for_each(
    {
        "all paths are open": (with_paths(THREE), []),
        "no path is judged without a voter list": (failing(THREE, "zk-2 to zk-1 election").read("configs", FAILED), []),
        "election port of the lower id is needed": (failing(THREE, "zk-2 to zk-1 election"), STOP),
        "election port of the higher id is not needed": (failing(THREE, "zk-1 to zk-2 election"), WARN),
        "follower's quorum port is needed": (failing(THREE, "zk-1 to zk-2 quorum"), STOP),
        "leader's quorum port is not tried": (failing(THREE, "zk-2 to zk-1 quorum"), []),
        "lower id must resolve the higher id's name": (failing(THREE, "zk-1 to zk-2 name"), STOP),
        "higher id must resolve the lower id's name": (failing(THREE, "zk-2 to zk-1 name"), STOP),
        "only the evicted member is cut off": (failing(THREE, "zk-0 to zk-1 name", "zk-2 to zk-0 election"), WARN),
        "member that is down may go despite a broken link": (
            failing(THREE.down("zk-0"), "zk-2 to zk-1 election"),
            WARN,
        ),
        "peer that is down is not tried": (failing(FIVE.down("zk-4"), "zk-1 to zk-4 name", "zk-2 to zk-4 name"), []),
        "terminating peer is skipped": (
            failing(FIVE.terminating("zk-4"), "zk-1 to zk-4 name", "zk-2 to zk-4 name"),
            [],
        ),
        "too few voters are left to the quorum rule": (
            failing(FIVE.down("zk-4").down("zk-3"), "zk-2 to zk-1 name"),
            WARN,
        ),
        "unavoidable outage is left to the quorum rule": (failing(TWO, "zk-1 to zk-0 name"), WARN),
        "five voters tolerate one broken link": (failing(FIVE, "zk-4 to zk-1 election"), WARN),
        "linked majority does not excuse a voter with one link": (
            failing(FIVE, "zk-4 to zk-1 election", "zk-4 to zk-2 election"),
            STOP,
        ),
        "observer's links are not tried": (
            failing(make_case(3, 1), "zk-3 to zk-1 name", "zk-3 to zk-2 name", "zk-1 to zk-3 name"),
            [],
        ),
        "link to the voter with most of the weight is needed": (failing(HEAVY_ZK_1, "zk-4 to zk-1 election"), STOP),
        "light voters need not be linked": (failing(HEAVY_ZK_1, "zk-4 to zk-2 name", "zk-4 to zk-3 name"), WARN),
        "path that proves nothing is noted": (failing(THREE, "zk-2 to zk-1 election", status="UNVERIFIED"), UNCHECKED),
    }
)
def test_voters_that_stay_must_be_linked_to_a_quorum(case, expected):
    assert summarize(review(case)) == expected
    assert (find_gate(case) is not None) == (expected == STOP)
    assert find_gate(case, "peer-connections") is None


def test_broken_member_may_go_first_but_not_later():
    case = failing(THREE, "zk-0 to zk-1 name", "zk-0 to zk-2 name")
    assert (summarize(review(case, "zk-0", "zk-2")), summarize(review(case, "zk-2", "zk-0"))) == (WARN, STOP)


def test_stop_names_the_pair_the_port_and_the_failure():
    (stop,) = review(failing(THREE, "zk-2 to zk-1 election", "zk-1 to zk-2 quorum", "zk-2 to zk-0 election"))
    assert stop.text.endswith("without zk-0: zk-2 cannot connect to zk-1 on election port 3888 (timed out)")
    (weighted,) = review(failing(HEAVY_ZK_1, "zk-3 to zk-2 election", "zk-4 to zk-1 election"))
    assert "zk-4" in weighted.text and "zk-3" not in weighted.text
    (warning,) = review(failing(FIVE, *(f"zk-0 to zk-{n} name" for n in range(1, 5))))
    assert "zk-0 cannot resolve zk-2.zk-hs" in warning.text and warning.text.endswith("(and 2 more pairs)")
    assert "DNS" in warning.remedy and "NetworkPolicies" in stop.remedy


def test_each_voter_uses_its_own_list_and_one_of_several_addresses_is_enough():
    case = with_paths(THREE)
    first, second, third = case.config.servers
    second = replace(second, addresses=(*second.addresses, PeerAddress("other", 1, 2)))
    case = case.change(config=replace(case.config, voter_views={"uid-zk-2": VoterView((first, second, third))}))
    paths = list_paths(case.snapshot, case.ensemble)
    assert {path.source.myid for path in paths} == {3} and "other" in {path.host for path in paths}
    failures = failing(case, "zk-2 to zk-1 election").snapshot.paths
    assert summarize(review(case, paths={p: r for p, r in failures.items() if p.host == "other"})) == []
    assert summarize(review(case, paths=failures)) == STOP


@for_each(
    {
        "DNS may lag for a pod under a minute old": row(age=59, status=GateStatus.WAITING),
        "name of a pod a minute old must resolve": row(age=60, status=GateStatus.BLOCKED),
    }
)
def test_closed_gate_has_no_override_and_only_waits_while_an_address_is_new(age, status):
    gate = find_gate(failing(THREE.pod("zk-2", created_at=TIMESTAMP - age), "zk-1 to zk-2 name"))
    assert (gate.status, gate.final) == (status, True)


def test_dns_lag_is_no_finding_but_the_gate_waits_for_it():
    case = failing(NEW_ZK_2, "zk-1 to zk-2 quorum")
    paths = {
        path: replace(result, is_dns_lag=result.status is PathStatus.FAILED)
        for path, result in case.snapshot.paths.items()
    }
    lagging = case.also_read(paths=paths)

    gate = find_gate(lagging)

    assert (summarize(review(case)), summarize(review(lagging))) == (STOP, [])
    assert gate.status is GateStatus.WAITING


MISSING_SERVICE = {("default", "zk-hs"): Observation(NOW, absent=True)}
SCRIPTS, PASSWORD = RequiredObject("ConfigMap", "scripts"), RequiredObject("Secret", "password")


def lacking(case, required=SCRIPTS, **outcome):
    return case.also_read(dependencies={("default", required): Observation(NOW, **outcome or {"value": False})})


@for_each(
    {
        "only the new pod is not reached": (failing(NEW_ZK_2, "zk-1 to zk-2 quorum"), "Wait until the DNS caches"),
        "old pod is not reached": (failing(NEW_ZK_2, "zk-2 to zk-1 election"), "Check the NetworkPolicies"),
        "old and new pod are not reached": (
            failing(NEW_ZK_2, "zk-2 to zk-1 election", "zk-1 to zk-2 quorum"),
            "Check the NetworkPolicies",
        ),
        "headless Service is missing": (
            failing(NEW_ZK_2, "zk-1 to zk-2 name").also_read(services=MISSING_SERVICE),
            "Restore the Service",
        ),
    }
)
def test_gate_blames_dns_caches_only_if_they_explain_every_failure(case, expected):
    gate = find_gate(case)

    assert gate.remedy.startswith(expected)
    assert ("the new address of zk-2" in gate.evidence) == expected.startswith("Wait")


SERVER = Container("zookeeper", required_objects=(PASSWORD,))
NEEDY_SPEC = replace(MEMBER_SPEC, containers=(SERVER,), required_objects=(SCRIPTS, PASSWORD))
MISSING = ["stop missing-dependency"]


IN_TEMPLATE, IN_PODS = THREE.statefulset(template=NEEDY_SPEC), THREE.members(spec=NEEDY_SPEC)


@for_each(
    {
        "template's ConfigMap exists": (lacking(IN_TEMPLATE, value=True), []),
        "template's ConfigMap is missing": (lacking(IN_TEMPLATE), MISSING),
        "member that is down may go despite a missing ConfigMap": (lacking(IN_TEMPLATE).down("zk-0"), []),
        "only the old template needs the missing ConfigMap": (lacking(IN_PODS), []),
        "pod below the partition needs the old template's ConfigMap": (
            lacking(IN_PODS).statefulset(partition=1, update_revision="zk-new"),
            MISSING,
        ),
        "rollout needs only the new template, despite a partition": row(
            lacking(IN_PODS).statefulset(partition=1, update_revision="zk-new"), restart=Restart.UPDATE, expected=[]
        ),
        "Deployment's pod needs the ConfigMap in its own spec": (under_controller(lacking(IN_PODS)), MISSING),
        "restarted container keeps its mounted ConfigMap": row(
            lacking(IN_PODS), restart=Restart.CONTAINER, expected=[]
        ),
        "restarted container needs the Secret in its environment": row(
            lacking(IN_PODS, PASSWORD), restart=Restart.CONTAINER, expected=MISSING
        ),
        "forbidden read of the ConfigMap is only noted": (lacking(IN_TEMPLATE, **DENIED), UNCHECKED),
        "failed read of the ConfigMap is only noted": (lacking(IN_TEMPLATE, **FAILED), UNCHECKED),
    },
    restart=Restart.EVICTION,
)
def test_objects_that_the_restarted_member_needs_must_exist(case, restart, expected):
    assert summarize(review(case, restart=restart)) == expected


@for_each({"drain": row(way=Way.DRAIN, is_open=False), "rollout": row(way=Way.REVISION, is_open=True)})
def test_only_a_drain_needs_the_old_templates_objects_below_the_partition(way, is_open):
    case = lacking(IN_PODS).statefulset(partition=1, update_revision="zk-new")
    gates = evaluate_gates(case.snapshot, build_gate_request(case, way=way), NOW)
    quorum = next(gate for gate in gates if gate.name is GateName.QUORUM)
    assert quorum.is_open is is_open


def test_new_address_does_not_excuse_a_missing_object():
    assert find_gate(lacking(IN_TEMPLATE).members(created_at=TIMESTAMP)).status is GateStatus.BLOCKED


@for_each(
    {
        "no room for the next snapshot and log": row(free_mib=73, expected=["stop disk-space"]),
        "no room for the snapshot to grow by the later logs": row(free_mib=74, expected=["warn disk-space-low"]),
        "room for the snapshot to grow by the later logs": row(free_mib=75, expected=[]),
    }
)
def test_space_for_logs_written_since_the_last_snapshot_is_a_doubt(free_mib, expected):
    storage = replace(make_storage(free_mib), later_log_bytes=1 << 20)
    assert summarize(review(THREE, storage={"uid-zk-2": storage})) == expected


def test_failed_mount_is_a_doubt():
    findings = review(lacking(IN_TEMPLATE, **DENIED), failed_mounts=frozenset({("default", SCRIPTS)}))
    assert summarize(findings) == ["warn missing-dependency", "info storage-unchecked"]


def test_everything_else_that_lacks_a_permission_is_one_line():
    case = failing(lacking(IN_TEMPLATE, PASSWORD, **DENIED), "zk-2 to zk-1 name", status="UNVERIFIED")
    denied = {
        path: replace(result, reason="no permission for pods/exec") for path, result in case.snapshot.paths.items()
    }
    _, note = review(case, paths=denied)
    assert "certificates" in note.text and "needs pods/exec" in note.text and "get secrets" in note.text


@for_each({"new pod": row(replaces_pod=True, is_lost=True), "new container": row(replaces_pod=False, is_lost=False)})
def test_terminating_pvc_is_lost_with_the_pod(replaces_pod, is_lost):
    claim = VolumeClaim("default", "data", "claim", "pv", is_terminating=True)
    case = with_claim(ONE).also_read(claims={"default": seen((claim,))})
    reason = data_loss.data_loss_reason(case.snapshot, case.ensemble, case.pods[0], replaces_pod=replaces_pod)
    assert ("/data is on Terminating PVC data" in reason) is is_lost


def test_only_the_voters_that_are_up_try_each_other_and_never_the_leaders_quorum_port():
    case = with_paths(make_case(4, 1)).down("zk-0").terminating("zk-3").report("zk-4", ServerMode.FOLLOWER)
    paths = list_paths(case.snapshot, case.ensemble)
    assert [f"{path.source.pod.name} {path.target.pod.name} {path.kind}" for path in paths] == [
        *("zk-1 zk-2 name", "zk-1 zk-2 election", "zk-1 zk-2 quorum", "zk-2 zk-1 name", "zk-2 zk-1 election")
    ]


ZK_2_LEADS = THREE.report("zk-1", mode=ServerMode.FOLLOWER).report("zk-2", mode=ServerMode.LEADER)
DEAF_LEADER = failing(ZK_2_LEADS, "zk-0 to zk-2 election", "zk-1 to zk-2 election")


@for_each(
    {
        "follower could not return": row(DEAF_LEADER, order=("zk-0",), expected=STOP),
        "leader itself may go": row(DEAF_LEADER, order=("zk-2",), expected=WARN),
        "follower may go after the leader": row(DEAF_LEADER, order=("zk-2", "zk-0"), expected=WARN),
        "member that is down may go": row(DEAF_LEADER.down("zk-0"), order=("zk-0",), expected=WARN),
        "another follower reaches the leader": row(
            failing(ZK_2_LEADS, "zk-0 to zk-2 election"), order=("zk-0",), expected=WARN
        ),
        "member itself reaches the leader": row(
            failing(ZK_2_LEADS, "zk-1 to zk-2 election"), order=("zk-0",), expected=WARN
        ),
        "outage is left to the quorum rule": row(failing(TWO, "zk-0 to zk-1 election"), order=("zk-0",), expected=WARN),
    }
)
def test_follower_needs_the_leaders_election_port(case, order, expected):
    assert summarize(review(case, *order)) == expected


def test_restart_of_the_leader_is_offered_only_if_that_is_safe_and_can_help():
    (stop,) = review(DEAF_LEADER)
    assert stop.command == "zktui restart zk-2"
    assert stop.remedy.endswith(stop.command) and "--acknowledge peer-connections" in stop.remedy

    for other_fault in ("zk-1 to zk-0 election", "zk-1 to zk-2 name"):
        (stop,) = review(failing(ZK_2_LEADS, "zk-0 to zk-2 election", "zk-1 to zk-2 election", other_fault))
        assert stop.needs_acknowledgment and not stop.command


@for_each(
    {
        "only its own path is known to fail": row(DEAF_LEADER, unverified="zk-1", stops=False),
        "only another's path is known to fail": row(DEAF_LEADER, unverified="zk-0", stops=True),
    }
)
def test_followers_own_path_does_not_show_that_the_leader_is_unreachable(case, unverified, stops):
    paths = dict(case.snapshot.paths)
    for path, result in case.snapshot.paths.items():
        if path.source.pod.name == unverified and result.status is PathStatus.FAILED:
            paths[path] = replace(result, status=PathStatus.UNVERIFIED)
    assert ("stop peer-connections" in summarize(review(case, paths=paths))) == stops


@for_each(
    {
        "admitted pod is quiet": row(THREE, status="ADMITTED", expected=[]),
        "refusal stops": row(THREE, status="REFUSED", expected=["stop pod-rejected"]),
        "refusal does not hold back a member that is down": row(THREE.down("zk-0"), status="REFUSED", expected=[]),
        "denial by a webhook warns": row(THREE, status="DOUBTFUL", expected=["warn pod-rejected"]),
        "missing permission is noted": row(THREE, status="NOT_ALLOWED", expected=UNCHECKED),
        "failed request is noted": row(THREE, status="UNKNOWN", expected=UNCHECKED),
    }
)
def test_replacement_pod_must_be_admitted(case, status, expected):
    findings = review(case, admissions={case.ensemble.key: Admission(AdmissionStatus[status], "the reason")})
    assert summarize(findings) == expected
    assert all("the reason" in finding.text for finding in findings)


LOW_STORAGE = {"uid-zk-2": replace(make_storage(74), later_log_bytes=1 << 20)}
DOUBTFUL_ADMISSION = {THREE.ensemble.key: Admission(AdmissionStatus.DOUBTFUL, "the reason")}


@for_each(
    {
        "disk that may be too small": row(THREE, facts={"storage": LOW_STORAGE}, code="disk-space-low"),
        "one broken path": row(failing(THREE, "zk-1 to zk-2 election"), facts={}, code="broken-path"),
        "denial by a webhook": row(THREE, facts={"admissions": DOUBTFUL_ADMISSION}, code="pod-rejected"),
        "Event about a missing object": row(
            lacking(IN_TEMPLATE, **DENIED),
            facts={"failed_mounts": frozenset({("default", SCRIPTS)})},
            code="missing-dependency",
        ),
    }
)
def test_doubt_about_a_members_return_must_be_acknowledged_unless_the_member_is_down(case, facts, code):
    assert [finding.code for finding in review(case, **facts) if finding.needs_acknowledgment] == [code]
    assert not [finding for finding in review(case.down("zk-0"), **facts) if finding.needs_acknowledgment]
    assert code in RESTART_CODES  # An undo is exempt.


def test_accepting_one_broken_path_does_not_accept_the_loss_of_the_quorum():
    assert find_gate(failing(THREE, "zk-2 to zk-1 election"), "broken-path") is not None
