"""Chapter 3: how members find each other: names in the configuration, addresses behind the names, and for how long a
process goes on believing an old one.

Source: Kubernetes' tutorial ("Achieving consensus"); EndpointSlice API discovery.k8s.io/v1; the JVM's networking
properties (networkaddress.cache.ttl and .negative.ttl of java.security, sun.net.inetaddr.ttl).
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence

from zktui.core import command_hints
from zktui.core.kube.objects import Pod
from zktui.core.kube.unstructured import Document, get_bool, get_mapping, get_nested, get_objects, get_strings, get_text
from zktui.core.zookeeper.server_address import is_wildcard_host
from zktui.core.zookeeper.types import Ensemble, parse_ordinal
from zktui.operations.checks.inventory.model import Inventory, find_server_container
from zktui.operations.checks.inventory.peer_dns import (
    addresses,
    canonical,
    hosts_of,
    is_address,
    is_headless,
    leads_to,
    names_pods,
    reached_at,
    service_named,
    services_of,
    way_of,
)
from zktui.operations.checks.inventory.run_as_user import server_in
from zktui.operations.checks.model import Chapter, Check, Evidence, Result
from zktui.operations.checks.rules.fixes import mending, patch, patches
from zktui.operations.checks.rules.missing_voters import is_own_name, pod_of
from zktui.util.text import format_count

_SERVER = re.compile(r"^\s*server\.(?P<id>\d+)\s*=\s*(?P<peers>[^;\s]+)", re.MULTILINE)
_PEER = re.compile(r"(?P<host>\[[^\]]+\]|[^:]+):(?P<port>\d+)")
_TTL = re.compile(r"-Dsun\.net\.inetaddr\.ttl=(?P<seconds>-?\d+)")
_NEGATIVE = re.compile(r"^\s*networkaddress\.cache\.negative\.ttl\s*=\s*(?P<seconds>-?\d+)", re.MULTILINE)
_POSITIVE = re.compile(r"^\s*networkaddress\.cache\.ttl\s*=\s*(?P<seconds>-?\d+)", re.MULTILINE)
_OURS = ("-Dsun.net.inetaddr.ttl=", "-Djava.security.properties=")
_FOLDER = "/etc/zookeeper-dns"
SHORT = 5
"""Seconds for which a looked-up address may be believed: as long as a pod takes to come back."""


def discovery(inventory: Inventory) -> Iterable[Check]:
    yield _server_lines(inventory)
    yield _endpoints(inventory)
    yield _resolved(inventory)
    yield _published(inventory)
    yield _caches(inventory)


def peers_in(config: str) -> Mapping[int, tuple[tuple[str, str], ...]]:
    """server.N lines of a zoo.cfg or a dynamic file: N to the host and the port of each of its addresses."""
    lines = {int(m["id"]): [_PEER.match(each) for each in m["peers"].split("|")] for m in _SERVER.finditer(config)}
    found = {n: tuple((m["host"].strip("[]"), m["port"]) for m in each if m is not None) for n, each in lines.items()}
    return {number: peers for number, peers in found.items() if peers}


def _server_lines(inventory: Inventory) -> Check:
    """Each member's file has a line for every other member, which leads to it."""

    def seen() -> Iterator[Evidence]:
        for pod in inventory.pods:
            told = inventory.in_pod(pod.name).output("config")
            dynamic = inventory.in_pod(pod.name).output("dynamic").value or ""
            if told.value is None:
                yield Evidence(pod.name, Result.UNKNOWN, told.why)
                continue
            named = peers_in(told.value) or peers_in(dynamic)
            if not named:
                alone = Result.PASS if inventory.ensemble.statefulset.replicas == 1 else Result.FAIL
                yield Evidence(pod.name, alone, "no server line: this server runs standalone")
                continue
            # A manifest may give a server its own line as 0.0.0.0.
            missing = [
                other.name for other in inventory.pods if other != pod and not _has_line(inventory, named, other)
            ]
            wrong = [f"none for {', '.join(missing)}"] if missing else []
            wrong += _of_nobody(inventory, named) + _doubled(named)
            lines = format_count(len(named), "server line")
            words = f"{lines}, {'; '.join(wrong)}" if wrong else f"{lines}, one for each member"
            yield Evidence(pod.name, Result.FAIL if wrong else Result.PASS, words)

    advice = (
        "A member that no line names is never asked for its vote, and one that is named and not there counts as lost; "
        "scale the configuration together with replicas. Two lines of one server give it two votes."
    )
    return Check(
        "discovery.server-lines",
        Chapter.DISCOVERY,
        "The configuration names every member",
        tuple(seen()),
        advice + mending(inventory, "config"),
        by_hand="kubectl exec zk-0 -- cat /opt/zookeeper/conf/zoo.cfg",
    )


