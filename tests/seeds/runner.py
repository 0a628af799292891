"""Runs one seed: reviews it, drains it with zktui, and drains it with kubectl if the verdict needs that."""

import json
import time
from collections.abc import Callable, Generator
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from functools import partial
from pathlib import Path

from tests.deadline import DEADLINE
from tests.e2e.quorum_stats import WriteStats, compute_stats
from tests.scenarios.cluster import CLUSTER_KIND
from tests.scenarios.extra_ensembles import run_kubectl
from tests.scenarios.latency_proxy import LatencyProxy
from tests.seeds.attempt import Aftermath, Attempt, DrainResult
from tests.seeds.background import repeat_in_background
from tests.seeds.deploy import deploy_seed
from tests.seeds.drains import DrainContext, drain_with_kubectl, drain_with_zktui, plan_with_zktui
from tests.seeds.machines import MachineProvider
from tests.seeds.plans import accept_offers, count_promised_members
from tests.seeds.spec import SeedSpec, Work
from tests.seeds.surroundings import Surroundings
from tests.seeds.verdict import SeedResult
from tests.seeds.witness import Witness
from tests.seeds.znodes import Ledger

# A rejoin takes longer on the real cluster, which caches DNS records.
DEFAULT_TIMEOUT = round(2.5 * DEADLINE if CLUSTER_KIND == "real" else DEADLINE)
SURROUNDINGS_INTERVAL = 0.5
ZKTUI_GRACE = DEADLINE / 6
"""The seconds for the witness to see the promised members. zktui itself must have waited for them."""
NO_WRITE_STATS = WriteStats(acknowledged=0, unanswered=0, longest_gap=0.0, gap_begins=0.0)


def run_seed(
    provide: MachineProvider, spec: SeedSpec, folder: Path, *, timeout: int = DEFAULT_TIMEOUT, compare: bool = False
) -> SeedResult:
    """Run the seed, and keep the output in `folder`. With `compare`, kubectl always runs."""
    with _set_up(provide, spec, folder / "zktui", timeout) as context:
        review = accept_offers(partial(plan_with_zktui, context))
        result = SeedResult(spec, review)
        if review.is_ok:
            drain = partial(drain_with_zktui, context, review.accepted)
            expected = count_promised_members(review.plan, spec.healthy_members)
            result = replace(result, zktui=_observe("zktui", drain, context, expected=expected, grace=ZKTUI_GRACE))
        elif compare or result.judge_zktui() is None:
            # A review changes nothing, so kubectl needs no new set-up.
            result = replace(result, kubectl=_observe_kubectl(context))

    if result.kubectl is None and (compare or result.judge_zktui() is None):
        with _set_up(provide, spec, folder / "kubectl", timeout) as context:
            result = replace(result, kubectl=_observe_kubectl(context))
    (folder / "verdict.txt").write_text(result.describe())
    return result


@contextmanager
def _set_up(provide: MachineProvider, spec: SeedSpec, folder: Path, timeout: int) -> Generator[DrainContext]:
    folder.mkdir(parents=True)
    with ExitStack() as stack:
        machines = stack.enter_context(provide(spec))
        deployed = stack.enter_context(deploy_seed(machines, spec, folder))
        cluster = machines.cluster

        environment = {**cluster.build_env(), "XDG_STATE_HOME": str(folder / "state")}
        if spec.round_trip:
            proxy = stack.enter_context(LatencyProxy(cluster.kubeconfig, cluster.folder / "slow-link", spec.round_trip))
            environment["KUBECONFIG"] = str(proxy.kubeconfig)

        context = DrainContext(
            deployed=deployed,
            surroundings=Surroundings(deployed, folder / "requests"),
            environment=environment,
            timeout=timeout,
            deadline=time.monotonic() + _compute_hard_limit(spec, timeout),
            folder=folder,
        )
        _save_state(context, "before.txt")
        yield context


def _observe_kubectl(context: DrainContext) -> Attempt:
    expected = len(context.deployed.spec.healthy_members)
    return _observe("kubectl", partial(drain_with_kubectl, context), context, expected=expected, grace=context.timeout)


def _observe(
    tool: str, drain: Callable[[], DrainResult], context: DrainContext, *, expected: int, grace: float
) -> Attempt:
    """Watch a drain. If it succeeds, the `expected` number of members has `grace` seconds to serve."""
    witness = Witness(context.deployed)
    ledger = Ledger(witness.list_hosts)
    with repeat_in_background(context.surroundings.step, SURROUNDINGS_INTERVAL), witness.watch():
        with ledger.write():
            started_at = time.monotonic()
            result = drain()
            seconds = time.monotonic() - started_at

        serving = witness.wait_for_serving(expected, grace if result.exit_code == 0 else 0)
        aftermath = _read_aftermath(context, len(serving))
        _save_state(context, "after.txt")

        able_members = _list_able_members(context)
        if not able_members <= serving:
            context.deployed.make_room()
            serving = witness.wait_for_serving(len(able_members), 2 * context.timeout)
        lost_znodes = ledger.find_lost(serving)

    stats = compute_stats(witness.samples, len(context.deployed.spec.ensemble.nodes), NO_WRITE_STATS)
    (context.folder / "quorum.json").write_text(json.dumps(stats.to_dict(), indent=1))
    return Attempt(
        tool=tool,
        drain=result,
        seconds=seconds,
        aftermath=aftermath,
        stats=stats,
        lost_znodes=lost_znodes,
        missing_members=able_members - serving,
    )


def _read_aftermath(context: DrainContext, serving: int) -> Aftermath:
    pods = context.deployed.list_member_pods()
    return Aftermath(
        serving=serving,
        pending_members={name for name, pod in pods.items() if not pod["spec"].get("nodeName")},
        requested_nodes=context.surroundings.list_requested_nodes(),
        added_nodes=context.surroundings.added_nodes,
        has_changed=context.surroundings.has_changed,
    )


def _list_able_members(context: DrainContext) -> set[str]:
    """Return the members that can serve once they have room: the healthy ones, unless bound to a deleted node."""
    spec = context.deployed.spec
    members = spec.healthy_members
    if spec.work is not Work.REPLACE or not spec.ensemble.is_bound:
        return set(members)
    deleted = context.surroundings.list_requested_nodes()
    return {name for name, node in members.items() if node not in deleted}


def _compute_hard_limit(spec: SeedSpec, timeout: int) -> float:
    """Return the seconds for a whole drain: enough for slow progress on every node, and a wait that times out."""
    spare_nodes = 1 if spec.uses_ensemble_nodes else 0
    return 3 * DEADLINE * (len(spec.drained_nodes) + spare_nodes) + 2 * timeout


def _save_state(context: DrainContext, name: str) -> None:
    arguments = ["get", "nodes,pods,pdb,events", "--all-namespaces", "-o", "wide"]
    (context.folder / name).write_text(run_kubectl(context.deployed.cluster, *arguments))
