"""Tests of the whole demo cluster without members, and therefore without Java. tests/scenarios covers members."""

import asyncio
import os
import signal
import subprocess
import sys
from collections import Counter
from collections.abc import Sequence
from pathlib import Path

import pytest
import yaml

from tests.deadline import DEADLINE
from tests.unit.demo.conftest import find_stub_distribution
from tests.waiting import wait_until
from zktui.cli import bootstrap, main, parser
from zktui.cli.demo_launcher import launch_demo
from zktui.demo import __main__ as demo_main
from zktui.demo.apiserver.eviction import evict
from zktui.demo.apiserver.request_info import DeleteOptions
from zktui.demo.cluster import DemoCluster, load_manifest
from zktui.demo.fault_client import call_fault_api
from zktui.demo.kubelet import zk_distribution
from zktui.demo.name_schemes import NAME_SCHEMES
from zktui.demo.state_dir import NotWritableError
from zktui.demo.storage.resources import RESOURCES_BY_KIND
from zktui.demo.storage.unstructured import is_ready
from zktui.util import terminal

SLEEP_POD_SPEC = {"containers": [{"name": "c", "image": "busybox:1", "command": ["sleep", "600"]}]}


@pytest.fixture(autouse=True)
def stub_distribution(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setattr(zk_distribution, "find_distribution", find_stub_distribution)
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))


async def test_cluster_serves_inside_context_and_cleans_up_on_exit(tmp_path: Path):
    messages: list[str] = []
    kubeconfig = tmp_path / "new" / "kubeconfig"
    cluster = DemoCluster(nodes=2, members=0, on_progress=messages.append)
    async with cluster:
        nodes = cluster.store.list("nodes")[0]
        assert [node["metadata"]["name"] for node in nodes] == ["node-1", "node-2"]
        assert all(is_ready(node) for node in nodes)
        await cluster.wait_ready(1)
        cluster.write_kubeconfig(kubeconfig)
        assert len(_list_state_dirs(tmp_path)) == 1
        written = yaml.safe_load(kubeconfig.read_text())
        assert kubeconfig.stat().st_mode & 0o777 == 0o600
    assert not kubeconfig.exists()
    assert written["current-context"] == "zktui-demo"
    assert written["contexts"][0]["context"]["namespace"] == "default"
    assert any(line.startswith("Kubernetes API on https://127.0.0.1:") for line in messages)
    assert _list_state_dirs(tmp_path) == []
    with pytest.raises(AssertionError, match="not running"):
        cluster.build_kubeconfig()


async def test_foreign_kubeconfig_is_never_overwritten_or_removed(tmp_path: Path):
    foreign, notes, old, empty = (tmp_path / name for name in ("config", "notes", "old", "empty"))
    foreign.write_text("current-context: prod\n")
    notes.write_bytes(b"\xff\xfe: not text")
    old.write_text("current-context: zktui-demo\n")
    empty.touch()
    async with DemoCluster(nodes=1, members=0) as cluster:
        for path in (foreign, notes):
            with pytest.raises(NotWritableError, match=f"{path}.*--write-kubeconfig"):
                cluster.write_kubeconfig(path)
        for path in (old, empty):
            cluster.write_kubeconfig(path)
            assert "127.0.0.1" in path.read_text()
        empty.write_text("current-context: prod\n")
    assert not old.exists()
    assert (foreign.read_text(), empty.read_text()) == ("current-context: prod\n",) * 2
    assert notes.exists()
    assert not (tmp_path / ".config.new").exists()


async def test_two_clusters_run_side_by_side(tmp_path: Path):
    async with DemoCluster(nodes=1, members=0) as first, DemoCluster(nodes=1, members=0) as second:
        addresses = [
            cluster.store.get("nodes", "", "node-1")["status"]["addresses"][0]["address"] for cluster in (first, second)
        ]
        assert addresses[0] != addresses[1]
        assert first.server.url != second.server.url
    assert _list_state_dirs(tmp_path) == []


