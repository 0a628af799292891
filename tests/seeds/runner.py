"""Runs one seed: compares the reviews, runs its operation, and drains it with kubectl if the verdict needs that."""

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
from tests.seeds.advice import follow_commands, rehearse_commands
from tests.seeds.agreement import find_disagreements
from tests.seeds.attempt import Aftermath, Attempt, RunResult
from tests.seeds.background import repeat_in_background
from tests.seeds.context import SeedContext
from tests.seeds.deploy import deploy_seed
from tests.seeds.drains import drain_with_kubectl, drain_with_zktui, plan_with_zktui
from tests.seeds.machines import MachineProvider
from tests.seeds.operations import Reviewer, run_operation
from tests.seeds.plans import accept_offers, list_commands
from tests.seeds.spec import Operation, SeedSpec, Work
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
    """Run the seed, and keep the output in `folder`. With `compare`, kubectl always repeats a drain."""

    def needs_kubectl(result: SeedResult) -> bool:
        is_wanted = spec.operation is Operation.DRAIN and (compare or result.judge_zktui() is None)
        return is_wanted and result.kubectl is None

    with _set_up(provide, spec, folder / "zktui", timeout) as context:
        result = _review(context)
        ways_on = list_commands(result.review.plan)
        if result.review.is_ok:
            result = replace(result, zktui=_observe_zktui(context, result))
        elif ways_on:
            result = replace(result, plan_trials=[*result.plan_trials, *follow_commands(context, ways_on)])
        elif needs_kubectl(result):
            # A review changes nothing, so kubectl needs no new set-up.
            result = replace(result, kubectl=_observe_kubectl(context))

    if needs_kubectl(result):
        with _set_up(provide, spec, folder / "kubectl", timeout) as context:
            result = replace(result, kubectl=_observe_kubectl(context))
    (folder / "verdict.txt").write_text(result.describe())
    return result


def _review(context: SeedContext) -> SeedResult:
    """Review every operation for the seed's target, and rehearse the commands that will not be followed."""
    spec = context.deployed.spec
    reviewer = Reviewer(context)
    disagreements = find_disagreements(spec, reviewer.review)
    if spec.operation is Operation.DRAIN:
        review = accept_offers(partial(plan_with_zktui, context))
    else:
        review = reviewer.review(spec.operation, spec.target_member)
    others = {name: other for name, other in reviewer.reviews.items() if other is not review}

    plans = [*review.earlier_plans, *(plan for other in others.values() for plan in other.plans)]
    ways_on = list_commands(review.plan)
    commands = [command for plan in plans for command in list_commands(plan) if command not in ways_on]
    trials = rehearse_commands(context, commands)
    return SeedResult(spec, review, other_reviews=others, disagreements=disagreements, plan_trials=trials)


@contextmanager
def _set_up(provide: MachineProvider, spec: SeedSpec, folder: Path, timeout: int) -> Generator[SeedContext]:
    folder.mkdir(parents=True)
    with ExitStack() as stack:
        machines = stack.enter_context(provide(spec))
        deployed = stack.enter_context(deploy_seed(machines, spec, folder))
        cluster = machines.cluster

        environment = {**cluster.build_env(), "XDG_STATE_HOME": str(folder / "state")}
        if spec.round_trip:
            proxy = stack.enter_context(LatencyProxy(cluster.kubeconfig, cluster.folder / "slow-link", spec.round_trip))
            environment["KUBECONFIG"] = str(proxy.kubeconfig)

        context = SeedContext(
            deployed=deployed,
            surroundings=Surroundings(deployed, folder / "requests"),
            environment=environment,
            timeout=timeout,
            folder=folder,
        )
        _save_state(context, "before.txt")
        yield context


def _observe_zktui(context: SeedContext, reviewed: SeedResult) -> Attempt:
    run = drain_with_zktui if reviewed.spec.operation is Operation.DRAIN else run_operation
    operate = partial(run, context, reviewed.review.accepted)
    return _observe("zktui", operate, context, expected=reviewed.promised_members, grace=ZKTUI_GRACE)


def _observe_kubectl(context: SeedContext) -> Attempt:
    expected = len(context.deployed.spec.healthy_members)
    return _observe("kubectl", partial(drain_with_kubectl, context), context, expected=expected, grace=context.timeout)


def _observe(
    tool: str, operate: Callable[[float], RunResult], context: SeedContext, *, expected: int, grace: float
) -> Attempt:
    """Watch an operation, which gets the time of its hard limit, and then the commands that it printed.

    If it succeeds, the `expected` number of members has `grace` seconds to serve.
    """
    hard_limit = _compute_hard_limit(context.deployed.spec, context.timeout)
    witness = Witness(context.deployed)
    ledger = Ledger(witness.list_hosts)
    with repeat_in_background(context.surroundings.step, SURROUNDINGS_INTERVAL), witness.watch():
        with ledger.write():
            started_at = time.monotonic()
            result = operate(started_at + hard_limit)
            seconds = time.monotonic() - started_at

            serving = witness.wait_for_serving(expected, grace if result.exit_code == 0 else 0)
            aftermath = _read_aftermath(context, len(serving))
            _save_state(context, "after.txt")

            try_commands = rehearse_commands if result.exit_code == 0 else follow_commands
            trials = try_commands(context, result.commands)

        serving = witness.wait_for_serving(0, 0)
        able_members = _list_able_members(context)
        if not able_members <= serving:
            context.deployed.make_room()
            serving = witness.wait_for_serving(len(able_members), 2 * context.timeout)
        lost_znodes = ledger.find_lost(serving)

    stats = compute_stats(witness.samples, len(context.deployed.spec.ensemble.nodes), NO_WRITE_STATS)
    (context.folder / "quorum.json").write_text(json.dumps(stats.to_dict(), indent=1))
    return Attempt(
        tool=tool,
        result=result,
        seconds=seconds,
        aftermath=aftermath,
        stats=stats,
        lost_znodes=lost_znodes,
        missing_members=able_members - serving,
        trials=trials,
    )


def _read_aftermath(context: SeedContext, serving: int) -> Aftermath:
    pods = context.deployed.find_current_pods()
    return Aftermath(
        serving=serving,
        pending_members={name for name, pod in pods.items() if not pod["spec"].get("nodeName")},
        requested_nodes=context.surroundings.list_requested_nodes(),
        added_nodes=context.surroundings.added_nodes,
        has_changed=context.surroundings.has_changed,
    )


def _list_able_members(context: SeedContext) -> set[str]:
    """Return the members that can serve once they have room: the healthy ones, unless bound to a deleted node."""
    spec = context.deployed.spec
    members = spec.healthy_members
    if spec.work is not Work.REPLACE or not spec.ensemble.is_bound:
        return set(members)
    deleted = context.surroundings.list_requested_nodes()
    return {name for name, node in members.items() if node not in deleted}


def _compute_hard_limit(spec: SeedSpec, timeout: int) -> float:
    """Return the seconds for a whole operation: enough for slow progress at every step, and a wait that times out."""
    if spec.operation is Operation.DRAIN:
        spare_nodes = 1 if spec.uses_ensemble_nodes else 0
        steps = len(spec.drained_nodes) + spare_nodes
    elif spec.operation is Operation.ROLLOUT:
        steps = len(spec.members)
    else:
        steps = 1
    return 3 * DEADLINE * steps + 2 * timeout


def _save_state(context: SeedContext, name: str) -> None:
    arguments = ["get", "nodes,pods,pdb,events", "--all-namespaces", "-o", "wide"]
    (context.folder / name).write_text(run_kubectl(context.deployed.cluster, *arguments))
