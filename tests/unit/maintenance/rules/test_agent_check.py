"""The rules of the `agents` check, as tables."""

from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.maintenance.cases import ABSENT, FAILED, NOW, THREE, bind_to, make_other_pod, seen
from zktui.core.kube.objects import ContainerExit, NodeInfo, PodSpec, Taint, Toleration
from zktui.maintenance.model.node_checks import Agent, Baseline, CheckStatus
from zktui.maintenance.rules import agent_check, node_checks

PASSED, UNMET = CheckStatus.PASSED, CheckStatus.UNMET
FIRST_READ = 1.0
STARTED = 5000.0
"""When the agents' containers started before the drain, on the node's clock."""


def make_agent(name, kind, **fields):
    return make_other_pod(name, kind, **{"container_id": "old", "start_times": (("main", STARTED),), **fields})


CNI, PROXY = make_agent("cni-1", "DaemonSet"), make_agent("proxy-1", "Node", mirror=True)
AGENTS = (Agent("default", "cni", False, "old", "a", STARTED), Agent("default", "proxy-1", True, "old", "a", STARTED))
WITH_AGENTS = THREE.add(CNI, PROXY)
REBOOTED = WITH_AGENTS.node(info=NodeInfo("b")).pod("proxy-1", container_id="new")
ENDED_BY_REBOOT = ContainerExit("main", 255, STARTED, STARTED + 100)
CRASH = ContainerExit("main", 1, STARTED + 101, STARTED + 104)


def check(case, seconds=600.0):
    ready_for = {pod.uid: seconds for pod in case.snapshot.pods_by_node["node-1"].value or ()}
    return agent_check.check_agents(case.snapshot, case.nodes[0], Baseline(AGENTS, ("DiskPressure",)), ready_for)


def test_only_ready_daemonset_and_static_pods_are_agents():
    broken = make_other_pod("a-1", "DaemonSet", ready=False)
    pods = (PROXY, CNI, make_other_pod("web-1"), make_other_pod("bare", owner=None), broken)
    assert agent_check.list_healthy_agents(THREE.nodes[0], pods, STARTED) == AGENTS
    assert agent_check.list_other_daemonsets(pods, AGENTS[:1]) == (Agent("default", "a"),)


@for_each(
    {
        "a short run ended less than a minute ago": row(ran_for=599, up_for=59, is_healthy=False),
        "a minute without an exit ends a crash loop": row(ran_for=3, up_for=60, is_healthy=True),
        "one exit after ten minutes is no crash loop": row(ran_for=600, up_for=1, is_healthy=True),
    }
)
def test_ready_agent_is_healthy_unless_it_is_between_two_crashes(ran_for, up_for, is_healthy):
    pod = replace(CNI, exits=(ContainerExit("main", 1, STARTED - ran_for, STARTED),))
    assert agent_check.is_healthy(pod, STARTED + up_for) is is_healthy


@for_each(
    {
        "agents are as before the drain": (WITH_AGENTS, PASSED),
        "DaemonSet pod is unready": (WITH_AGENTS.pod("cni-1", ready=False), UNMET),
        "pod is recreated": (WITH_AGENTS.terminating("cni-1").add(make_other_pod("cni-2", "DaemonSet")), PASSED),
        "pod's Ready status is from before the reboot": (REBOOTED, UNMET),
        "container has restarted after the reboot": (REBOOTED.pod("cni-1", container_id="new"), PASSED),
        "a stale pod does not hide an older one that works": (
            REBOOTED.pod("cni-1", created_at=2.0).add(make_other_pod("cni-2", "DaemonSet", created_at=1.0)),
            PASSED,
        ),
        "an unready pod does not hide an older one that works": (
            WITH_AGENTS.add(make_other_pod("cni-2", "DaemonSet", ready=False, created_at=2.0)).pod(
                "cni-1", created_at=1.0
            ),
            PASSED,
        ),
        "without a container ID, Ready is enough": (REBOOTED.pod("cni-1", container_id=""), PASSED),
        "static pod missing": (WITH_AGENTS.remove("proxy-1"), UNMET),
        "pods unreadable": (WITH_AGENTS.read("pods_by_node", FAILED), UNMET),
        "node has a new pressure condition": (WITH_AGENTS.node(pressures=("MemoryPressure",)), UNMET),
        "node has NetworkUnavailable": (WITH_AGENTS.node(pressures=("NetworkUnavailable",)), UNMET),
        "pressure from before the drain is ignored": (WITH_AGENTS.node(pressures=("DiskPressure",)), PASSED),
        "condition that is not known to be bad is ignored": (WITH_AGENTS.node(pressures=("EtcdIsVoter",)), PASSED),
    }
)
def test_agents_and_node_must_be_as_healthy_as_before_the_drain(case, expected):
    assert check(case).status is expected


