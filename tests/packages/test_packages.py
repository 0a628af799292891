"""`make try-dist`: the files in dist/, installed outside the checkout and used on the demo cluster."""

import gzip
import json
import shutil
import subprocess
import sys
import venv
from pathlib import Path

import pytest

from tests.release import CHECKOUT
from tests.scenarios.cluster import ScenarioCluster, run_command
from tests.scenarios.terminal import Terminal
from zktui import __version__


def find_file(suffix):
    path = CHECKOUT / "dist" / f"zktui-{__version__}{suffix}"
    assert path.exists(), "run `make image` first"
    return str(path)


def run(*command):
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()


@pytest.fixture(autouse=True)
def leave_checkout(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("PYTHONPATH", raising=False)


@pytest.fixture
def start_demo(tmp_path):
    clusters = []

    def start(python):
        clusters.append(ScenarioCluster(tmp_path, python=python))
        return clusters[-1].wait_for_quorum()

    yield start
    for cluster in clusters:
        cluster.stop()


def try_commands(zktui, cluster):
    """Read the packaged manifests, and drain a member's node."""

    def read(*arguments):
        result = run_command([*zktui, *arguments], cluster.build_env())
        assert result.code == 0, result
        return result.out

    assert __version__ in read("--version").split()
    assert read("rbac") == (CHECKOUT / "manifests" / "rbac.yaml").read_text()
    assert "statefulset.apps/zk" in read("deploy", "--diff")
    follower = cluster.find_member("follower")
    read("maintain", follower["node"], "--yes", "--dwell", "1s")
    (ensemble,) = json.loads(read("status", "-o", "json"))["ensembles"]
    assert ensemble["quorum"]["serving"] == 3
    assert follower["node"] not in [member["node"] for member in ensemble["members"]]


@pytest.mark.parametrize("suffix", [".tar.gz", "-py3-none-any.whl"], ids=["sdist", "wheel"])
def test_package_runs_its_own_demo_and_ui(suffix, start_demo, tmp_path):
    """pip chooses the dependencies, as it does for a user."""
    venv.create("venv", with_pip=True)
    programs = Path("venv", "bin").resolve()
    run(programs / "pip", "install", "--quiet", find_file(suffix))
    cluster = start_demo(str(programs / "python"))
    try_commands([str(programs / "zktui")], cluster)

    terminal = Terminal([str(programs / "kubectl-zktui")], cluster.build_env(), tmp_path)
    try:
        terminal.wait_for_text("quorum 3/3", "follower", "zookeeper")
        terminal.press("q")
        assert terminal.wait_for_exit() == 0
    finally:
        terminal.close()


@pytest.fixture
def container(tmp_path):
    """A container of the image, in a storage of its own: buildah's command line, and the container's name."""
    storage = tmp_path / "storage"
    buildah = ["buildah", "--root", f"{storage}/root", "--runroot", f"{storage}/run", "--storage-driver", "vfs"]
    # Unlike `docker load`, buildah 1.28 cannot read a compressed archive.
    with gzip.open(find_file("-image.tar.gz")) as packed, (tmp_path / "image.tar").open("wb") as archive:
        shutil.copyfileobj(packed, archive)
    yield buildah, run(*buildah, "from", "--quiet", f"docker-archive:{archive.name}")
    run(*buildah, "rmi", "--all", "--force")


def test_image_has_ssh_and_works_without_root(container, start_demo):
    buildah, name = container
    cluster = start_demo(sys.executable)
    in_container = [*buildah, "run", "--isolation=chroot", name, "--"]
    user = run(*in_container, "id", "-u")
    assert user != "0"
    # ssh refuses to start for a user without an entry in /etc/passwd.
    assert "user zktui" in run(*in_container, "ssh", "-G", "node-1").splitlines()

    run(*buildah, "copy", "--chown", user, name, cluster.kubeconfig, "/home/zktui/.kube/config")
    entrypoint = json.loads(run(*buildah, "inspect", name))["OCIv1"]["config"]["Entrypoint"]
    try_commands([*in_container, *entrypoint], cluster)
    assert ".jsonl" in run(*in_container, "ls", "/state/zktui/runs")
