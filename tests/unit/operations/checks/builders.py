"""Builders for the inventory of a healthy ensemble deployed from the manifest. Each test breaks one part."""

import re
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import Any

from msgspec.structs import replace

from tests.unit.core.builders import make_config, make_pod, make_statefulset
from zktui.core.interfaces import ExecResult
from zktui.core.kube.labels import Selector
from zktui.core.kube.objects import AffinityTerm, Container, Node, Pod, PodSpec, Taint
from zktui.core.zookeeper.types import Disk, Ensemble, MemberStorage
from zktui.operations.checks.inventory.member_paths import MemberPaths
from zktui.operations.checks.inventory.model import ContainerInspection, Inventory, Lookup
from zktui.operations.checks.model import Check, CheckResult

POD_NAMES = ("zk-0", "zk-1", "zk-2")
DOMAIN = "zk-hs.default.svc.cluster.local"
COMMAND = (
    "sh",
    "-c",
    "exec /opt/scripts/start-zookeeper --servers=3 --data_dir=/var/lib/zookeeper/data "
    "--data_log_dir=/var/lib/zookeeper/data/log --conf_dir=/opt/zookeeper/conf --client_port=2181 "
    "--tick_time=2000 --init_limit=10 --sync_limit=5 --heap=512M --snap_retain_count=3 --purge_interval=12",
)
SERVER_LINES = "".join(f"server.{n + 1}={name}.{DOMAIN}:2888:3888\n" for n, name in enumerate(POD_NAMES))
ZOO_CFG = (
    "clientPort=2181\ndataDir=/var/lib/zookeeper/data\ndataLogDir=/var/lib/zookeeper/data/log\ntickTime=2000\n"
    "initLimit=10\nsyncLimit=5\nmaxClientCnxns=60\nminSessionTimeout=4000\nmaxSessionTimeout=40000\n"
    f"autopurge.snapRetainCount=3\nautopurge.purgeInterval=12\n{SERVER_LINES}"
)
PS_OUTPUT = (
    "UID          PID    PPID  C STIME TTY          TIME CMD\n"
    "zookeep+       1       0  1 20:00 ?        00:00:09 java -Xmx512m -Dsun.net.inetaddr.ttl=1 "
    "-Djava.security.properties=/opt/scripts/dns.security -cp /opt/zookeeper/conf:/zookeeper/lib/* "
    "org.apache.zookeeper.server.quorum.QuorumPeerMain /opt/zookeeper/conf/zoo.cfg\n"
    "zookeep+      99       0  0 20:10 ?        00:00:00 ps -efww\n"
)
LOGBACK_XML = """<configuration>
  <appender name="CONSOLE" class="ch.qos.logback.core.ConsoleAppender"/>
  <root level="INFO"><appender-ref ref="CONSOLE"/></root>
</configuration>
"""
DISK = Disk("/var/lib/zookeeper/data", "", 252 << 30, 43521136 << 10, 51980128 << 10, 46)
ONE_FAILS = {"zk-0": CheckResult.PASS, "zk-1": CheckResult.FAIL, "zk-2": CheckResult.PASS}
ONE_WARNS = {**ONE_FAILS, "zk-1": CheckResult.WARN}
ONE_UNKNOWN = {**ONE_FAILS, "zk-1": CheckResult.UNKNOWN}
MEMBER_PATHS = MemberPaths(
    "/opt/zookeeper/conf/zoo.cfg",
    "/var/lib/zookeeper/data",
    "/var/lib/zookeeper/data/log",
    security_file="/opt/scripts/dns.security",
)


def make_conf_reply(ordinal: int) -> str:
    return (
        "clientPort=2181\nsecureClientPort=-1\ndataDir=/var/lib/zookeeper/data/version-2\n"
        f"dataDirSize={ordinal * 1000}\ndataLogDir=/var/lib/zookeeper/data/log/version-2\ndataLogSize={ordinal}\n"
        "tickTime=2000\nmaxClientCnxns=60\nminSessionTimeout=4000\nmaxSessionTimeout=40000\n"
        f"clientPortListenBacklog=-1\nserverId={ordinal + 1}\ninitLimit=10\nsyncLimit=5\nelectionAlg=3\n"
        f"electionPort=3888\nquorumPort=2888\npeerType=0\nmembership: \n{SERVER_LINES}version=0"
    )


