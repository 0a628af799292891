"""Earlier releases, run on the Leases and journals that this version leaves, and the reverse."""

import shlex
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.gated_command import GatedCommand
from tests.release import (
    FIRST_RELEASE_WITH_CHECKS,
    RELEASE,
    RELEASE_WITH_EARLY_CORDONS,
    RELEASE_WITHOUT_CHECKS,
    RELEASE_WITHOUT_EXEC,
    RELEASE_WITHOUT_LOAD,
    RELEASE_WITHOUT_NEW_NODES,
    build_import_env,
    extract_release,
)
from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import CommandResult, ScenarioCluster, run_command
from tests.scenarios.node_work import EmptyNode, decode_state, is_cordoned, read_state, run_pinned_workload, uncordon
from tests.scenarios.runs import kill, kill_during_hold, start_maintenance
from tests.scenarios.waits import LEASE_PATH, LEASES_PATH, wait_for_healthy

pytestmark = pytest.mark.no_nodes

Release = Callable[..., CommandResult]
VERSIONS = {
    RELEASE: "0.7.0",
    RELEASE_WITHOUT_NEW_NODES: "0.6.0",
    RELEASE_WITH_EARLY_CORDONS: "0.5.0",
    RELEASE_WITHOUT_LOAD: "0.4.0",
    FIRST_RELEASE_WITH_CHECKS: "0.3.0",
    RELEASE_WITHOUT_CHECKS: "0.2.0",
    RELEASE_WITHOUT_EXEC: "0.1.0",
}
RELEASES_WITH_CHECKS = [
    RELEASE,
    RELEASE_WITHOUT_NEW_NODES,
    RELEASE_WITH_EARLY_CORDONS,
    RELEASE_WITHOUT_LOAD,
    FIRST_RELEASE_WITH_CHECKS,
]


@pytest.fixture(scope="module")
def sources(tmp_path_factory: pytest.TempPathFactory) -> dict[str, Path]:
    return {commit: extract_release(tmp_path_factory.mktemp("release"), commit) for commit in VERSIONS}


@pytest.fixture
def release(commit: str, sources: dict[str, Path], cluster: ScenarioCluster) -> Release:
    """Run the zktui of the test's `commit` with the same kubeconfig and state folder."""
    environment = {**cluster.build_env(), **build_import_env(sources[commit])}

    def run(*arguments: str) -> CommandResult:
        return run_command([sys.executable, "-m", "zktui", *arguments], environment)

    assert run("--version").out.split() == ["zktui", VERSIONS[commit]]
    return run


def assert_cannot_resume(release: Release, api: RawApiClient, empty_node: EmptyNode) -> None:
    lease = api.get(LEASE_PATH)
    for arguments in (("--yes",), ("--take-over", decode_state(lease)["run"], "--hold", "0")):
        result = release("resume", *arguments)
        assert result.code == 3 and "newer zktui" in result.err, result
    assert api.get(LEASE_PATH) == lease and empty_node.is_cordoned


def assert_can_start(release: Release, empty_node: EmptyNode) -> None:
    result = release("maintain", empty_node.name, "--yes")
    assert (result.code, empty_node.is_cordoned) == (0, False), result


def assert_reports_done(release: Release, api: RawApiClient, empty_node: EmptyNode) -> None:
    run_id = read_state(api)["run"]
    listing, report = release("runs"), release("runs", run_id)
    assert (listing.code, listing.err, report.code, report.err) == (0, "", 0, ""), (listing, report)
    assert "done" in next(line for line in listing.out.splitlines() if run_id in line).split()
    assert empty_node.name in report.out


@pytest.mark.parametrize("commit", [*RELEASES_WITH_CHECKS, RELEASE_WITHOUT_CHECKS])
def test_release_resumes_killed_run_without_repeating_its_command(
    release: Release, cluster: ScenarioCluster, api: RawApiClient, empty_node: EmptyNode, gated: GatedCommand
) -> None:
    boot_id = empty_node.boot_id
    with empty_node.start_command(gated, "--until", "rebooted", then=cluster.get_reboot_command()) as process:
        kill(process)
    gated.release()
    result = release("resume", "--yes")
    assert (result.code, empty_node.is_cordoned) == (0, False), result
    assert gated.started == [empty_node.name] and empty_node.boot_id != boot_id
    assert_reports_done(release, api, empty_node)


