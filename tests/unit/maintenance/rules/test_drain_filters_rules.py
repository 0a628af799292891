"""Which pods a drain evicts, leaves or refuses, and with which findings, as tables."""

from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.maintenance.cases import ABSENT, FAILED, THREE, TIMESTAMP, UNREAD, make_other_pod, seen
from tests.unit.maintenance.engine.drain_cases import WEB_BUDGET
from zktui.core.kube.objects import Container, OwnerReference, PodSpec
from zktui.core.kube.overrides import Override, OverrideValue
from zktui.maintenance.rules.drain_filters import classify_pods
from zktui.safety.snapshot.cluster_snapshot import OwnerKey

WEB = THREE.add(make_other_pod("web-1"))


def pod(case=WEB, **fields):
    return case.pod("web-1", **fields)


def classify(case):
    return classify_pods(case.snapshot, "node-1", [case.ensemble], case.options)


def get_verdict(case):
    ((_, verdict),) = classify(case).others
    return verdict


DAEMONSET = OwnerReference("DaemonSet", "web", "uid-web", "apps/v1")
AGENT = pod(owner=DAEMONSET).also_read(owners={OwnerKey("default", "DaemonSet", "web"): seen(True)})
ORPHAN, BARE, SCRATCH = AGENT.read("owners", {"value": False}), pod(owner=None), pod(spec=PodSpec(empty_dirs=("tmp",)))
OVERDUE = pod(deleting_since=TIMESTAMP - 40.5, deletion_grace=30)
TWO_PDBS = WEB.change(budgets=(WEB_BUDGET, replace(WEB_BUDGET, name="second")))
ONE_PDB = WEB.change(budgets=(WEB_BUDGET,))
BLOCKED = ONE_PDB.budget(disruptions_allowed=0)
NEVER = BLOCKED.budget(desired_healthy=3)
ZOOKEEPER, KEEPER = Container("zookeeper", "zookeeper:3.9"), Container("keeper", "clickhouse/clickhouse-keeper")
SERVER, UNKNOWN = pod(spec=PodSpec(containers=(ZOOKEEPER,))), "unknown-zookeeper:default/web-1"
ACKNOWLEDGED = SERVER.given(acknowledged={UNKNOWN})
NOT_ZOOKEEPER = Override(OverrideValue(False, "an annotation"))


