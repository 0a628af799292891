"""A machine state to store in a Lease, and random damage to its stored form."""

import random
from typing import Any

from zktui.core.kube.labels import Selector
from zktui.core.kube.objects import PodKey, StatefulSet
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.model.options import Hold, HoldKind, Options
from zktui.maintenance.model.plan import Plan
from zktui.maintenance.model.run import NodeRun, NodeStep, PodRun, PodStep, Run
from zktui.maintenance.state.intent import Intent, IntentVerb
from zktui.maintenance.state.run_state import DrainState, MachineState, StartState, UserRequests
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.gate import GateName

ENSEMBLE = Ensemble(StatefulSet("default", "zk", "sts", selector=Selector.from_labels({"app": "zk"})), "zk")
NON_DEFAULT_OPTIONS = Options(
    grace_period=0,
    timeout=1.5,
    delete_emptydir_data=True,
    ignore_daemonsets=True,
    force=True,
    pod_selector="app!=web,tier in (a,b)",
    skip_wait_for_delete_timeout=7,
    accept_outage=True,
    spare=0,
    dwell=0.0,
    hold=Hold(HoldKind.SECONDS, 2.5),
    acknowledged=frozenset({"no-budget", "emptydir"}),
)


def make_state(options: Options = NON_DEFAULT_OPTIONS) -> MachineState:
    zk0_key = PodKey("default", "zk-0", "u0")
    pods = (
        PodRun(PodKey("web", "web-1", "w1"), False, PodStep.DELETED),
        PodRun(PodKey("kube", "daemon-1", "d1"), False, PodStep.IGNORED),
        PodRun(
            zk0_key,
            True,
            PodStep.SCHEDULED,
            ENSEMBLE.key,
            successor=PodKey(*zk0_key[:2], "u9"),
            successor_node="node-4",
        ),
        PodRun(PodKey("default", "zk-1", "u1"), True, PodStep.GATE, ENSEMBLE.key),
    )
    nodes = (
        NodeRun("node-1", "n1", NodeStep.DRAIN, pods, cordoned_by_us=True, note="naïve ☃ \u202e"),
        NodeRun("node-2", "n2"),
    )
    run = Run("run-1", Plan((ENSEMBLE.key,), (), options, (), 0, 0), RunStatus.RUNNING, nodes, note="neuer Kernel")
    return MachineState(
        run,
        (ENSEMBLE,),
        "ann@laptop/1 (run-1)",
        intent=Intent(IntentVerb.EVICT, "u1"),
        start=StartState(timestamp=1_800_000_000.0, part=3),
        drain=DrainState(
            evicted=frozenset({"u0", "u1", "of-a-node-long-over"}), overrides=frozenset({("u1", GateName.BUDGET)})
        ),
        requests=UserRequests(skipping="node-1", extra_uncordons=("node-1", "foreign")),
    )


def corrupt_value(document: Any, rng: random.Random, junk: list[Any]) -> None:
    """Replace one random value, at any depth, with junk."""
    parent = document
    while True:
        keys: list[Any] = [*parent] if hasattr(parent, "keys") else [*range(len(parent))]
        key = rng.choice(keys)
        child: Any = parent[key]
        if type(child) in (dict, list) and child and rng.random() < 0.8:
            parent = child
            continue
        parent[key] = rng.choice(junk)
        return