async def test_failed_start_leaves_nothing_behind(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    def fail_to_load() -> None:
        raise RuntimeError("no manifest")

    monkeypatch.setattr("zktui.demo.cluster.load_manifest", fail_to_load)
    with pytest.raises(RuntimeError, match="no manifest"):
        async with DemoCluster():
            pass
    assert _list_state_dirs(tmp_path) == []


async def test_fake_pods_are_ready_evictable_and_on_separate_nodes():
    async with DemoCluster(nodes=260, members=0, fake_pods=1000) as cluster:
        pods = cluster.store.list("pods", "sleeping")[0]
        assert len(pods) == 1000 and all(map(is_ready, pods))
        pods_per_node = Counter(pod["spec"]["nodeName"] for pod in pods)
        # Fake pods fill the last nodes, which real pods do not use.
        assert pods_per_node == {f"node-{number}": 100 for number in range(251, 261)}
        name, node = pods[0]["metadata"]["name"], pods[0]["spec"]["nodeName"]
        evict(cluster.store, "sleeping", name, DeleteOptions())
        await wait_until(lambda: cluster.store.find("pods", "sleeping", name) is None)
        cluster.store.create("pods", {"metadata": {"name": "real"}, "spec": SLEEP_POD_SPEC})
        await wait_until(lambda: cluster.store.get("pods", "default", "real")["spec"].get("nodeName"))
        assert cluster.store.get("pods", "default", "real")["spec"]["nodeName"] != node


def _list_state_dirs(directory: Path) -> list[Path]:
    return list(directory.glob("zktui-demo-*"))


def test_every_manifest_kind_is_served():
    kinds = [entry["kind"] for entry in load_manifest()]
    assert kinds == ["Service", "Service", "PodDisruptionBudget", "ConfigMap", "StatefulSet"]
    assert all((entry["apiVersion"], entry["kind"]) in RESOURCES_BY_KIND for entry in load_manifest())


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize(("signum", "code"), [(signal.SIGTERM, 0), (signal.SIGINT, 130), (signal.SIGHUP, 130)])
def test_signal_stops_demo_with_matching_exit_code(tmp_path: Path, signum: signal.Signals, code: int):
    kubeconfig = tmp_path / "kubeconfig"
    java = tmp_path / "bin" / "java"
    java.parent.mkdir()
    java.write_text("#!/bin/sh\necho 'openjdk version \"17\"' >&2\n")
    java.chmod(0o755)
    (tmp_path / "cache/zktui" / f"zookeeper-{zk_distribution.ZOOKEEPER_VERSION}" / "lib").mkdir(parents=True)
    environ = {
        **os.environ,
        "JAVA_HOME": str(tmp_path),
        "XDG_CACHE_HOME": str(tmp_path / "cache"),
        "TMPDIR": str(tmp_path),
    }
    command = [sys.executable, "-m", "zktui.demo", "--serve", "--members", "0", "--write-kubeconfig", str(kubeconfig)]
    with subprocess.Popen(command, env=environ, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        for line in process.stdout:
            if line.startswith("kubectl --kubeconfig"):
                break
        assert kubeconfig.exists()
        process.send_signal(signum)
        assert "stopped" in process.stdout.read()
        assert process.wait(DEADLINE) == code
    assert not kubeconfig.exists()
    assert _list_state_dirs(tmp_path) == []


def test_interactive_demo_writes_requested_kubeconfig(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
):
    calls: list[Sequence[str]] = []

    def run_demo(_settings: object, options: Sequence[str]) -> int:
        calls.append(options)
        return 0

    monkeypatch.setattr(terminal, "find_terminal_error", str)
    monkeypatch.setattr(bootstrap, "run_demo", run_demo)
    kubeconfig = tmp_path / "for-kubectl"
    assert main.main(["demo", "--nodes", "1", "--members", "0", "--write-kubeconfig", str(kubeconfig)]) == 0
    with launch_demo(calls[0]) as own_kubeconfig:
        assert yaml.safe_load(kubeconfig.read_text()) == yaml.safe_load(own_kubeconfig.read_text())
    assert not kubeconfig.exists()
    stdout = capsys.readouterr().out
    assert f"kubectl --kubeconfig {kubeconfig} get pods" in stdout
    assert str(own_kubeconfig) not in stdout


@pytest.mark.parametrize(
    ("options", "message"),
    [
        (("--write-kubeconfig", "{file}/kubeconfig"), "cannot write the kubeconfig to {file}"),
        (("--keep", "{file}"), "cannot create the volumes in {file}"),
    ],
)
def test_unwritable_path_prints_one_line_and_exits_2(
    tmp_path: Path, options: tuple[str, str], message: str, capsys: pytest.CaptureFixture[str]
):
    file = tmp_path / "file"
    file.touch()
    assert demo_main.main(["--serve", "--members", "0", options[0], options[1].format(file=file)]) == 2
    stderr = capsys.readouterr().err
    assert stderr.startswith(f"zktui demo: {message.format(file=file)}")
    assert options[0] in stderr
    assert stderr.count("\n") == 1
    assert _list_state_dirs(tmp_path) == []


def test_invalid_option_prints_one_line_and_exits_2(capsys: pytest.CaptureFixture[str]):
    with pytest.raises(SystemExit) as caught:
        demo_main.main(["--nodes", "5001"])
    assert caught.value.code == 2
    expected = "zktui demo: argument --nodes: 5001 is not between 1 and 5000. See 'zktui demo --help'.\n"
    assert capsys.readouterr().err == expected


def test_zktui_demo_accepts_and_forwards_demo_module_options(monkeypatch: pytest.MonkeyPatch):
    not_forwarded = {"help", "until_eof", "jsonl", "prepare", "heartbeat"}
    demo_options = {action.dest for action in demo_main.build_parser()._actions} - not_forwarded
    args = parser.build_parser().parse_args(["demo", "--contain", "emulation"])
    assert demo_options <= set(vars(args))
    forwarded: list[str] = []
    monkeypatch.setattr(bootstrap, "serve_demo", forwarded.extend)
    main.main(["demo", "--serve", "--contain", "emulation"])
    assert "--contain emulation" in " ".join(forwarded)


def test_missing_java_exits_2_without_traceback(tmp_path: Path):
    environ = {**os.environ, "JAVA_HOME": str(tmp_path)}
    result = subprocess.run(
        [sys.executable, "-m", "zktui.demo", "--serve"],
        env=environ,
        capture_output=True,
        text=True,
        timeout=DEADLINE,
        check=False,
    )
    assert result.returncode == 2
    assert "Install Java 11 or later" in result.stderr
    assert "Traceback" not in result.stderr


@pytest.mark.parametrize("names", NAME_SCHEMES.values(), ids=NAME_SCHEMES)
async def test_name_scheme_applies_to_nodes_fake_pods_replacements_and_the_context(tmp_path: Path, names):
    kubeconfig = tmp_path / "kubeconfig"
    kubeconfig.write_text(f"current-context: {names.context}\n")
    first, second, third = map(names.format_node_name, (1, 2, 3))
    async with DemoCluster(nodes=2, members=0, fake_pods=2, names=names) as cluster:
        cluster.write_kubeconfig(kubeconfig)
        assert yaml.safe_load(kubeconfig.read_text())["current-context"] == names.context
        assert {pod["spec"]["nodeName"] for pod in cluster.store.list("pods")[0]} == {first, second}
        for body in ({"break": "replace-node", "target": first}, {"mend": True}):
            await asyncio.to_thread(call_fault_api, kubeconfig, body)
        assert {node["metadata"]["name"] for node in cluster.store.list("nodes")[0]} == {second, third}


@pytest.mark.parametrize(
    ("flags", "has_clients"),
    [
        ("", True),
        ("--no-clients", False),
        ("--serve", False),
        ("--members 0", False),
        ("--serve --clients", True),
        ("--members 0 --clients", True),
    ],
)
def test_only_an_interactive_demo_with_members_has_clients_by_default(monkeypatch, flags, has_clients):
    forwarded = []
    monkeypatch.setattr(terminal, "find_terminal_error", str)
    monkeypatch.setattr(bootstrap, "serve_demo", forwarded.extend)
    monkeypatch.setattr(bootstrap, "run_demo", lambda _settings, options: forwarded.extend(options))
    main.main(["demo", *flags.split()])
    assert "--nodes" in forwarded
    assert ("--clients" in forwarded) is has_clients