@for_each(
    {
        "pod of a ReplicaSet is evicted": (WEB, "evict"),
        "pod outside --pod-selector stays": (WEB.given(pod_selector="app=zk"), "stay, info not-selected"),
        "static pod stays": (pod(mirror=True), "stay, info mirror"),
        "terminating pod is awaited": (OVERDUE, "evict, info terminating"),
        "pod at the delete timeout is awaited": (
            OVERDUE.given(skip_wait_for_delete_timeout=10),
            "evict, info terminating",
        ),
        "pod past the delete timeout stays": (OVERDUE.given(skip_wait_for_delete_timeout=9), "stay, warn terminating"),
        "delete timeout ignores a running pod": (WEB.given(skip_wait_for_delete_timeout=9), "evict"),
        "--ignore-daemonsets leaves a DaemonSet's pod": (AGENT, "stay, info daemonset"),
        "DaemonSet's pod needs --ignore-daemonsets": (AGENT.given(ignore_daemonsets=False), "refuse, stop daemonset"),
        "DaemonSet's finished pod is evicted": (pod(AGENT, phase="Failed"), "evict, info finished"),
        "DaemonSet outside apps/v1 is an ordinary owner": (pod(owner=replace(DAEMONSET, api_version="x/v1")), "evict"),
        "deleted DaemonSet's pod needs --force": (ORPHAN, "refuse, stop orphan"),
        "DaemonSet that is not found counts as deleted": (AGENT.read("owners", ABSENT), "refuse, stop orphan"),
        "--force evicts a deleted DaemonSet's pod": (ORPHAN.given(force=True), "evict, warn orphan"),
        "unreadable DaemonSet's pod is refused": (AGENT.read("owners", FAILED), "refuse, stop daemonset-unknown"),
        "unread DaemonSet's pod is refused": (AGENT.read("owners", UNREAD), "refuse, stop daemonset-unknown"),
        "emptyDir needs --delete-emptydir-data": (SCRATCH, "refuse, stop emptydir"),
        "--delete-emptydir-data gives up the data": (SCRATCH.given(delete_emptydir_data=True), "evict, warn emptydir"),
        "bare pod needs --force": (BARE, "refuse, stop unmanaged"),
        "--force evicts a bare pod": (BARE.given(force=True), "evict, warn unmanaged"),
        "finished pod needs no option": (pod(SCRATCH, owner=None, phase="Succeeded"), "evict, info finished"),
        "pod with two PDBs is refused": (TWO_PDBS, "refuse, stop two-budgets"),
        "Pending pod may have two PDBs": (pod(TWO_PDBS, phase="Pending"), "evict"),
        "terminating pod may have two PDBs": (TWO_PDBS.terminating("web-1"), "evict, info terminating"),
        "PDB that allows a disruption is no finding": (ONE_PDB, "evict"),
        "PDB that allows no disruption now is awaited": (BLOCKED, "evict, warn budget-waits"),
        "refused pod does not wait for its PDB": (pod(BLOCKED, owner=None), "refuse, stop unmanaged"),
        "PDB that needs every pod would block the run": (NEVER, "evict, warn budget-never"),
        "--timeout ends the wait for a PDB that needs every pod": (NEVER.given(timeout=9), "evict, warn budget-waits"),
        "PDB with a stale status is awaited": (NEVER.budget(generation=2), "evict, warn budget-waits"),
        "PDB that has counted no pods is awaited": (NEVER.budget(expected_pods=0), "evict, warn budget-waits"),
        "unknown server needs an acknowledgment": (SERVER, f"refuse, stop {UNKNOWN}"),
        "acknowledged server is evicted": (ACKNOWLEDGED, f"evict, warn {UNKNOWN}"),
        "only its exact code acknowledges a server": (
            SERVER.given(
                acknowledged={"", "yes", "unknown-zookeeper", UNKNOWN[:-1], UNKNOWN.replace("web-1", "web-2")}
            ),
            f"refuse, stop {UNKNOWN}",
        ),
        "acknowledgment is no --force": (pod(ACKNOWLEDGED, owner=None), f"refuse, warn {UNKNOWN}, stop unmanaged"),
        "server needs a grace period": (
            ACKNOWLEDGED.given(grace_period=0),
            f"refuse, stop zero-grace-period, warn {UNKNOWN}",
        ),
        "terminating server is only awaited": (SERVER.terminating("web-1"), f"evict, info {UNKNOWN}, info terminating"),
        "finished server needs no acknowledgment": (pod(SERVER, phase="Failed"), "evict, info finished"),
        "server that stays needs no acknowledgment": (pod(SERVER, mirror=True), "stay, info mirror"),
        "ClickHouse Keeper gets a warning": (pod(spec=PodSpec(containers=(KEEPER,))), "evict, warn clickhouse-keeper"),
        "Keeper does not hide a server": (pod(spec=PodSpec(containers=(KEEPER, ZOOKEEPER))), f"refuse, stop {UNKNOWN}"),
        "server marked as not ZooKeeper gets a warning": (
            pod(SERVER, override=NOT_ZOOKEEPER),
            "evict, warn marked-not-zookeeper",
        ),
        "ordinary pod marked as not ZooKeeper gets no warning": (pod(override=NOT_ZOOKEEPER), "evict"),
    }
)
def test_action_and_findings_for_a_pod_that_is_no_member(case, expected):
    verdict = get_verdict(case)
    assert ", ".join((verdict.action, *(f"{f.level} {f.code}" for f in verdict.findings))) == expected


@for_each(
    {
        "server with an owner": row(ACKNOWLEDGED, says="replacement"),
        "bare server": row(pod(SERVER, owner=None), says="not be recreated"),
        "PDB that needs every pod": row(NEVER, says="never"),
    }
)
def test_finding_to_acknowledge_names_the_consequence(case, says):
    finding = get_verdict(case).findings[0]
    assert finding.needs_acknowledgment and says in finding.text


@for_each(
    {
        "member's PDB is left to its gate": (THREE.budget(disruptions_allowed=0), [("zk-0", "evict", ())]),
        "node whose pods were not read has none": (THREE.read("pods_by_node", UNREAD), []),
    }
)
def test_members_of_a_node(case, expected):
    assert [(member.name, v.action, v.findings) for _, member, v in classify(case).members] == expected
