"""When a Service is blamed for cutting off clients."""

from msgspec.structs import replace

from tests.tables import for_each, row
from tests.ui.fakes import add_ensemble
from tests.unit.core.diagnosis.access_world import AccessWorld, list_codes, service
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.kube.objects import Container

GONE = {"app": "gone"}
EMPTY = "service-selects-nothing"
WRONG = "service-wrong-port"


@for_each(
    {
        "selects no pod": row([service(selector=GONE)], code=EMPTY),
        "named otherwise, with the members' labels": row(
            [service("coordination", GONE, labels={"app": "zk"})], code=EMPTY, blamed="coordination"
        ),
        "beside a leftover": row([service("archive", GONE), service(selector=GONE)], code=EMPTY),
        "targets a closed port": row([service(target=2182)], code=WRONG),
        "targets a name that the pods lack": row([service(target="tcp-client")], code=WRONG),
        "targets the quorum port": row([service(target=2888)], code=WRONG),
        "targets the metrics": row([service(target="metrics")], code=WRONG),
        "has another number, but is named for clients": row([service(port=12000)], code=WRONG),
        "beside a Service without a selector": row([service("manual", {}), service(target=2182)], code=WRONG),
    },
    blamed="zk-cs",
)
async def test_blames_the_only_way_in(case, code, blamed):
    (problem,) = await AccessWorld(case).run_command()
    assert (problem.code, problem.summary.split()[1], problem.evidence) == (code, blamed, ())


@for_each(
    {
        "healthy": row([service()]),
        "named target": row([service(port=80, target="client", port_name="")]),
        "no Service for clients": row([]),
        "a leftover beside the right one": row([service(), service("zk-old", GONE)]),
        "a headless Service leads there": row([service(selector=GONE), service("zk-all", clusterIP="None")]),
        "another release's leftover": row([service("old-zookeeper", GONE, labels={"app": "old"})]),
        "no selector": row([service(selector={})]),
        "an ExternalName": row([service(selector=GONE, type="ExternalName")]),
        "not for a client port": row([service("zk-ui", GONE, port=9000, port_name="http")]),
        "metrics under the name zookeeper": row([service("zk-metrics", port=7000, port_name="zookeeper")]),
        "Services are forbidden": row(None),
    }
)
async def test_is_silent_and_only_lists_the_services(case):
    cluster = AccessWorld(case)
    assert (await cluster.run_command(), cluster.requests) == ([], ["services"])


async def test_does_not_blame_a_service_that_selects_other_pods():
    cluster = AccessWorld([service("zk-proxy", {"app": "proxy"})])
    cluster.other_selectors = {"app=proxy"}
    assert await cluster.run_command() == []


@for_each(
    {
        "selects its template": row(service("zk-clients", {"app": "zk-b"})),
        "is broken, and has its name": row(service("zk-b-cs", GONE)),
    }
)
async def test_does_not_blame_the_service_of_a_neighbour(case):
    cluster = AccessWorld([case])
    add_ensemble(cluster.world, "zk-b")
    for ordinal in range(3):
        cluster.world.remove(SourceKind.PODS, f"uid-zk-b-{ordinal}")
    assert await cluster.run_command() == []


async def test_an_undeclared_port_that_is_open_is_tested_once():
    cluster = AccessWorld([service(target=2182)])
    cluster.open_ports.add(2182)
    assert await cluster.watch() == await cluster.watch(30) == []
    assert cluster.requests == ["services", "connect", "services"]


async def test_a_server_that_refuses_every_port_forward_proves_nothing():
    cluster = AccessWorld([service(target=2182)])
    cluster.open_ports.clear()
    assert await cluster.run_command() == []


async def test_a_sidecar_may_be_a_proxy():
    cluster = AccessWorld([service(target=3000)], sidecars=(Container("stunnel", ports=(("proxy", 3000),)),))
    assert await cluster.run_command() == []


async def test_is_silent_while_the_selected_member_is_replaced():
    cluster = AccessWorld([service("zk-0", {"statefulset.kubernetes.io/pod-name": "zk-0"})])
    cluster.world.remove(SourceKind.PODS, "uid-zk-0")
    assert EMPTY not in list_codes(await cluster.run_command())


async def test_an_open_ui_notices_the_fault_and_its_repair():
    cluster = AccessWorld([service()])
    assert await cluster.watch() == []
    cluster.services = [service(selector=GONE)]
    assert list_codes(await cluster.watch(20)) == [EMPTY]
    for pod in cluster.world.list_objects(SourceKind.PODS):
        cluster.world.upsert(SourceKind.PODS, replace(pod, labels={**pod.labels, "tier": "zk"}))
    cluster.services = [service(selector={"tier": "zk"})]
    assert await cluster.watch(20) == []


async def test_an_open_ui_rarely_repeats_a_forbidden_list():
    cluster = AccessWorld(None)
    assert await cluster.watch() == await cluster.watch(300) == []
    assert cluster.requests == ["services"]
