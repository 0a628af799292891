"""Tests that every changing command reaches only the ensemble that its command line selects.

The commands are the `WRITE_CASES`, which must cover the whole parser. Their target is default/zk, while the context's
namespace is staging and has an ensemble of the same name.
"""

import shlex
import shutil
from collections.abc import Generator, Sequence

import pytest
import yaml

from tests.embedded.witness import WitnessedCluster, connect_zookeeper, start_witnessed_cluster
from tests.embedded.write_cases import (
    COMMANDS,
    WRITE_CASES,
    WriteCase,
    expand_command_line,
    prepare_unfinished_drill,
    prepare_unfinished_run,
    prepare_znodes,
    run_without_writes,
)
from tests.scenarios.cluster import CommandResult, wait_for
from tests.scenarios.waits import PODS_PATH
from zktui.demo.cluster import load_manifest, with_members
from zktui.demo.storage.resources import RESOURCES_BY_KIND
from zktui.demo.storage.unstructured import is_ready

UNFINISHED_CASES = [case for case in WRITE_CASES if case.prepare in (prepare_unfinished_run, prepare_unfinished_drill)]


def create_namesake(cluster: WitnessedCluster) -> str:
    """Create staging/zk with one member, on the node that has none, and return the member's address."""
    api = cluster.api
    nodes = {node["metadata"]["name"] for node in api.get("/api/v1/nodes")["items"]}
    (free_node,) = nodes - {pod["spec"]["nodeName"] for pod in api.get(PODS_PATH)["items"]}
    api.create("/api/v1/namespaces", {"metadata": {"name": "staging"}})
    for obj in with_members(load_manifest(), 1):
        if obj["kind"] == "StatefulSet":
            obj["spec"]["template"]["spec"]["nodeSelector"] = {"kubernetes.io/hostname": free_node}
        root = "/api/v1" if obj["apiVersion"] == "v1" else f"/apis/{obj['apiVersion']}"
        api.create(f"{root}/namespaces/staging/{RESOURCES_BY_KIND[obj['apiVersion'], obj['kind']].plural}", obj)
    (pod,) = wait_for("staging/zk-0", lambda: [*filter(is_ready, api.get("/api/v1/namespaces/staging/pods")["items"])])
    return pod["status"]["podIP"]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Generator[WitnessedCluster]:
    folder = tmp_path_factory.mktemp("targets")
    with start_witnessed_cluster(folder) as running, connect_zookeeper(create_namesake(running)) as namesake:
        kubeconfig = yaml.safe_load((folder / "kubeconfig").read_text())
        kubeconfig["contexts"][0]["context"]["namespace"] = "staging"
        (folder / "staging").write_text(yaml.safe_dump(kubeconfig))
        namesake.create("/app/child", b"old", makepath=True)
        running.namesake = namesake
        yield running


@pytest.fixture(autouse=True)
def clear_state(cluster: WitnessedCluster) -> None:
    shutil.rmtree(cluster.folder / "state", ignore_errors=True)


def run_from_staging(cluster: WitnessedCluster, argv: Sequence[str]) -> CommandResult:
    """Run a command in the context of staging, and check that it changes nothing there."""
    znodes = cluster.dump_znodes(cluster.namesake)
    result = cluster.run(argv, KUBECONFIG=str(cluster.folder / "staging"))
    assert "staging" not in cluster.written_namespaces, (argv, cluster.writes, result)
    assert cluster.dump_znodes(cluster.namesake) == znodes, (argv, result)
    return result


def assert_usage_error(cluster: WitnessedCluster, argv: Sequence[str]) -> None:
    znodes = cluster.dump_znodes()
    result = run_from_staging(cluster, argv)
    assert (cluster.writes, cluster.dump_znodes()) == ([], znodes), (argv, result)
    assert result.code == 2 and "Nothing was changed" in result.err and "--help" not in result.err, (argv, result)


def format_name_argument(case: WriteCase, name: str) -> list[str]:
    """Return the arguments with which the command names a StatefulSet, or none if it cannot."""
    actions = COMMANDS[case.command]._actions
    has_name = any(action.metavar in ("STATEFULSET", "NAME") and not action.option_strings for action in actions)
    return ["--name", name] if case.command == "deploy" else [name] if has_name else []


