"""When a changed ConfigMap or JAAS file must be acknowledged."""

import pytest

from tests.tables import for_each, row
from tests.unit.maintenance.cases import THREE, TIMESTAMP, under_controller
from zktui.core.kube.objects import OwnerReference
from zktui.safety.gates.changed_files import check_changed_files
from zktui.safety.snapshot.server_files import FileKind, ServerFile

LONG_AGO = 9000
UNREAD = None


def copy(*, started, modified):
    """Return a member's copy of the file. Both times are in seconds before now."""
    return {"started": started, "modified": modified}


OUTDATED = copy(started=LONG_AGO, modified=60)
NOT_YET_UPDATED = copy(started=LONG_AGO, modified=LONG_AGO + 1)
RESTARTED = copy(started=30, modified=31)


def judge(case, copies, kind=FileKind.CONFIG_MAP, stopped="zk-0", acknowledged=()):
    files = {}
    for pod, times in zip(case.pods, copies, strict=True):
        if times is not UNREAD:
            modified, started = TIMESTAMP - times["modified"], TIMESTAMP - times["started"]
            files[pod.uid] = (ServerFile(kind, "config", modified, started, is_newer=modified > started),)
    return list(check_changed_files(case.snapshot, case.ensemble, files, [case.get_pod(stopped)], acknowledged))


@pytest.mark.parametrize("kind", FileKind)
@for_each(
    {
        "nothing has changed": row(THREE, copies=[NOT_YET_UPDATED] * 3, expected=[]),
        "no member has tried the change": row(THREE, copies=[OUTDATED] * 3, expected=[True]),
        "peers whose kubelets lag have not tried it": row(
            THREE, copies=[OUTDATED, NOT_YET_UPDATED, NOT_YET_UPDATED], expected=[True]
        ),
        "member whose kubelet lags would get it too": row(
            THREE, copies=[NOT_YET_UPDATED, OUTDATED, NOT_YET_UPDATED], expected=[True]
        ),
        "peer that was not read has not tried it": row(THREE, copies=[OUTDATED, UNREAD, UNREAD], expected=[True]),
        "member that was not read would get it too": row(THREE, copies=[UNREAD, OUTDATED, OUTDATED], expected=[True]),
        "peer has started with it, and serves": row(THREE, copies=[OUTDATED, OUTDATED, RESTARTED], expected=[False]),
        "peer has started in the second of the change": row(
            THREE, copies=[OUTDATED, OUTDATED, copy(started=60, modified=60)], expected=[False]
        ),
        "peer has started with it, and is down": row(
            THREE.down("zk-2"), copies=[OUTDATED, OUTDATED, RESTARTED], expected=[True]
        ),
        "peer has started before a second change": row(
            THREE, copies=[copy(started=LONG_AGO, modified=10), OUTDATED, RESTARTED], expected=[True]
        ),
        "peer had it before the other kubelets, long ago": row(
            THREE,
            copies=[copy(started=LONG_AGO, modified=600), UNREAD, copy(started=630, modified=631)],
            expected=[False],
        ),
        "member itself has started with it": row(THREE, copies=[RESTARTED, OUTDATED, OUTDATED], expected=[]),
        "change may repair a member that is down": row(THREE.down("zk-0"), copies=[OUTDATED] * 3, expected=[False]),
    }
)
def test_untried_change_needs_an_acknowledgment(case, copies, expected, kind):
    findings = judge(case, copies, kind)
    assert [finding.needs_acknowledgment for finding in findings] == expected
    assert {finding.code for finding in findings} <= {"jaas-changed" if kind is FileKind.JAAS else "configmap-changed"}


PRAVEGA = OwnerReference("ZookeeperCluster", "zk", "uid", "zookeeper.pravega.io/v1beta1")


@for_each(
    {
        "StatefulSet": (THREE, "zktui rollout restart zk"),
        "operator": (THREE.statefulset(owner=PRAVEGA), "the operator's own restart (ZookeeperCluster zk)"),
        "Deployment": (under_controller(THREE), "a rollout restart of one member's workload"),
    }
)
def test_remedy_names_the_way_to_apply_the_change(case, expected):
    (finding,) = judge(case, [OUTDATED] * 3)
    assert expected in finding.remedy
