"""Benchmarks for the UI on an ensemble under steady load."""

import random
import time
from collections import defaultdict
from contextlib import ExitStack, closing

import pytest
from kazoo.client import KazooClient

from tests.bench import tools
from tests.bench.costs import measure_idle
from tests.bench.screen import make_failure_check, wait_for_stable_quorum
from tests.bench.terminal import TerminalProgram
from tests.deadline import DEADLINE
from tests.release import build_import_env
from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import wait_for
from tests.scenarios.latency_proxy import LatencyProxy
from tests.steady_client import SteadyClient
from zktui.demo import fault_client

SECTION = "UI under steady load"
PODS = "/api/v1/namespaces/default/pods"
ROUNDS = 2
KILLS = 10
READ_RATE = 100
WRITE_RATE = 10
"""The requests per second through each member."""
CYCLE_SECONDS = 6.0
"""One cycle of the UI's reads of the counters. A kill falls anywhere in it."""


def list_uids(api):
    return [pod["metadata"]["uid"] for pod in api.get(PODS)["items"]]


def get_pod_ip(api, pod):
    return api.get(f"{PODS}/{pod}")["status"]["podIP"]


def delete_leftover_znodes(host):
    """A client cannot delete its znode once its pod is replaced, and later benchmarks browse the same tree."""
    with closing(KazooClient(host)) as client:
        client.start(DEADLINE)
        try:
            for name in client.get_children("/"):
                if name.startswith(("read-", "write-")):
                    client.delete(f"/{name}")
        finally:
            client.stop()


@pytest.fixture
def api(small_cluster):
    with closing(RawApiClient(small_cluster.kubeconfig)) as client:
        yield client


@pytest.fixture(autouse=True)
def steady_load(api):
    with ExitStack() as clients:
        for pod in ("zk-0", "zk-1", "zk-2"):
            host = get_pod_ip(api, pod)
            clients.enter_context(SteadyClient(host, f"/read-{pod}", READ_RATE))
            clients.enter_context(SteadyClient(host, f"/write-{pod}", WRITE_RATE, writes=True))
        yield
    delete_leftover_znodes(get_pod_ip(api, "zk-0"))


def test_cpu_under_load(small_cluster, other_tools, sources, baseline, page):
    env = tools.build_env(small_cluster)
    cpu = defaultdict(list)
    for version in [*sources] * page.get_rounds(ROUNDS):
        program = tools.start_zktui(env={**env, **build_import_env(sources[version])})
        cpu[version] += measure_idle(program, tools.shows_roles, "q").cpu
    k9s = other_tools.k9s
    if not isinstance(k9s, str):
        k9s = measure_idle(TerminalProgram([str(k9s)], env), tools.shows_pods, tools.CTRL_C).cpu
    page.add(SECTION, "CPU of the main screen", "%", cpu["checkout"], {"k9s": k9s, baseline: cpu[baseline]})

    cpu = defaultdict(list)
    for version in [*sources] * page.get_rounds(ROUNDS):
        program = TerminalProgram(tools.ZKTUI_COMMAND, {**env, **build_import_env(sources[version])}, columns=160)
        program.wait("the members", tools.shows_roles)
        program.press("H")
        cpu[version] += measure_idle(program, lambda screen: "Fsync time" in screen, "q").cpu
    page.add(SECTION, "CPU of the dashboard", "%", cpu["checkout"], {"k9s": k9s, baseline: cpu[baseline]})


def test_killed_member_over_slow_link(small_cluster, api, sources, baseline, page, tmp_path):
    """Both versions watch the same kills, each over a link of its own."""
    seconds = defaultdict(list)
    rng = random.Random(1)
    with ExitStack() as stack:
        programs = {}
        for version, source in sources.items():
            proxy = LatencyProxy(
                small_cluster.kubeconfig,
                tmp_path / version,
                2 * tools.DELAY_SECONDS,
                bits_per_second=tools.BITS_PER_SECOND,
            )
            env = tools.build_env(small_cluster, stack.enter_context(proxy).kubeconfig)
            programs[version] = TerminalProgram(tools.ZKTUI_COMMAND, {**env, **build_import_env(source)}, columns=180)
            stack.callback(programs[version].close, "q")

        for _ in range(page.get_rounds(KILLS)):
            wait_for_stable_quorum(*programs.values())
            follower = small_cluster.find_member("follower")["pod"]
            time.sleep(CYCLE_SECONDS * (1 + rng.random()))
            shows_failure = make_failure_check(programs["checkout"].read_screen(), follower)
            start = time.monotonic()
            fault_client.call_fault_api(small_cluster.kubeconfig, {"break": "kill-member", "target": follower})
            for version, program in programs.items():
                seconds[version].append(program.wait("the killed follower", shows_failure, since=start) - start)

            # A new pod, because the kubelet doubles its back-off for each restart of one container.
            uid = api.get(f"{PODS}/{follower}")["metadata"]["uid"]
            api.delete(f"{PODS}/{follower}")
            wait_for("the pod to go", lambda uid=uid: uid not in list_uids(api))
            small_cluster.wait_for_quorum()
    page.add(SECTION, "Killed member shown over the slow link", "s", seconds["checkout"], {baseline: seconds[baseline]})
