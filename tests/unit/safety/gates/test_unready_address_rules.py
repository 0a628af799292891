"""When a Service that hides unready pods keeps a member from rejoining, by the review, the gate and `check`."""

import math
import shlex
from unittest.mock import AsyncMock

from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.clocks import FakeClock
from tests.unit.maintenance.cases import NOW, ONE, THREE, make_case
from tests.unit.operations.checks.builders import PROBE_PATH, PROBE_SCRIPT, make_healthy_inventory, run_check
from zktui.core.interfaces import NoResponse, Rejection, Success
from zktui.core.kube.objects import Container, PodSpec
from zktui.operations.checks.inventory.model import Lookup
from zktui.operations.checks.model import CheckResult
from zktui.operations.checks.rules.process_failure import check_process_failure
from zktui.safety.gates.restart_checks import check_restart_facts, find_restart_gate
from zktui.safety.gates.unchecked import UNINSPECTED_CODE
from zktui.safety.gates.unready_address import UNREADY_ADDRESS_CODE
from zktui.safety.model.finding import FindingLevel
from zktui.safety.model.ways import Restart
from zktui.safety.snapshot.restart_facts import refresh_addresses

SERVING = Container("zookeeper", "zookeeper:3.9", readiness_command=(PROBE_PATH, "2181", "serving"))
ALIVE = replace(SERVING, readiness_command=(PROBE_PATH, "2181"))
INLINE = replace(SERVING, readiness_command=("zkServer.sh", "status"))
NO_COMMAND = replace(SERVING, readiness_command=())
PRAVEGA = replace(SERVING, readiness_command=("zookeeperReady.sh",))
LIKE_PRAVEGAS_SCRIPT = "reply=$(echo ruok | socat stdio tcp:localhost:2181)\ngrep participant /data/zoo.cfg.dynamic"

SCRIPT = Success(PROBE_SCRIPT, NOW)
FORBIDDEN = Rejection(403, "Forbidden", "forbidden", NOW)
NOT_FOUND = Rejection(404, "NotFound", "not found", NOW)
TIMEOUT = NoResponse("timed out", NOW)
STOP = [UNREADY_ADDRESS_CODE]
NOTE = [UNINSPECTED_CODE]


def make_service(name="zk-hs", *, publishes=False, selector=True, **metadata):
    spec = {"publishNotReadyAddresses": publishes, "selector": {"app": "zk"} if selector else None}
    return {"metadata": {"name": name, **metadata}, "spec": spec}


HIDING = make_service()
PUBLISHING = make_service(publishes=True)


def with_probe(case, server):
    spec = PodSpec((server,))
    return case.members(spec=spec, subdomain="zk-hs").statefulset(template=spec, service="zk-hs")


def with_hosts(case, host, *extra_hosts):
    first, *others = case.config.servers
    servers = (replace(first, host=host, extra_hosts=extra_hosts), *others)
    return case.change(config=replace(case.config, servers=servers, server_ids={"uid-zk-0": 1}))


def with_new_template(case, spec):
    return case.statefulset(template=spec, update_revision="two")


HIDDEN = with_probe(THREE, SERVING)
MOUNTED = PodSpec((SERVING,), mounts=(("v", "/opt/scripts"),), config_map_volumes=(("v", "scripts"),))
NEW_IMAGE = replace(SERVING, image="zookeeper:4")


def make_clients(services=(HIDING,), script=SCRIPT):
    """`services` are those that exist, or the reply to every read of one."""

    async def get_service(_namespace, name):
        if isinstance(services, Rejection | NoResponse):
            return services
        return next((Success(item, NOW) for item in services if item["metadata"]["name"] == name), NOT_FOUND)

    cluster = AsyncMock(get_service=get_service)
    cluster.check_access.return_value = Success(True, NOW)
    members = AsyncMock()
    members.search_script.return_value = script
    return cluster, members


async def read_facts(case, clients, now=NOW, **options):
    return await refresh_addresses(*clients, FakeClock(now), case.snapshot, (case.ensemble,), 0.0, **options)