@pytest.mark.parametrize("everywhere", [pytest.param(True, marks=pytest.mark.sample), False], ids=["-A", "context"])
@pytest.mark.parametrize("case", WRITE_CASES, ids=str)
def test_command_changes_only_the_selected_ensemble(
    cluster: WitnessedCluster, case: WriteCase, everywhere: bool
) -> None:
    argv = expand_command_line(cluster, str(case))
    name = argv[argv.index("--name") + 1] if "--name" in argv else "zk"
    flags = ["-A"] if everywhere and case.command != "deploy" else []  # deploy refuses -A
    argv = [*flags, "--ensemble", f"default/{name}", *argv, *(format_name_argument(case, name) if everywhere else ())]
    with case.prepare(cluster):
        znodes = cluster.dump_znodes()
        result = run_from_staging(cluster, argv)
        assert "default" in cluster.written_namespaces or cluster.dump_znodes() != znodes, (argv, result)


@pytest.mark.parametrize("case", WRITE_CASES, ids=str)
def test_conflicting_or_ambiguous_target_is_usage_error(cluster: WitnessedCluster, case: WriteCase) -> None:
    argv = expand_command_line(cluster, str(case).replace("zk-1", "zk-0"))  # both ensembles have a zk-0
    name = format_name_argument(case, "zk")
    assert_usage_error(cluster, ["-n", "staging", "--ensemble", "default/zk", *argv, *name])
    if name:
        assert_usage_error(cluster, ["--ensemble", "other", *argv, *name])
    if case not in UNFINISHED_CASES:  # these look for a run or a drill, not for an ensemble
        assert_usage_error(cluster, ["-A", *argv, *name] if name else ["-A", "--ensemble", "zk", *argv])


@pytest.mark.parametrize("case", UNFINISHED_CASES, ids=str)
def test_unfinished_work_of_namesake_is_left_alone(cluster: WitnessedCluster, case: WriteCase) -> None:
    with case.prepare(cluster):
        for flags in (["-n", "staging"], ["-A", "--ensemble", "staging/zk"]):
            result = run_without_writes(cluster, [*flags, *str(case).split()])
        suggested = shlex.split(result.err.partition(" it: zktui ")[2].splitlines()[0])
        cluster.run([*suggested, "--yes"])
        assert cluster.written_namespaces == {"default"}, result


@pytest.mark.sample
def test_only_match_is_found_outside_the_namespace_of_the_context(cluster: WitnessedCluster) -> None:
    """The name is unique once a rule excludes staging/zk. The rule that renames default/zk gives it a second name."""
    config = cluster.folder / "rules" / "zktui" / "config.toml"
    config.parent.mkdir(parents=True)
    rule = '[[workload]]\nname = "statefulset/zk"\nnamespace = "{}"\n{}\n'
    config.write_text(rule.format("staging", "zookeeper = false") + rule.format("default", 'ensemble = "main"'))
    environment = {"KUBECONFIG": str(cluster.folder / "staging"), "XDG_CONFIG_HOME": str(config.parents[1])}
    for flags in (["-A"], ["--ensemble", "default/main"]):
        result = cluster.run([*flags, "rollout", "pause", "sts/zk"], **environment)
        assert cluster.written_namespaces == {"default"}, result
    assert (
        cluster.run(["--ensemble", "default/main", "deploy", "--diff", "-o", "json"], **environment).json()["name"]
        == "zk"
    )
    assert cluster.run(["-A", "rollout", "pause", "missing"], **environment).code == 3


@pytest.mark.sample
def test_suggested_undo_reaches_the_changed_ensemble(cluster: WitnessedCluster) -> None:
    with prepare_znodes(cluster):
        changed = run_from_staging(cluster, ["-A", "--ensemble", "default/zk", "znode", "set", "/app/child", "new"])
        suggested = shlex.split((changed.out + changed.err).rpartition("zktui ")[2].splitlines()[0])
        assert run_from_staging(cluster, [*suggested, "--yes"]).code == 0, changed
        assert cluster.zookeeper.get("/app/child")[0] == b"old"
