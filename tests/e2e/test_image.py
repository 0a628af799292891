"""The container image as a pod: the Job and the service account of the drain guide, in a `restricted` namespace."""

import json
import subprocess
from dataclasses import dataclass
from pathlib import Path

import pytest
import yaml

from tests.deadline import CLUSTER_DEADLINE
from tests.e2e import gobuild, zktui_image
from tests.e2e.cluster import REPO_ROOT
from tests.e2e.drain_methods import DrainHarness
from tests.e2e.image_store import CONTAINERD_SOCKET
from tests.e2e.measure import monitor_ensemble
from tests.e2e.reboot_runs import SPARE_NODE, assert_no_write_lost, list_cordoned_nodes
from tests.e2e.volumes import make_volume
from tests.scenarios.cluster import CommandResult, run_command, wait_for
from tests.scenarios.extra_ensembles import run_kubectl
from tests.unit.docs.pages import list_code_blocks

GUIDE = REPO_ROOT / "docs" / "guides" / "unattended.md"
JOB_USER_ID = 10001
POD_SECURITY_LABEL = "pod-security.kubernetes.io/enforce"


def read_guide_block(text):
    (block,) = (block for _, block in list_code_blocks(GUIDE) if text in block)
    return block


def import_image(backend, node):
    backend.registry.reload()
    (init,) = (process for process in backend.registry.processes if process.name == f"{node}-init")
    ctr = [gobuild.get_bin_dir("containerd") / "ctr", "--address", CONTAINERD_SOCKET, "--namespace", "k8s.io"]
    command = ["nsenter", "--target", str(init.pid), "--mount", *ctr, "images", "import", "--local"]
    subprocess.run([*command, zktui_image.build()], check=True, timeout=CLUSTER_DEADLINE)


@pytest.fixture(scope="module")
def job_objects(live_cluster, tmp_path_factory):
    """What the guide's Job needs: the image and the label on the spare node, the roles, a Secret and a PVC."""
    if missing := zktui_image.list_missing_tools():
        pytest.skip(f"not on the PATH: {', '.join(missing)}")
    folder = tmp_path_factory.mktemp("job")
    import_image(live_cluster.backend, SPARE_NODE)
    volume = make_volume(folder, "default", "zktui-state", owner=JOB_USER_ID)
    spec = {"accessModes": ["ReadWriteOnce"], "storageClassName": "", "resources": {"requests": {"storage": "1Gi"}}}
    claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "zktui-state"}, "spec": spec}
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "zktui-ssh"}}
    path = folder / "objects.yaml"
    path.write_text(yaml.safe_dump_all([claim, volume, secret]))
    run_kubectl(live_cluster, "apply", "-f", str(path), "-f", str(REPO_ROOT / "manifests" / "rbac.yaml"))
    run_kubectl(live_cluster, "label", "node", SPARE_NODE, "pool=system")
    result = run_command(["sh", "-ec", read_guide_block("create serviceaccount")], live_cluster.build_env())
    assert result.code == 0, result
    run_kubectl(live_cluster, "label", "namespace", "default", f"{POD_SECURITY_LABEL}=restricted")
    yield
    run_kubectl(live_cluster, "label", "namespace", "default", f"{POD_SECURITY_LABEL}-")
    run_kubectl(live_cluster, "delete", "serviceaccount/zktui", "clusterrolebinding/zktui-job", "rolebinding/zktui-job")
    run_kubectl(live_cluster, "label", "node", SPARE_NODE, "pool-")
    run_kubectl(live_cluster, "delete", "-f", str(path))


@dataclass
class JobRunner:
    harness: DrainHarness
    path: Path

    def start(self, *arguments):
        self.delete()
        job = yaml.safe_load(read_guide_block("kind: Job"))
        job["spec"]["template"]["spec"]["containers"][0] |= {"image": zktui_image.IMAGE, "args": list(arguments)}
        self.path.write_text(json.dumps(job))
        self.harness.kubectl("create", "-f", str(self.path))

    def run(self, *arguments):
        """Return the result of the Job's only pod, once the Job has ended. `out` has both of its streams."""
        self.start(*arguments)
        wait_for("the Job to end", self.has_ended, interval=0.5)
        (pod,) = self.list_pods()
        assert pod["spec"]["nodeName"] == SPARE_NODE
        code = pod["status"]["containerStatuses"][0]["state"]["terminated"]["exitCode"]
        return CommandResult(code, self.read_log(), "")

    def has_ended(self):
        types = self.harness.kubectl("get", "job/zktui", "-o", "jsonpath={.status.conditions[*].type}").split()
        return "Complete" in types or "Failed" in types

    def list_pods(self):
        return json.loads(self.harness.kubectl("get", "pods", "-l", "job-name=zktui", "-o", "json"))["items"]

    def read_log(self):
        return self.harness.cluster.kubectl("logs", "-l", "job-name=zktui", "--tail=-1").out

    def delete(self):
        self.harness.kubectl("delete", "job/zktui", "--cascade=foreground", "--ignore-not-found")


@pytest.fixture
def jobs(job_objects, harness, tmp_path):
    runner = JobRunner(harness, tmp_path / "job.json")
    yield runner
    runner.delete()


def find_follower(harness):
    leader = harness.find_leader()
    return next(member for member in harness.list_members().values() if member.name != leader)


def test_status_shows_the_modes_that_the_servers_report(jobs, harness):
    result = jobs.run("status", "-o", "json")
    assert result.code == 0, result
    (ensemble,) = result.json()["ensembles"]
    assert {member["pod"]: member["role"] for member in ensemble["members"]} == harness.read_modes()


@pytest.mark.weekly
def test_job_drains_another_node_and_leaves_its_report_on_the_volume(jobs, harness, tmp_path):
    follower = find_follower(harness)
    with monitor_ensemble(harness, tmp_path / "client.log") as monitor:
        result = jobs.run("maintain", follower.node, "--yes", "--exec", "ssh -V")
    assert result.code == 0, result
    assert "OpenSSH" in result.out
    assert monitor.stats.evictions == (follower.name,)
    assert (monitor.stats.below_majority, monitor.stats.elections) == (0, 0)
    assert_no_write_lost(monitor.stats)
    assert list_cordoned_nodes(harness) == []

    report = jobs.run("runs", "last")
    assert report.code == 0 and follower.node in report.out, report


def test_job_refuses_its_own_node_and_is_not_retried(jobs, harness):
    before = harness.list_members()
    result = jobs.run("maintain", SPARE_NODE, "--yes")
    assert result.code == 3 and "--acknowledge own-machine" in " ".join(result.out.split()), result
    assert harness.list_members() == before and list_cordoned_nodes(harness) == []


def test_deleted_pod_is_not_replaced_and_another_job_resumes_its_run(jobs, harness):
    follower = find_follower(harness)
    jobs.start("maintain", follower.node, "--yes")
    wait_for("the eviction", lambda: getattr(harness.list_members().get(follower.name), "uid", "") != follower.uid)
    harness.kubectl("delete", "pods", "-l", "job-name=zktui")
    wait_for("the Job to fail", jobs.has_ended)
    assert jobs.list_pods() == [] and list_cordoned_nodes(harness) == [follower.node]
    harness.wait_for_successor(follower)
    successor = harness.list_members()[follower.name]

    result = jobs.run("resume", "--yes")
    assert result.code == 0, result
    assert harness.list_members()[follower.name].uid == successor.uid and list_cordoned_nodes(harness) == []
