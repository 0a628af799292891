"""Rollouts beside a small operator, and the commands that a rollout suggests, run as they were printed."""

import json
import re
import shlex
import socket
import threading
from collections.abc import Generator
from contextlib import contextmanager, suppress

import pytest
import yaml

from tests.context_flags import find_bare_commands
from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import run_command
from tests.scenarios.extra_ensembles import list_pods, run_kubectl
from tests.scenarios.small_ensembles import (
    QUICK_FLAGS,
    accept_no_return,
    deploy_any_size,
    list_uids,
    make_shape,
    wait_for_serving,
)

OWNER = {
    "apiVersion": "zookeeper.stackable.tech/v1alpha1",
    "kind": "ZookeeperCluster",
    "name": "simple",
    "uid": "00000000-0000-4000-8000-000000000001",
    "controller": True,
}


class Operator:
    """Restores fields of the StatefulSet's spec, as Pravega's operator does, and records each pod that it sees."""

    def __init__(self, api: RawApiClient, namespace: str, fields: tuple[str, ...], from_partition: int) -> None:
        self.api, self.from_partition = api, from_partition
        self.path = f"/apis/apps/v1/namespaces/{namespace}/statefulsets/zk"
        self.pods_path = f"/api/v1/namespaces/{namespace}/pods"
        spec = api.get(self.path)["spec"]
        self.desired = {field: spec[field] for field in fields}
        self.resets = 0
        self.pods: dict[str, str] = {}

    def reconcile(self) -> None:
        self.pods |= {p["metadata"]["uid"]: p["metadata"]["name"] for p in self.api.get(self.pods_path)["items"]}
        spec = self.api.get(self.path)["spec"]
        is_due = self.resets or spec["updateStrategy"].get("rollingUpdate", {}).get("partition") == self.from_partition
        if is_due and any(spec[field] != value for field, value in self.desired.items()):
            patch = [{"op": "replace", "path": f"/spec/{key}", "value": value} for key, value in self.desired.items()]
            self.api.patch(self.path, patch, "json")
            self.resets += 1

    @contextmanager
    def running(self) -> Generator[None]:
        stopped = threading.Event()

        def loop() -> None:
            while not stopped.wait(0.1):
                self.reconcile()

        thread = threading.Thread(target=loop)
        thread.start()
        try:
            yield
        finally:
            stopped.set()
            thread.join()


def read_epoch(cluster, shape) -> int:
    """Return the epoch in the leader's own `srvr` reply."""
    for pod in list_pods(cluster, shape):
        with suppress(OSError), socket.create_connection((pod["status"]["podIP"], 2181), 5) as connection:
            connection.sendall(b"srvr")
            with connection.makefile() as reply:
                fields = dict(line.strip().split(": ", 1) for line in reply if ": " in line)
            if fields.get("Mode") == "leader":
                return int(fields["Zxid"], 16) >> 32
    raise AssertionError("no server is the leader")


class Shell:
    """Runs command lines in a shell whose kubeconfig has no current context, so that a bare command fails."""

    def __init__(self, cluster, folder, namespace: str) -> None:
        config = yaml.safe_load(cluster.kubeconfig.read_text())
        config |= {"contexts": [{**config["contexts"][0], "name": "prod"}], "current-context": ""}
        path = folder / "my config"
        path.write_text(yaml.safe_dump(config))
        path.chmod(0o600)
        self.cluster, self.environment = cluster, {"KUBECONFIG": str(folder / "missing")}
        self.zktui = shlex.join(["zktui", "--kubeconfig", str(path), "--context", "prod", "-n", namespace])

    def run(self, line: str):
        program, *arguments = shlex.split(line)
        if program == "zktui":
            result = self.cluster.zktui(*arguments, **self.environment)
        else:
            result = run_command([program, *arguments], {**self.cluster.build_env(), **self.environment})
        assert not find_bare_commands(result.out + result.err)
        return result


def find_suggestion(output: str, verb: str) -> str:
    return re.findall(rf"(?:zktui|kubectl) --.* rollout {verb} .*", output)[-1]


