"""Rollouts and drills beside a frozen, a standalone or an unschedulable member."""

import json
from pathlib import Path

from tests.scenarios import shapes
from tests.scenarios.cluster import ScenarioCluster, wait_for
from tests.scenarios.extra_ensembles import EXIT_NO_GO, deploy_shape, list_pods, run_kubectl
from tests.scenarios.small_ensembles import (
    ACCEPT_DEGRADED,
    LABELS,
    QUICK_FLAGS,
    accept_no_return,
    apply_shape,
    deploy_any_size,
    list_uids,
    make_shape,
    run_zktui,
    wait_for_serving,
)


def test_undo_replaces_unschedulable_member_first(empty_cluster: ScenarioCluster, folder: Path) -> None:
    shape = make_shape("stuck")
    with deploy_shape(empty_cluster, shape, folder):
        before = wait_for_serving(empty_cluster, shape, 3)
        assert run_zktui(empty_cluster, shape, "rollout", "pause").code == 0
        unschedulable_spec = {
            "affinity": shapes.make_anti_affinity(LABELS),
            "nodeSelector": {"kubernetes.io/hostname": before["zk-2"]["node"]},
        }
        patch = json.dumps({"spec": {"template": {"spec": unschedulable_spec}}})
        run_kubectl(empty_cluster, "-n", shape.name, "patch", "statefulset", "zk", "-p", patch)
        resume = ("rollout", "resume", *QUICK_FLAGS, "--timeout", "30s")
        refused = run_zktui(empty_cluster, shape, *resume)
        assert refused.code == EXIT_NO_GO and "--acknowledge no-return:stuck/zk-1" in refused.err, refused
        stuck = run_zktui(empty_cluster, shape, *resume, *accept_no_return(shape.name))
        assert stuck.code == EXIT_NO_GO, stuck
        assert "zk-1 is Pending: FailedScheduling" in stuck.out, stuck

        undone = run_zktui(empty_cluster, shape, "rollout", "undo", *QUICK_FLAGS, *ACCEPT_DEGRADED, "-o", "json")
        assert undone.code == 0, undone
        assert undone.json()["replaced"] == ["zk-1", "zk-2"]
        assert wait_for_serving(empty_cluster, shape, 3)["zk-0"]["uid"] == before["zk-0"]["uid"]
        assert not any("nodeSelector" in pod["spec"] for pod in list_pods(empty_cluster, shape))


def test_restarting_standalone_member_requires_data_loss_acknowledgment(
    empty_cluster: ScenarioCluster, folder: Path
) -> None:
    shape = make_shape("grow", 1, "OnDelete")
    with deploy_any_size(empty_cluster, shape, folder):
        apply_shape(empty_cluster, make_shape("grow", 3, "OnDelete"), folder)
        assert wait_for_serving(empty_cluster, shape, 2)["zk-0"]["role"] == "standalone"
        wait_for("all pods to be Ready", lambda: len(wait_for_serving(empty_cluster, shape, 2)) == 3)
        before = list_uids(empty_cluster, shape)
        for command in (
            ("drill", "process", "zk-0", "--yes"),
            ("rollout", "restart", *QUICK_FLAGS, *ACCEPT_DEGRADED),
            ("set-resources", "--requests", "cpu=10m", *QUICK_FLAGS, *ACCEPT_DEGRADED),
        ):
            rejected = run_zktui(empty_cluster, shape, *command)
            assert rejected.code == EXIT_NO_GO, rejected
            assert "--acknowledge data-loss:grow/zk-0" in rejected.err, rejected
        assert list_uids(empty_cluster, shape) == before
        assert not any(pod["status"]["containerStatuses"][0]["restartCount"] for pod in list_pods(empty_cluster, shape))

        accept = (*ACCEPT_DEGRADED, "--acknowledge", "data-loss:grow/zk-0")
        joined = run_zktui(empty_cluster, shape, "rollout", "resume", *QUICK_FLAGS, *accept, "-o", "json")
        assert (joined.code, joined.json()["replaced"]) == (0, ["zk-0"]), joined
        wait_for_serving(empty_cluster, shape, 3)


def test_rollout_of_five_voters_replaces_frozen_member_first(empty_cluster: ScenarioCluster, folder: Path) -> None:
    """A frozen member blocks the replacement of healthy ones, but not its own, as it makes no observation stale."""
    shape = make_shape("default", 5)
    with deploy_any_size(empty_cluster, shape, folder):
        assert empty_cluster.zktui("demo", "--break", "freeze-member=zk-0").code == 0
        wait_for_serving(empty_cluster, shape, 4)
        before = list_uids(empty_cluster, shape)

        blocked = run_zktui(
            empty_cluster, shape, "rollout", "restart", *QUICK_FLAGS, *ACCEPT_DEGRADED, "--timeout", "5s"
        )
        assert blocked.code == EXIT_NO_GO, blocked
        assert all(text in blocked.out for text in ("zk-4", "3/5 up", "1 spare")), blocked
        assert list_uids(empty_cluster, shape) == before

        on_delete = {"spec": {"updateStrategy": {"type": "OnDelete", "rollingUpdate": None}}}
        run_kubectl(empty_cluster, "patch", "statefulset", "zk", "-p", json.dumps(on_delete))
        resumed = run_zktui(empty_cluster, shape, "rollout", "resume", *QUICK_FLAGS, *ACCEPT_DEGRADED, "-o", "json")
        assert resumed.code == 0, resumed
        assert (resumed.json()["replaced"][0], resumed.json()["left"]) == ("zk-0", [])