async def review(case, clients, member="zk-0", restart=Restart.EVICTION):
    facts = await read_facts(case, clients)
    findings = check_restart_facts(case.snapshot, case.ensemble, facts, [case.get_pod(member)], restart)
    return facts.add_to(case.snapshot), findings


LAYOUTS = {
    "lowest id cannot rejoin": row(codes=STOP),
    "middle id cannot rejoin": row(member="zk-1", codes=STOP),
    "highest id connects to the others": row(member="zk-2"),
    "observer's id does not count": row(with_probe(make_case(3, 1), SERVING), member="zk-2"),
    "single server has no peers": row(with_probe(ONE, SERVING)),
    "Service publishes unready pods": row(services=[PUBLISHING]),
    "dropped annotation publishes nothing": row(
        services=[make_service(annotations={"service.alpha.kubernetes.io/tolerate-unready-endpoints": "true"})],
        codes=STOP,
    ),
    "short name needs the Service too": row(with_hosts(HIDDEN, "zk-0.zk-hs"), codes=STOP),
    "IP address needs no Service": row(with_hosts(HIDDEN, "10.0.0.1")),
    "external name needs no Service": row(with_hosts(HIDDEN, "zk-0.example.com")),
    "second address is enough": row(with_hosts(HIDDEN, "zk-0.zk-hs", "10.0.0.1")),
    "member's own Service publishes it": row(
        with_hosts(HIDDEN, "zoo1"), services=[HIDING, make_service("zoo1", publishes=True)]
    ),
    "member's own Service has fixed endpoints": row(
        with_hosts(HIDDEN, "zoo1"), services=[HIDING, make_service("zoo1", selector=False)]
    ),
    "member's own Service hides it": row(
        with_hosts(HIDDEN, "zoo1"), services=[PUBLISHING, make_service("zoo1")], codes=STOP
    ),
}


@for_each(LAYOUTS, case=HIDDEN, member="zk-0", services=[HIDING], codes=[])
async def test_review_gate_and_check_agree(case, member, services, codes):
    snapshot, findings = await review(case, make_clients(services), member)
    assert [finding.code for finding in findings] == codes
    assert all(finding.level is FindingLevel.STOP and finding.needs_acknowledgment for finding in findings)

    pod = case.get_pod(member)
    assert (find_restart_gate(snapshot, case.ensemble, pod, Restart.EVICTION, ()) is not None) is bool(codes)
    assert find_restart_gate(snapshot, case.ensemble, pod, Restart.EVICTION, STOP) is None

    inventory = replace(make_healthy_inventory(), pods=case.pods, config=Lookup(case.config), services=Lookup(services))
    check = run_check(check_process_failure, inventory, "process-failure.readiness")
    (result,) = (evidence.result for evidence in check.evidence if evidence.member == member)
    assert result is (CheckResult.FAIL if codes else CheckResult.PASS)