def _has_line(inventory: Inventory, named: Mapping[int, tuple[tuple[str, str], ...]], pod: Pod) -> bool:
    """One leads to it; where that is not known, the line of its server id is it."""
    config = inventory.config.value
    server = config.match_servers(inventory.pods).get(pod.uid) if config is not None else None
    leads = {n: [leads_to(inventory, host, pod) for host, _ in peers] for n, peers in named.items()}
    if any(True in each for each in leads.values()):
        return True
    return server is not None and None in leads.get(server.myid, ())


def _of_nobody(inventory: Inventory, named: Mapping[int, tuple[tuple[str, str], ...]]) -> list[str]:
    """Lines for pods of these owners that there are not. Of other names nothing is known here."""
    pods = {pod.name for pod in inventory.pods}
    hosts = [host for peers in named.values() for host, _ in peers]
    own = {pod_of(host) for host in hosts if is_own_name(inventory.ensemble, host)}
    stale = sorted(own - pods, key=parse_ordinal)
    return [f"one for {', '.join(stale)}, which is not there"] if stale else []


def _doubled(named: Mapping[int, tuple[tuple[str, str], ...]]) -> list[str]:
    """Two servers behind one name have ports of their own."""
    peers = [(canonical(host), port) for each in named.values() for host, port in {*each} if not is_wildcard_host(host)]
    times = Counter(peers)
    return [f"{pod_of(host)} is named {number} times" for (host, _), number in times.items() if number > 1]


def _services(inventory: Inventory) -> tuple[str, ...]:
    """By which the members find each other."""
    return tuple(dict.fromkeys(name for pod in inventory.pods for name in services_of(inventory, pod)))


def hiding(inventory: Inventory) -> tuple[str, ...]:
    """Those of them that leave a member out until it is ready."""
    found = ((name, service_named(inventory, name)) for name in _services(inventory))
    return tuple(n for n, s in found if s is not None and not get_bool(s, "spec", "publishNotReadyAddresses"))


def _endpoints(inventory: Inventory) -> Check:
    def made(*found: Evidence) -> Check:
        advice = (
            "A missing address is a member that its peers can't find; a stale or doubled one sends them to a pod that "
            "is gone. EndpointSlices follow the pods within about a second: look again, then at the service's selector."
        )
        by_hand = "kubectl get endpointslices -l kubernetes.io/service-name=zk-hs"
        title = "The service has every member's address"
        return Check("discovery.endpoints", Chapter.DISCOVERY, title, found, advice, by_hand=by_hand)

    services = _services(inventory)
    if not services or inventory.slices.value is None:
        return made(Evidence("", Result.UNKNOWN, inventory.slices.why if services else _no_service(inventory)))
    label = "kubernetes.io/service-name"
    ends = {
        name: [e for s in inventory.slices.value if get_text(s, "metadata", "labels", label) == name for e in _ends(s)]
        for name in services
    }
    found: list[Evidence] = []
    for pod in inventory.pods:
        mine = services_of(inventory, pod)
        if not pod.ip:
            found.append(Evidence(pod.name, Result.UNKNOWN, "it has no address yet"))
        elif not mine:
            found.append(Evidence(pod.name, Result.WARN, "no service leads to it"))
        else:
            by = f" by {mine[0]}" if len(services) > 1 else ""
            found.append(_listed(pod, ends[mine[0]], by))
    known = {(canonical(address), pod.uid) for pod in inventory.pods for address in addresses(inventory, pod)}
    listed = {
        _address(end, address) for each in ends.values() for end in each for address in get_strings(end, "addresses")
    }
    stale = sorted(address for address, uid in listed if (address, uid) not in known)
    if stale:
        found.append(Evidence("", Result.FAIL, f"of no pod that there is: {', '.join(stale)}"))
    return made(*found)


def _no_service(inventory: Inventory) -> str:
    one = inventory.ensemble.is_statefulset
    return "the StatefulSet names no service" if one else "no server line names a service"


def _ends(endpoint_slice: Document) -> tuple[Document, ...]:
    return get_objects(endpoint_slice, "endpoints")