def make_exec_result(stdout: str = "", code: int = 0, stderr: str = "") -> Lookup[ExecResult]:
    return Lookup(ExecResult(stdout, stderr, code), "")


EXEC_DENIED = Lookup[ExecResult](None, "not permitted: pods/exec is forbidden")


def make_ensemble(**overrides: Any) -> Ensemble:
    anti_affinity = AffinityTerm("kubernetes.io/hostname", Selector.from_labels({"app": "zk"}))
    template = PodSpec(containers=(Container("zookeeper", "zookeeper:3.9", COMMAND),), anti_affinity=(anti_affinity,))
    fields: dict[str, Any] = {"service": "zk-hs", "template": template, **overrides}
    return Ensemble(make_statefulset(**fields), "zookeeper")


def make_inspection(ordinal: int) -> ContainerInspection:
    name = POD_NAMES[ordinal]
    commands = {
        "hostname": make_exec_result(f"{name}\n"),
        "fqdn": make_exec_result(f"{name}.{DOMAIN}\n"),
        f"probe {PROBE_PATH}": make_exec_result(PROBE_SCRIPT.partition("# Failed lookups")[0]),
        "id": make_exec_result("uid=1000(zookeeper) gid=1000(zookeeper) groups=1000(zookeeper)\n"),
        "processes": make_exec_result(PS_OUTPUT),
        "config": make_exec_result(ZOO_CFG),
        "dynamic": make_exec_result(
            code=1, stderr="cat: /opt/zookeeper/conf/zoo.cfg.dynamic: No such file or directory\n"
        ),
        "security": make_exec_result("networkaddress.cache.negative.ttl=0\n"),
        "myid": make_exec_result(f"{ordinal + 1}\n"),
        "snapshots": make_exec_result("total 4\n-rw-r--r-- 1 zookeeper zookeeper 596 Nov 23 20:00 snapshot.0\n"),
        "transactions": make_exec_result(
            "total 4\n-rw-r--r-- 1 zookeeper zookeeper 67108880 Nov 23 20:01 log.100000001\n"
        ),
        "logback.xml": make_exec_result(LOGBACK_XML),
        "log4j.properties": make_exec_result(
            code=1, stderr="cat: /opt/zookeeper/conf/log4j.properties: No such file or directory\n"
        ),
        **{
            f"resolve {n}.{DOMAIN}": make_exec_result(f"10.0.0.{i + 1}      {n}.{DOMAIN}\n")
            for i, n in enumerate(POD_NAMES)
        },
    }
    return ContainerInspection(commands, MEMBER_PATHS, MemberStorage(0.0, DISK))


def make_service(**spec: Any) -> Mapping[str, Any]:
    fields = {"clusterIP": "None", "publishNotReadyAddresses": True, **spec}
    return {"metadata": {"name": "zk-hs", "namespace": "default"}, "spec": fields}


def make_endpoint_slices(*pods: Pod) -> tuple[Mapping[str, Any], ...]:
    endpoints = [{"addresses": [p.ip], "targetRef": {"kind": "Pod", "name": p.name, "uid": p.uid}} for p in pods]
    labels = {"kubernetes.io/service-name": "zk-hs"}
    return ({"metadata": {"name": "zk-hs-abc", "labels": labels}, "endpoints": endpoints},)


def make_zoned_node(name: str, zone: str = "", ready: bool = True, taints=(), unschedulable=False) -> Node:
    labels = {"kubernetes.io/hostname": name, **({"topology.kubernetes.io/zone": zone} if zone else {})}
    taints = tuple(Taint(**taint) for taint in taints)
    return Node(name, f"uid-{name}", labels=labels, ready=ready, taints=taints, unschedulable=unschedulable)


def make_pvc(member: str, phase: str = "Bound") -> Mapping[str, Any]:
    spec = {"accessModes": ["ReadWriteOnce"], "storageClassName": "standard", "volumeName": f"pv-{member}"}
    status = {"phase": phase, "capacity": {"storage": "10Gi"}}
    return {"metadata": {"name": f"datadir-{member}"}, "spec": spec, "status": status}