@for_each(
    {
        "10 s are enough after a reboot": row(last_exit=ENDED_BY_REBOOT, ready_for=10, expected=PASSED),
        "9.9 s are not enough after a reboot": row(last_exit=ENDED_BY_REBOOT, ready_for=9.9, expected=UNMET),
        "60 s are enough after a crash": row(last_exit=CRASH, ready_for=60, expected=PASSED),
        "59.9 s are not enough after a crash": row(last_exit=CRASH, ready_for=59.9, expected=UNMET),
    }
)
def test_agent_must_stay_ready(last_exit, ready_for, expected):
    assert check(REBOOTED.pod("cni-1", container_id="new", exits=(last_exit,)), ready_for).status is expected


def test_exit_from_before_the_drain_does_not_count_without_a_reboot():
    pod = replace(CNI, exits=(ContainerExit("main", 1, 100.0, 4000.0), ContainerExit("sidecar", 1, 200.0, 4000.0)))
    agents = agent_check.list_healthy_agents(THREE.nodes[0], (pod,), STARTED)
    assert agent_check.list_agent_problems(THREE.add(pod).snapshot, THREE.nodes[0], agents, {pod.uid: 10}) == []


def wanted_by(case, **template):
    return case.also_read(daemonsets={("default", "cni"): seen(PodSpec(**template))})


NO_POD = WITH_AGENTS.remove("cni-1")
RESERVED = (Taint("dedicated", "NoSchedule"),)


@for_each(
    {
        "DaemonSet fits the node but has no pod there": (wanted_by(NO_POD), UNMET),
        "unread DaemonSet is awaited": (NO_POD, UNMET),
        "unreadable DaemonSet is awaited": (wanted_by(NO_POD).read("daemonsets", FAILED), UNMET),
        "deleted DaemonSet is not awaited": (wanted_by(NO_POD).read("daemonsets", ABSENT), PASSED),
        "nodeSelector excludes the node": (wanted_by(NO_POD, node_selector={"gpu": "yes"}), PASSED),
        "node affinity excludes the node": (wanted_by(NO_POD, node_affinity=bind_to("node-2")), PASSED),
        "node's taint excludes the DaemonSet": (wanted_by(NO_POD.node(taints=RESERVED)), PASSED),
        "DaemonSet tolerates the node's taint": (
            wanted_by(NO_POD.node(taints=RESERVED), tolerations=(Toleration("dedicated", "Exists"),)),
            UNMET,
        ),
        "a lifecycle taint excludes nothing": (
            wanted_by(NO_POD.node(taints=(Taint("node.kubernetes.io/not-ready", "NoSchedule"),))),
            UNMET,
        ),
        "a pod that the shutdown ended is not restarted on a tainted node": (
            wanted_by(WITH_AGENTS.pod("cni-1", ready=False, phase="Failed").node(taints=RESERVED)),
            PASSED,
        ),
        "a terminating pod is not replaced on a tainted node": (
            wanted_by(WITH_AGENTS.terminating("cni-1").node(taints=RESERVED)),
            PASSED,
        ),
        "a pod that stays on a tainted node must be Ready": (
            wanted_by(WITH_AGENTS.pod("cni-1", ready=False).node(taints=RESERVED)),
            UNMET,
        ),
    }
)
def test_daemonset_is_awaited_only_where_it_wants_a_pod(case, expected):
    assert check(case).status is expected


