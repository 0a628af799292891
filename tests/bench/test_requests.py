"""A benchmark that counts the API requests of one maintenance by verb, as the server's audit log would."""

from collections import Counter, defaultdict
from collections.abc import Callable, Sequence
from pathlib import Path

from tests.bench import resource_usage, tools
from tests.bench.costs import parse_verb
from tests.bench.page import ResultsPage
from tests.release import RELEASE, build_import_env
from tests.scenarios.cluster import ScenarioCluster
from tests.scenarios.fault_proxy import FaultProxy

SECTION = "API requests to drain and uncordon a member's node, with `--dwell 5s`"
DWELL = "5s"
VERB_GROUPS = {
    "Lists": ("list",),
    "Gets": ("get",),
    "Watches": ("watch",),
    "Writes": ("create", "update", "patch"),
    "Port-forwards": ("portforward",),
}
"""The API server's verbs for each row. A port-forward is not counted as a `get`."""


def test_maintenance_requests(
    small_cluster: ScenarioCluster,
    other_tools: tools.OtherTools,
    sources: dict[str, Path],
    page: ResultsPage,
    tmp_path: Path,
) -> None:
    ours, released, theirs = (defaultdict[str, list[float]](list) for _ in range(3))

    def measure(
        samples: dict[str, list[float]], *commands: Callable[[str, str], Sequence[str]], version: str = "checkout"
    ) -> None:
        member = small_cluster.find_member("follower")
        with FaultProxy(small_cluster.kubeconfig, tmp_path / "proxy") as proxy:
            env = {**tools.build_env(small_cluster, proxy.kubeconfig), **build_import_env(sources[version])}
            durations = [
                resource_usage.measure_command(command(member["node"], member["pod"]), env).wall for command in commands
            ]
        counts = Counter(map(parse_verb, proxy.requests))
        samples["Time"].append(sum(durations))
        for name, verbs in VERB_GROUPS.items():
            samples[name].append(sum(counts[verb] for verb in verbs))
        small_cluster.wait_for_quorum()

    kubectl = str(other_tools.kubectl)
    maintain = [*tools.ZKTUI_COMMAND, "maintain", "--yes", "--hold", "0s", "--dwell", DWELL]
    measure(ours, lambda node, _: [*maintain, node])
    measure(released, lambda node, _: [*maintain, node], version=RELEASE)
    if not isinstance(other_tools.kubectl, str):
        measure(
            theirs,
            lambda node, _: [kubectl, "drain", node, "--ignore-daemonsets", "--delete-emptydir-data"],
            lambda node, _: [kubectl, "uncordon", node],
            lambda _, pod: [kubectl, "wait", "--for=condition=Ready", f"pod/{pod}"],
        )
    for name in ("Time", *VERB_GROUPS):
        unit = "s" if name == "Time" else ""
        baselines = {"kubectl drain, uncordon, wait": theirs[name] or kubectl, RELEASE: released[name]}
        page.add(SECTION, name, unit, ours[name], baselines)