def make_pv(member: str, *hosts: str, reclaim_policy: str = "Delete") -> Mapping[str, Any]:
    expression = {"key": "kubernetes.io/hostname", "operator": "In", "values": [*hosts]}
    affinity = (
        {"nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [expression]}]}}} if hosts else {}
    )
    return {"metadata": {"name": f"pv-{member}"}, "spec": {"persistentVolumeReclaimPolicy": reclaim_policy, **affinity}}


PROBE_SCRIPT = (
    (Path(__file__).parents[4] / "manifests" / "zookeeper.yaml").read_text().partition("zookeeper-ready: |\n")[2]
)
PROBE_PATH = "/opt/scripts/zookeeper-ready"


def make_pod_document(**status: Any) -> dict[str, Any]:
    """Return a member's Pod object as the manifest defines it."""

    def make_probe(*extra_args: str, period: int, failures: int) -> dict[str, Any]:
        command = [PROBE_PATH, "2181", *extra_args]
        return {"exec": {"command": command}, "periodSeconds": period, "failureThreshold": failures}

    container = {
        "name": "zookeeper",
        "startupProbe": make_probe(period=1, failures=120),
        "readinessProbe": make_probe("serving", period=2, failures=3),
        "livenessProbe": make_probe(period=10, failures=6),
    }
    container_status: dict[str, Any] = {"name": "zookeeper", "restartCount": 0, "state": {"running": {}}, **status}
    return {
        "spec": {"restartPolicy": "Always", "terminationGracePeriodSeconds": 30, "containers": [container]},
        "status": {"containerStatuses": [container_status]},
    }


def make_healthy_inventory() -> Inventory:
    spec = make_ensemble().statefulset.template
    mounts = (("datadir", "/var/lib/zookeeper"), ("scripts", "/opt/scripts"))
    specs = {n: replace(spec, mounts=mounts, claim_volumes=(("datadir", f"datadir-{n}"),)) for n in POD_NAMES}
    pods = tuple(
        make_pod(n, node=f"node-{i + 1}", ip=f"10.0.0.{i + 1}", spec=specs[n]) for i, n in enumerate(POD_NAMES)
    )
    return Inventory(
        ensemble=make_ensemble(),
        timestamp=1_700_000_000.0,
        pods=pods,
        config=Lookup(make_config(), ""),
        inspections={name: make_inspection(ordinal) for ordinal, name in enumerate(POD_NAMES)},
        word_replies={(name, "conf"): Lookup(make_conf_reply(ordinal), "") for ordinal, name in enumerate(POD_NAMES)},
        synced={name: Lookup(True, "") for name in POD_NAMES},
        services=Lookup((make_service(),), ""),
        endpoint_slices=Lookup(make_endpoint_slices(*pods), ""),
        statefulset=Lookup({"metadata": {"name": "zk"}, "spec": {"podManagementPolicy": "Parallel"}}, ""),
        pod_documents={name: make_pod_document() for name in POD_NAMES},
        claims=Lookup(tuple(make_pvc(name) for name in POD_NAMES), ""),
        volumes=Lookup(tuple(make_pv(name) for name in POD_NAMES), ""),
        nodes=Lookup(tuple(make_zoned_node(f"node-{n + 1}", zone=f"zone-{n + 1}") for n in range(4)), ""),
    )


def with_command_result(
    inventory: Inventory, name: str, outcome: Lookup[ExecResult], members: Iterable[str] = ()
) -> Inventory:
    """Return the inventory with one command's outcome replaced in `members`, or in all members if none is given."""
    modified = {n: replace(i, commands={**i.commands, name: outcome}) for n, i in inventory.inspections.items()}
    inspections = {n: modified[n] if n in (members or POD_NAMES) else i for n, i in inventory.inspections.items()}
    return replace(inventory, inspections=inspections)


def with_storage(inventory: Inventory, storage: MemberStorage, member: str = "zk-1") -> Inventory:
    inspection = replace(inventory.inspections[member], storage=storage)
    return replace(inventory, inspections={**inventory.inspections, member: inspection})


def run_check(rule: Callable[[Inventory], Iterable[Check]], inventory: Inventory, code: str) -> Check:
    return next(check for check in rule(inventory) if check.code == code)


def list_numbers(text: str) -> list[int]:
    """Return the counts and durations in a message, without the digits of names such as zk-0."""
    return [int(number) for number in re.findall(r"(?<![\w.:-])\d+(?!\d|\.\d|:\d)", text)]


def list_names(text: str) -> list[str]:
    """Return the members and nodes that a message names, in order."""
    return re.findall(r"\b(?:zk|node)-\d+\b", text)


def get_member_results(check: Check) -> dict[str, CheckResult]:
    return {evidence.member: evidence.result for evidence in check.evidence}
