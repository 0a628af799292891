"""When a test of a disk or of the election paths that has no result holds back a member."""

from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.core.builders import make_storage
from tests.unit.maintenance.cases import NOW, ONE, THREE, make_case, with_paths
from zktui.core.inspection.member_storage import NO_EXEC_REASON
from zktui.core.interfaces import NoResponse, Rejection
from zktui.core.zookeeper.peer_paths import LOCAL_PROXY_REASON, PathResult, PathStatus
from zktui.core.zookeeper.types import MemberStorage
from zktui.readers.containers.exec_failures import is_unanswered
from zktui.safety.gates.restart_checks import check_restart_facts, find_restart_gate
from zktui.safety.model.gate import GateStatus
from zktui.safety.model.ways import Restart
from zktui.safety.snapshot.restart_facts import RestartFacts

DENIED_DISK = MemberStorage(NOW, error=NO_EXEC_REASON, denied=True)
HUNG_DISK = MemberStorage(NOW, error="the command timed out after 4s", unanswered=True)
NO_DF = MemberStorage(NOW, error='exec: "df": executable file not found in $PATH')
DENIED_PATH = PathResult(PathStatus.UNVERIFIED, NO_EXEC_REASON, NOW)
HUNG_PATH = PathResult(PathStatus.UNVERIFIED, "the command timed out after 6s", NOW, unanswered=True)
MESH_PATH = PathResult(PathStatus.UNVERIFIED, LOCAL_PROXY_REASON, NOW)


def with_disk(case, name, storage):
    return case.also_read(storage={f"uid-{name}": storage})


def with_path(case, source, target, result):
    case = with_paths(case)
    paths = dict(case.snapshot.paths)
    for path in paths:
        if (path.source.pod.name, path.target.pod.name) == (source, target):
            paths[path] = result
    return case.also_read(paths=paths)


def review(case):
    return check_restart_facts(case.snapshot, case.ensemble, RestartFacts(), case.pods[:1], Restart.EVICTION)


def find_gate(case, *acknowledged):
    return find_restart_gate(case.snapshot, case.ensemble, case.pods[0], Restart.EVICTION, acknowledged)


@for_each(
    {
        "all tests pass": (with_disk(with_paths(THREE), "zk-2", make_storage(900)), None),
        "disk test is denied": (with_disk(THREE, "zk-2", DENIED_DISK), GateStatus.BLOCKED),
        "disk test of a single server is denied": (with_disk(ONE, "zk-0", DENIED_DISK), GateStatus.BLOCKED),
        "path test is denied": (with_path(THREE, "zk-2", "zk-1", DENIED_PATH), GateStatus.BLOCKED),
        "disk test has timed out twice": (with_disk(THREE, "zk-2", HUNG_DISK), GateStatus.WAITING),
        "path test has timed out twice": (with_path(THREE, "zk-2", "zk-1", HUNG_PATH), GateStatus.WAITING),
        "path that the run does not test again decides nothing": (with_path(THREE, "zk-0", "zk-2", HUNG_PATH), None),
        "mesh's proxy is only noted": (with_path(THREE, "zk-2", "zk-1", MESH_PATH), None),
        "missing tool is only noted": (with_disk(THREE, "zk-2", NO_DF), None),
        "member that is down may go": (with_disk(THREE.down("zk-0"), "zk-2", DENIED_DISK), None),
        "voter that is down needs no test": (with_disk(THREE.down("zk-2"), "zk-2", HUNG_DISK), None),
        "observer needs no test": (with_disk(make_case(3, 1), "zk-3", HUNG_DISK), None),
    }
)
def test_serving_voters_must_be_tested(case, expected):
    codes = [finding.code for finding in review(case) if finding.needs_acknowledgment]
    gate = find_gate(case)

    assert codes == ([] if expected is None else ["unchecked"])
    assert (gate and gate.status) == expected
    assert find_gate(case, "unchecked") is None


def test_denied_test_names_the_binding_that_allows_it():
    finding, _ = review(with_disk(THREE, "zk-2", DENIED_DISK))
    assert "RoleBinding of the ClusterRole zktui-check in the namespace default" in finding.remedy


def test_gap_that_holds_nothing_back_is_still_noted():
    (note,) = review(with_disk(THREE.down("zk-0"), "zk-2", replace(HUNG_DISK, error="no response in 6s")))
    assert (note.code, "no response in 6s" in note.text) == ("storage-unchecked", True)


@for_each(
    {
        "command hangs": row(reply=NoResponse("the command timed out after 4s", NOW), expected=True),
        "API server is not reached": row(reply=NoResponse("connection refused", NOW, sent=False), expected=True),
        "kubelet is not reached": row(reply=Rejection(500, "", "error dialing backend: EOF", NOW), expected=True),
        "policy refuses the exec": row(reply=Rejection(400, "", "webhook denied the request", NOW), expected=True),
        "denial is final": row(reply=Rejection(403, "Forbidden", "no", NOW), expected=False),
        "program is missing": row(reply=Rejection(500, "", '"df": executable file not found', NOW), expected=False),
        "shell is missing": row(reply=NoResponse("the container has no sh", NOW), expected=False),
    }
)
def test_exec_is_unanswered(reply, expected):
    assert is_unanswered(reply) is expected