@for_each(
    {
        "probe accepts any reply": row(with_probe(THREE, ALIVE)),
        "probe has no command": row(with_probe(THREE, NO_COMMAND)),
        "probe requests ruok by HTTP": row(with_probe(THREE, replace(NO_COMMAND, readiness_path="/commands/ruok"))),
        "Pravega's probe needs no quorum": row(with_probe(THREE, PRAVEGA), script=Success(LIKE_PRAVEGAS_SCRIPT, NOW)),
        "member is already down": row(HIDDEN.down("zk-0")),
        "new template repairs the probe": row(with_new_template(HIDDEN, PodSpec((ALIVE,)))),
        "new template breaks the probe": row(
            with_new_template(with_probe(THREE, ALIVE), PodSpec((SERVING,))), codes=STOP
        ),
        "partition keeps the old probe": row(
            with_new_template(HIDDEN, PodSpec((ALIVE,))).statefulset(partition=1), codes=STOP
        ),
        "restarted container keeps its probe": row(
            with_new_template(HIDDEN, PodSpec((ALIVE,))), restart=Restart.CONTAINER, codes=STOP
        ),
        "new image may have another script": row(with_new_template(HIDDEN, PodSpec((NEW_IMAGE,))), codes=NOTE),
        "script in a ConfigMap outlasts the image": row(
            with_new_template(HIDDEN.members(spec=MOUNTED), replace(MOUNTED, containers=(NEW_IMAGE,))), codes=STOP
        ),
        "image that a webhook renamed is the same": row(HIDDEN.members(spec=PodSpec((NEW_IMAGE,))), codes=STOP),
        "command needs no exec": row(with_probe(THREE, INLINE), script=FORBIDDEN, codes=STOP),
        "forbidden script is reported": row(script=FORBIDDEN, codes=NOTE),
        "unanswered script is reported": row(script=TIMEOUT, codes=NOTE),
        "unrecognized script is reported": row(script=Success("", NOW), codes=NOTE),
        "unrecognized request is reported": row(
            with_probe(THREE, replace(NO_COMMAND, readiness_path="/ready")), codes=NOTE
        ),
        "forbidden Service is reported": row(services=FORBIDDEN, codes=NOTE),
        "unanswered Service is reported": row(services=TIMEOUT, codes=NOTE),
        "script does not matter if the Service publishes": row(services=[PUBLISHING], script=FORBIDDEN),
        "Service does not matter if the probe needs no quorum": row(with_probe(THREE, ALIVE), services=FORBIDDEN),
        "nothing matters for the highest id": row(member="zk-2", services=FORBIDDEN, script=FORBIDDEN),
    },
    case=HIDDEN,
    member="zk-0",
    services=[HIDING],
    script=SCRIPT,
    restart=Restart.EVICTION,
    codes=[],
)
async def test_probe_and_unread_facts(case, member, services, script, restart, codes):
    snapshot, findings = await review(case, make_clients(services, script), member, restart)
    assert [finding.code for finding in findings] == codes

    gate = find_restart_gate(snapshot, case.ensemble, case.get_pod(member), restart, ())
    assert (gate is not None) is (codes == STOP)


def owned_by(api_version, kind):
    return make_service(ownerReferences=[{"apiVersion": api_version, "kind": kind, "name": "zk", "controller": True}])


@for_each(
    {
        "patch is suggested": row(is_suggested=True),
        "Pravega's operator forbids it": row(service=owned_by("zookeeper.pravega.io/v1beta1", "ZookeeperCluster")),
        "Pravega's label is enough": row(HIDDEN.members(labels={"app": "zk", "kind": "ZookeeperMember"})),
        "another operator may revert it": row(service=owned_by("example.org/v1", "Ensemble")),
    },
    case=HIDDEN,
    service=HIDING,
    is_suggested=False,
)
async def test_suggested_command(case, service, is_suggested):
    _, (stop,) = await review(case, make_clients([service]))
    patch = [
        "kubectl",
        "-n",
        "default",
        "patch",
        "service",
        "zk-hs",
        "-p",
        '{"spec":{"publishNotReadyAddresses":true}}',
    ]
    assert shlex.split(stop.command) == (patch if is_suggested else [])
    assert stop.remedy.endswith(stop.command)


@for_each(
    {
        "no exec if the Service publishes": row(services=[PUBLISHING], execs=0),
        "script is read once for each member that needs an address": row(execs=2),
        "denial is not repeated": row(script=FORBIDDEN, execs=2),
        "failure is repeated": row(script=TIMEOUT, execs=4),
        "failure is not repeated right before an eviction": row(script=TIMEOUT, retry_age=math.inf, execs=2),
    },
    services=[HIDING],
    script=SCRIPT,
    retry_age=30.0,
)
async def test_execs_of_two_reads(services, script, retry_age, execs):
    cluster, members = make_clients(services, script)
    facts = await read_facts(HIDDEN, (cluster, members))
    later = HIDDEN.also_read(services=facts.services, probe_scripts=facts.probe_scripts)
    await read_facts(later, (cluster, members), now=NOW + 30, script_retry_age=retry_age)
    assert members.search_script.call_count == execs