@for_each(
    {
        "node had no agents before the drain": (Baseline(), PASSED),
        "node's state before the drain was not recorded": (Baseline(is_missing=True), CheckStatus.NOT_CHECKED),
    }
)
def test_pods_are_not_needed_without_agents(case, expected):
    snapshot = THREE.read("pods_by_node", FAILED).snapshot
    assert agent_check.check_agents(snapshot, THREE.nodes[0], case, {}).status is expected


def test_newest_live_pod_of_an_agent_is_named():
    pods = (
        make_other_pod("cni-2", "DaemonSet", ready=False, created_at=2.0),
        make_other_pod("cni-3", "DaemonSet", ready=False, created_at=3.0),
        make_other_pod("cni-4", "DaemonSet", deleting_since=5.0, created_at=4.0),
    )
    assert "default/cni-3" in check(WITH_AGENTS.pod("cni-1", ready=False).add(*pods)).detail


RESTARTED = replace(CNI, container_id="new", start_times=(("main", STARTED + 50),))
SIDECAR_RESTARTED = replace(CNI, start_times=(("main", STARTED), ("sidecar", STARTED + 50)))


@for_each(
    {
        "same container in the same boot": row(pods=[CNI], changes={}),
        "status from before the reboot": row(boot_id="b", pods=[CNI], changes={}),
        "container restarted before the reboot": row(
            pods=[RESTARTED], changes={"container_id": "new", "started_at": STARTED + 50}
        ),
        "pod is gone before the reboot": row(pods=[], changes={}),
        "sidecar restarted": row(pods=[SIDECAR_RESTARTED], changes={"started_at": STARTED + 50}),
        "container restarted by the reboot": row(
            boot_id="b",
            pods=[RESTARTED],
            changes={"container_id": "new", "boot_id": "b", "started_at": STARTED + 50, "exits_after": STARTED},
        ),
        "new container is not Ready yet": row(boot_id="b", pods=[replace(RESTARTED, ready=False)], changes={}),
        "of two pods, the later start counts": row(pods=[CNI, RESTARTED], changes={"started_at": STARTED + 50}),
        "old pod is still Ready beside the new one": row(boot_id="b", pods=[RESTARTED, CNI], changes={}),
    },
    boot_id="a",
)
def test_record_of_an_agent_follows_its_containers(boot_id, pods, changes):
    assert agent_check.follow_container(AGENTS[0], boot_id, pods) == replace(AGENTS[0], **changes)


@for_each(
    {
        "nothing has changed": (WITH_AGENTS, FIRST_READ),
        "the node has rebooted": (REBOOTED, NOW),
        "a container has restarted": (WITH_AGENTS.pod("cni-1", start_times=SIDECAR_RESTARTED.start_times), NOW),
        "the pod was unready between two reads": (WITH_AGENTS.pod("cni-1", ready_since=7.0), NOW),
    }
)
def test_ready_period_starts_over_with_any_change(case, expected):
    period = agent_check.extend_ready_period(None, THREE.nodes[0], CNI, FIRST_READ)
    assert agent_check.extend_ready_period(period, case.nodes[0], case.get_pod("cni-1"), NOW).since == expected


@for_each(
    {
        "pod's Ready status is from before the reboot": (REBOOTED, False),
        "pod is unready": (WITH_AGENTS.pod("cni-1", ready=False), True),
    }
)
def test_agent_is_called_unready_only_if_it_is(case, expected):
    assert (check(case).detail == str(node_checks.describe_unready(case.get_pod("cni-1")))) is expected


def test_latest_crash_is_named():
    exits = (CRASH, ContainerExit("sidecar", 137, STARTED + 105, STARTED + 108))
    assert "sidecar exited with 137" in check(REBOOTED.pod("cni-1", container_id="new", exits=exits), 5).detail


def test_crash_of_an_unready_agent_is_named_however_long_it_was_ready():
    assert "main exited with 1" in check(WITH_AGENTS.pod("cni-1", ready=False, exits=(CRASH,))).detail