@pytest.mark.parametrize("commit", RELEASES_WITH_CHECKS)
def test_release_resumes_killed_run_that_owes_a_node_check(
    release: Release, api: RawApiClient, empty_node: EmptyNode, gated: GatedCommand
) -> None:
    with run_pinned_workload(api, empty_node.name):
        with empty_node.start_command(gated) as process:
            kill(process)
        assert read_state(api)["v"] == 3
        gated.release()
        result = release("resume", "--yes", "-o", "jsonl")
    assert (result.code, empty_node.is_cordoned) == (0, False), result
    assert "workloads passed" in result.out and gated.started == [empty_node.name]
    assert_reports_done(release, api, empty_node)


@pytest.mark.parametrize("commit", [RELEASE_WITHOUT_CHECKS])
def test_release_refuses_killed_run_that_owes_a_node_check(
    release: Release, cluster: ScenarioCluster, api: RawApiClient, empty_node: EmptyNode, gated: GatedCommand
) -> None:
    with run_pinned_workload(api, empty_node.name):
        with empty_node.start_command(gated) as process:
            kill(process)
        assert_cannot_resume(release, api, empty_node)
        gated.release()
        assert cluster.zktui("resume", "--yes").code == 0
    assert_reports_done(release, api, empty_node)
    assert_can_start(release, empty_node)


@pytest.mark.parametrize("commit", [*RELEASES_WITH_CHECKS, RELEASE_WITHOUT_CHECKS])
def test_release_retries_failed_command(
    release: Release, empty_node: EmptyNode, gated: GatedCommand, tmp_path: Path
) -> None:
    fixed = tmp_path / "fixed"
    assert empty_node.maintain("--exec", gated.build(f"test -e {shlex.quote(str(fixed))}", gated=False)).code == 1
    fixed.touch()
    result = release("resume", "--yes")
    assert (result.code, empty_node.is_cordoned) == (0, False), result
    assert gated.started == [empty_node.name] * 2


@pytest.mark.parametrize("commit", [RELEASE_WITHOUT_EXEC])
def test_release_refuses_killed_run_and_starts_after_it_is_done(
    release: Release, cluster: ScenarioCluster, api: RawApiClient, empty_node: EmptyNode, gated: GatedCommand
) -> None:
    with empty_node.start_command(gated, "--until", "rebooted", then=cluster.get_reboot_command()) as process:
        kill(process)
    assert_cannot_resume(release, api, empty_node)
    gated.release()
    assert cluster.zktui("resume", "--yes").code == 0
    assert_reports_done(release, api, empty_node)
    assert_can_start(release, empty_node)


@pytest.mark.parametrize("commit", [RELEASE_WITHOUT_EXEC])
@pytest.mark.parametrize(
    "options", [("--exec", "exit 7"), ("--until", "rebooted", "--hold-timeout", "1s")], ids=" ".join
)
def test_release_refuses_failed_run_and_starts_after_it_is_aborted(
    release: Release, cluster: ScenarioCluster, api: RawApiClient, empty_node: EmptyNode, options: tuple[str, ...]
) -> None:
    assert empty_node.maintain(*options).code in (1, 3)
    assert_cannot_resume(release, api, empty_node)
    assert cluster.zktui("abort", "--yes").code == 0
    uncordon(api, empty_node.name)
    assert_can_start(release, empty_node)


@pytest.mark.parametrize("commit", VERSIONS)
def test_release_resumes_run_without_exec_or_until(
    release: Release, cluster: ScenarioCluster, api: RawApiClient, empty_node: EmptyNode
) -> None:
    version = api.get(LEASES_PATH)["metadata"]["resourceVersion"]
    with start_maintenance(cluster, empty_node.name, "--hold", "600") as process:
        kill_during_hold(cluster, api, process, "")
    states = [decode_state(event["object"]) for event in api.watch(LEASES_PATH, version, 1)]
    assert {state["v"] for state in states} == {1}

    result = release("resume", "--yes", "--hold", "0")
    assert (result.code, empty_node.is_cordoned) == (0, False), result


def test_resumes_run_of_last_release(sources: dict[str, Path], cluster: ScenarioCluster, api: RawApiClient) -> None:
    node = wait_for_healthy(cluster)["members"][0]["node"]
    with start_maintenance(cluster, node, "--hold", "600", **build_import_env(sources[RELEASE])) as process:
        kill_during_hold(cluster, api, process, "")
    assert is_cordoned(api, node)

    result = cluster.zktui("resume", "--yes", "--hold", "0")
    assert result.code == 0, result
    wait_for_healthy(cluster)
