"""A long way to the API server, or to one member: what is slow is not dead."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.scenarios.cluster import Stage
from tests.scenarios.latency_proxy import Distance


@pytest.mark.parametrize("round_trip", [0.4, 0.8])
def test_a_distant_ensemble_is_known(stage: Stage, folder: Path, round_trip: float) -> None:
    with Distance(stage.kubeconfig, folder / "far", round_trip) as far:
        ended = stage.zktui("status", "-o", "json", KUBECONFIG=str(far.kubeconfig))
    (ensemble,) = ended.json()["ensembles"]
    quorum = ensemble["quorum"]
    assert (quorum["health"], quorum["serving"]) == ("quorum", 3), f"{ended.out}{ended.err}"
    assert sorted(m["role"] for m in ensemble["members"]) == ["follower", "follower", "leader"]


def test_a_slow_way_to_the_leader_is_no_lost_quorum(stage: Stage, folder: Path) -> None:
    leader = stage.member("leader")["pod"]
    slow = {rf"/pods/{leader}/portforward": 2.5}
    with Distance(stage.kubeconfig, folder / "slow", slow=slow) as way:
        ended = stage.zktui("status", "-o", "json", KUBECONFIG=str(way.kubeconfig))
    (ensemble,) = ended.json()["ensembles"]
    roles = {m["pod"]: m["role"] for m in ensemble["members"]}
    assert ensemble["quorum"]["health"] != "no quorum", ended
    assert roles.pop(leader) == "unknown"
    assert set(roles.values()) == {"follower"}, f"{ended.out}{ended.err}"


def test_clients_are_not_kept_waiting_by_the_way_of_the_probe(stage: Stage, folder: Path) -> None:
    with Distance(stage.kubeconfig, folder / "far", 0.8) as far:
        ended = stage.zktui("probe", "--for", "8s", "-o", "jsonl", KUBECONFIG=str(far.kubeconfig))
    assert ended.documents()[-1]["failures"] == 0, ended