@pytest.mark.parametrize(
    ("fields", "partition", "change"),
    [(("updateStrategy",), 3, "kept"), (("updateStrategy", "template"), 1, "reverted")],
)
def test_operator_takes_rollout_over(empty_cluster, folder, fields, partition, change) -> None:
    shape = make_shape(change)
    shape.objects[-1]["metadata"]["ownerReferences"] = [OWNER]
    shell, api = Shell(empty_cluster, folder, change), RawApiClient(empty_cluster.kubeconfig)
    with deploy_any_size(empty_cluster, shape, folder):
        before, epoch = list_uids(empty_cluster, shape), read_epoch(empty_cluster, shape)
        operator = Operator(api, change, fields, partition)
        with operator.running():
            run = shell.run(f"{shell.zktui} rollout restart zk -o json {shlex.join(QUICK_FLAGS)}")
        result, live = run.json(), api.get(operator.path)
        assert (run.code, result["managedBy"], operator.resets) == (130, "ZookeeperCluster simple", 1), run
        assert (result["takeover"]["change"], result["takeover"]["finished"], result["left"]) == (change, True, [])
        replacements = [name for uid, name in operator.pods.items() if uid not in before.values()]
        assert sorted(result["takeover"]["restarted"]) == sorted(replacements) and result["takeover"]["unchecked"]
        assert result["elections"] == read_epoch(empty_cluster, shape) - epoch
        assert result["lowestServing"] < 3 and "being restarted without zktui's checks" in run.err
        assert ("restartedAt" in str(live["spec"]["template"])) is (change == "kept")
        assert "zktui/partition" not in live["metadata"].get("annotations", {})
        assert {pod["metadata"]["labels"]["controller-revision-hash"] for pod in list_pods(empty_cluster, shape)} == {
            live["status"]["updateRevision"]
        }
        assert shell.run(find_suggestion(run.err, "restart")).code == 0
    api.close()


def test_suggested_commands_work_as_printed(empty_cluster, folder) -> None:
    shape, shell = make_shape("advice"), Shell(empty_cluster, folder, "advice")
    with deploy_any_size(empty_cluster, shape, folder):
        paused = shell.run(f"{shell.zktui} rollout pause zk")
        refused = shell.run(f"{shell.zktui} rollout restart zk --yes")
        assert refused.code == 3 and find_suggestion(refused.err, "resume") == find_suggestion(paused.out, "resume")
        assert shell.run(find_suggestion(paused.out, "resume") + " --yes").code == 0  # There is no terminal to ask.

        missing = shell.run(f"{shell.zktui} rollout undo zk --to-revision 9 --yes")
        assert shell.run(find_suggestion(missing.err, "history")).code == 0

        before = list_uids(empty_cluster, shape)
        flags = shlex.join([*QUICK_FLAGS, *accept_no_return(shape.name)])
        stuck = shell.run(f"{shell.zktui} set-resources zk --requests cpu=9999 --timeout 8s {flags}")
        assert stuck.code == 3, stuck
        undone = shell.run(find_suggestion(stuck.out, "undo"))
        assert undone.code == 0, undone
        after = wait_for_serving(empty_cluster, shape, 3)
        assert [name for name, uid in before.items() if after[name]["uid"] != uid] == ["zk-2"]

        canary = {
            "updateStrategy": {"rollingUpdate": {"partition": 3}},
            "template": {"metadata": {"labels": {"a": "b"}}},
        }
        run_kubectl(empty_cluster, "-n", shape.name, "patch", "statefulset", "zk", "-p", json.dumps({"spec": canary}))
        annotate, resume = find_suggestion(shell.run(f"{shell.zktui} rollout resume zk").out, "resume").split(" && ")
        assert (shell.run(annotate).code, shell.run(f"{resume} {shlex.join(QUICK_FLAGS)}").code) == (0, 0)
        assert all("a" in pod["metadata"]["labels"] for pod in list_pods(empty_cluster, shape))