def _listed(pod: Pod, ends: Sequence[Document], by: str) -> Evidence:
    mine = [
        end for end in ends for a in get_strings(end, "addresses") if _address(end, a) == (canonical(pod.ip), pod.uid)
    ]
    if len(mine) != 1:
        words = "is not listed" if not mine else f"is listed {len(mine)} times"
        return Evidence(pod.name, Result.FAIL, f"{pod.ip} {words}{by}")
    # Since publishNotReadyAddresses makes all of them ready, DNS leaves out what is not.
    if get_nested(mine[0], "conditions", "ready") is False:
        return Evidence(pod.name, Result.FAIL, f"{pod.ip} is listed as not ready{by}: its name leads nowhere")
    return Evidence(pod.name, Result.PASS, f"{pod.ip} is listed{by}")


def _address(endpoint: Document, address: str) -> tuple[str, str]:
    """With the UID of the pod that it is said to be of."""
    return canonical(address), get_text(endpoint, "targetRef", "uid")


def _resolved(inventory: Inventory) -> Check:
    """What each name resolves to inside each pod, against the address of the pod whose server it is."""
    wanted = {host: reached_at(inventory, pod) for pod in inventory.pods for host in hosts_of(inventory, pod)}
    fixed = sorted(host for host in wanted if is_address(host))

    def seen() -> Iterator[Evidence]:
        for pod in inventory.pods:
            asked = {n: c for n, c in inventory.in_pod(pod.name).commands.items() if n.startswith("resolve ")}
            if not asked and fixed:
                words = f"the servers are named by address ({', '.join(fixed)}): one that is moved has another"
                yield Evidence(pod.name, Result.WARN, words)
                continue
            if not asked:
                yield Evidence(pod.name, Result.UNKNOWN, "no name was looked up in it")
                continue
            wrong: list[str] = []
            unknown: list[str] = []
            for name, known in asked.items():
                host = name.removeprefix("resolve ")
                told = inventory.in_pod(pod.name).output(name)
                ran = known.value
                if ran is not None and ran.exit_code == 2:
                    wrong.append(f"{host} has no address")  # getent's code for a name that is not found
                elif told.value is None:
                    unknown.append(told.why)
                elif wanted.get(host):
                    # Another cluster's way to it, a load balancer for one, is not known here.
                    found = [line.split()[0] for line in told.value.splitlines() if line]
                    wrong += _other_than(wanted[host], host, found) if way_of(inventory, host) is not None else []
            if wrong:
                yield Evidence(pod.name, Result.FAIL, "; ".join(wrong))
            elif unknown:
                yield Evidence(pod.name, Result.UNKNOWN, unknown[0])
            elif not any(wanted.get(name.removeprefix("resolve ")) for name in asked):
                yield Evidence(pod.name, Result.UNKNOWN, "the names resolve, but no pod's address is known to compare")
            else:
                yield Evidence(pod.name, Result.PASS, f"{len(asked)} names resolve to their pods")

    return Check(
        "discovery.resolves",
        Chapter.DISCOVERY,
        "Names resolve to the members",
        tuple(seen()),
        "Its process looks the same names up: what does not resolve there is not dialled.",
        by_hand="kubectl exec zk-0 -- getent hosts zk-1.zk-hs",
    )


def _other_than(wanted: Sequence[str], host: str, found: Sequence[str]) -> list[str]:
    """What is wrong with the addresses that a name has, in a phrase."""
    right = {canonical(address) for address in wanted}
    if right.isdisjoint(map(canonical, found)):
        return [f"{host} is {' '.join(found[:1])}, and the pod {wanted[0]}"]
    stale = [address for address in dict.fromkeys(found) if canonical(address) not in right]
    return [f"{host} is {', '.join(stale)} as well, which is not the pod's"] if stale else []


def _published(inventory: Inventory) -> Check:
    def seen() -> Iterator[Evidence]:
        services = _services(inventory)
        if inventory.services.value is None:
            yield Evidence("", Result.UNKNOWN, inventory.services.why)
        elif not services:
            yield Evidence("", Result.FAIL, _no_service(inventory))
        for name in services if inventory.services.value is not None else ():
            service = service_named(inventory, name)
            if service is None:
                yield Evidence("", Result.FAIL, f"service {name} does not exist")
            elif not is_headless(service) and names_pods(inventory, name):
                yield Evidence(
                    "", Result.FAIL, f"{name} has a cluster address: only a headless service gives pods names"
                )
            elif get_bool(service, "spec", "publishNotReadyAddresses"):
                yield Evidence("", Result.PASS, f"{name} publishes members that are not ready")
            else:
                yield Evidence("", Result.WARN, f"{name} hides a member until it is ready")

    advice = (
        "Where ready means serving, its peers can't find a member that comes back until it serves; where it does not, "
        "until its first probe. Measured from a container's start until it served: 16 s (up to 23) without, 5 s with "
        "it, and 3 s with short DNS caches as well; a drained member rejoined in 5 to 8 s instead of 30 to 40."
    )
    found = tuple(seen())
    return Check(
        "discovery.publish-not-ready",
        Chapter.DISCOVERY,
        "Members are found before they are ready",
        found,
        advice,
        patch=publish(inventory) if any(e.result is Result.WARN for e in found) else (),
    )


