"""What a maintenance asks the API server for, by verb, as its own audit log would count it."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from urllib.parse import parse_qsl, urlsplit

from tests.bench import resource_usage, tools
from tests.bench.page import Page
from tests.scenarios.cluster import Stage
from tests.scenarios.fault_proxy import Between
from zktui.demo.apiserver.request_info import parse_request

PART = "Requests of one maintenance, a member's node drained and taken back"
DWELL = "5s"
COUNTED = {
    "lists": ("list",),
    "objects read": ("get",),
    "watches": ("watch",),
    "changes": ("create", "update", "patch"),
    "connections to members": ("portforward",),
}
"""By what the API server calls them; a port-forward is none of its `get`s."""


def verb(line: str) -> str:
    method, _, url = line.split(" [", maxsplit=1)[0].partition(" ")
    parts = urlsplit(url)
    info = parse_request(method, parts.path, dict(parse_qsl(parts.query)))
    if info is None:
        return "document"
    return info.subresource if info.subresource == "portforward" else info.verb


def test_requests(small: Stage, beside: tools.Tools, page: Page, tmp_path: Path) -> None:
    ours, theirs = defaultdict[str, list[float]](list), defaultdict[str, list[float]](list)

    def note(taken: dict[str, list[float]], *commands: Callable[[str, str], Sequence[str]]) -> None:
        member = small.member("follower")
        with Between(small.kubeconfig, tmp_path / "between") as way:
            where: Mapping[str, str] = tools.environment(small, way.kubeconfig)
            took = [resource_usage.command(each(member["node"], member["pod"]), where).wall for each in commands]
        counts = Counter(map(verb, way.asked))
        taken["took"].append(sum(took))
        for name, verbs in COUNTED.items():
            taken[name].append(sum(counts[each] for each in verbs))
        small.ready()

    kubectl = str(beside.kubectl)
    note(ours, lambda node, _: [*tools.ZKTUI, "maintain", node, "--yes", "--hold", "0s", "--dwell", DWELL])
    if not isinstance(beside.kubectl, str):
        note(
            theirs,
            lambda node, _: [kubectl, "drain", node, "--ignore-daemonsets", "--delete-emptydir-data"],
            lambda node, _: [kubectl, "uncordon", node],
            lambda _, pod: [kubectl, "wait", "--for=condition=Ready", f"pod/{pod}"],
        )
    for name in ("took", *COUNTED):
        unit = "s" if name == "took" else ""
        page.add(PART, name, unit, ours[name], {"kubectl drain, uncordon, wait": theirs[name] or kubectl})