def publish(inventory: Inventory) -> tuple[str, ...]:
    """The lines that have each service name members before they are ready."""
    change = {"spec": {"publishNotReadyAddresses": True}}
    return tuple(patch(inventory.ensemble.namespace, "service", name, change) for name in hiding(inventory))


def _caches(inventory: Inventory) -> Check:
    """How long the server's JVM believes an address, and that there is none."""

    def seen() -> Iterator[Evidence]:
        for pod in inventory.pods:
            inside = inventory.in_pod(pod.name)
            processes = inside.output("processes")
            if processes.value is None:
                yield Evidence(pod.name, Result.UNKNOWN, processes.why)
                continue
            process = server_in(inside)
            server = process.command if process is not None else ""
            if not server:
                yield Evidence(pod.name, Result.UNKNOWN, "no server process is among its processes")
                continue
            given = inside.output("security").value or ""
            ttl = _POSITIVE.search(given) or _TTL.search(server)
            negative = _NEGATIVE.search(given)
            positive = f"addresses for {ttl['seconds']} s" if ttl else "addresses for 30 s (the JVM's own)"
            failed = f"failures for {negative['seconds']} s" if negative else "failures for 10 s (java.security)"
            short = ttl is not None and 0 <= int(ttl["seconds"]) <= SHORT
            quick = negative is not None and 0 <= int(negative["seconds"]) <= 1
            yield Evidence(pod.name, Result.PASS if short and quick else Result.WARN, f"keeps {positive}, {failed}")

    advice = (
        "A moved member has a new address: its peers use the old one until their DNS cache expires. "
        "-Dsun.net.inetaddr.ttl=1 shortens the one; the other stands in java.security and takes "
        "networkaddress.cache.negative.ttl=0 in a file given by -Djava.security.properties=FILE."
    )
    found = tuple(seen())
    mends = _short_caches(inventory) if any(e.result is Result.WARN for e in found) else ()
    how = f" The lines below do both by {_variable(inventory)}, which its start script reads; they roll the members."
    return Check(
        "discovery.dns-cache",
        Chapter.DISCOVERY,
        "The JVM forgets old addresses soon",
        found,
        f"{advice}{how * bool(mends)}{mending(inventory, 'jvm')}",
        patch=mends,
    )


def _variable(inventory: Inventory) -> str:
    """What the start script gives to the JVM: zkServer.sh's, or that of Kafka's scripts."""
    servers = [server for pod in inventory.pods if (server := server_in(inventory.in_pod(pod.name))) is not None]
    if any("HQuorumPeer" in server.command for server in servers):
        return "HBASE_ZOOKEEPER_OPTS"
    return "KAFKA_OPTS" if any("/kafka" in server.command for server in servers) else "SERVER_JVMFLAGS"


def _short_caches(inventory: Inventory) -> tuple[str, ...]:
    """The file for java.security in a ConfigMap of its own, mounted, and named in the flags that the server has now."""
    config, variable = f"{inventory.ensemble.name}-dns", _variable(inventory)

    containers = [find_server_container(inventory, pod) for pod in inventory.pods]
    listed = [each for container in containers if container is not None for each in get_objects(container, "env")]
    if any(get_text(each, "name") == variable and get_mapping(each, "valueFrom") for each in listed):
        return ()  # what a ConfigMap, say, holds for it would be lost

    def change(crew: Ensemble) -> Document:
        env = dict(next((c.env for c in crew.statefulset.template.containers if c.name == crew.container), ()))
        kept = [w for w in env.get(variable, "").split() if not w.startswith(_OURS)]
        flags = " ".join([*kept, "-Dsun.net.inetaddr.ttl=1", f"-Djava.security.properties={_FOLDER}/dns.security"])
        container = {
            "name": crew.container,
            "env": [{"name": variable, "value": flags}],
            "volumeMounts": [{"name": "dns-security", "mountPath": _FOLDER}],
        }
        return {"volumes": [{"name": "dns-security", "configMap": {"name": config}}], "containers": [container]}

    given = "--from-literal=dns.security=networkaddress.cache.negative.ttl=0"
    create = command_hints.format_kubectl("create", "configmap", config, given, namespace=inventory.ensemble.namespace)
    lines = patches(inventory, change)
    return (create, *lines) if lines else ()
