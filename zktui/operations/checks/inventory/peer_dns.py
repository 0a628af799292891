"""By which names members find each other, and the Services behind those.

A server line may name a pod under its headless Service (`zk-0.zk-hs`), a Service of that member alone (`zoo1`), or an
address. Which member a line is of says its server id, never its name.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable
from typing import NamedTuple

from zktui.core.kube.objects import Pod
from zktui.core.kube.unstructured import Document, get_mapping, get_objects, get_strings, get_text
from zktui.core.zookeeper.server_address import is_wildcard_host
from zktui.operations.checks.inventory.model import Inventory


class Way(NamedTuple):
    """What a host name says within its namespace."""

    service: str
    pod: str = ""
    """The host name of the pod that it means, which the Service must be headless for; empty: the Service itself."""


def canonical(host: str) -> str:
    """The same for each way to write one address; a name as it is, in small letters and without its last dot."""
    try:
        return str(ipaddress.ip_address(host.strip("[]")))
    except ValueError:
        return host.rstrip(".").lower()


def is_address(host: str) -> bool:
    return ":" in host or canonical(host).replace(".", "").isdecimal()


def way_of(inventory: Inventory, host: str) -> Way | None:
    """None for an address, and for a name that no Service of this namespace gives."""
    if is_address(host):
        return None
    namespace = inventory.ensemble.namespace
    labels = host.rstrip(".").lower().split(".")
    if "svc" in labels[2:4]:
        labels = labels[: labels.index("svc", 2)]
        if labels.pop() != namespace:
            return None
    elif len(labels) > 1 and labels[-1] == namespace:
        labels.pop()
    elif len(labels) == 2 and labels[1] not in _known(inventory):
        return None
    if len(labels) > 2:
        return None
    return Way(labels[-1], labels[0] if len(labels) > 1 else "")


def _known(inventory: Inventory) -> set[str]:
    """Services of the namespace, and those that pods are named under."""
    services = {get_text(service, "metadata", "name") for service in inventory.services.value or ()}
    return services | {subdomain(inventory, pod) for pod in inventory.pods}


def subdomain(inventory: Inventory, pod: Pod) -> str:
    """The headless Service under which the pod itself has a name; empty where it has none."""
    own = get_text(inventory.pod_documents.get(pod.name), "spec", "subdomain")
    return own or inventory.ensemble.get_owner_group(pod).statefulset.service


def hosts_of(inventory: Inventory, pod: Pod) -> tuple[str, ...]:
    """Where the configuration has the server of this pod; empty where that is not known, or is everywhere."""
    config = inventory.config.value
    server = config.match_servers(inventory.pods).get(pod.uid) if config is not None else None
    if server is None:
        return ()
    found = (server.host, *server.extra_hosts)
    # One that all give as 0.0.0.0 stands here by its pod's name, which a Service may have as well.
    named = pod.name if service_named(inventory, pod.name) is None else ""
    return tuple(host for host in found if not is_wildcard_host(host) and host != named)


def services_of(inventory: Inventory, pod: Pod) -> tuple[str, ...]:
    """By name, the Services through which the others find it; empty where it has none."""
    ways = [way for host in hosts_of(inventory, pod) if (way := way_of(inventory, host)) is not None]
    # Without spec.serviceName there is no name below the Service, whatever the lines say.
    own = subdomain(inventory, pod)
    found = [way.service for way in ways if not way.pod or way.service == own]
    return tuple(dict.fromkeys(found)) or ((own,) if own else ())


def named_singly(inventory: Inventory, pod: Pod) -> bool:
    """A Service of its own leads to it: its own name in DNS does not matter."""
    ways = [way_of(inventory, host) for host in hosts_of(inventory, pod)]
    return any(way is not None and not way.pod for way in ways)


def names_pods(inventory: Inventory, service: str) -> bool:
    """Members are found by names of their own below this Service."""
    ways = [way_of(inventory, host) for pod in inventory.pods for host in hosts_of(inventory, pod)]
    mine = [way for way in ways if way is not None and way.service == service]
    return any(way.pod for way in mine) or not mine


def service_named(inventory: Inventory, name: str) -> Document | None:
    """None when it does not exist, or is not known."""
    return next((s for s in inventory.services.value or () if get_text(s, "metadata", "name") == name), None)


def selects(service: Document, pods: Iterable[Pod]) -> tuple[Pod, ...]:
    """Those of the pods that the Service leads to by its selector."""
    wanted = get_mapping(service, "spec", "selector").items()
    return tuple(pod for pod in pods if wanted and all(pod.labels.get(key) == value for key, value in wanted))


def is_headless(service: Document) -> bool:
    return get_text(service, "spec", "clusterIP") == "None"


def addresses(inventory: Inventory, pod: Pod) -> tuple[str, ...]:
    """The pod's own, of every family."""
    told = get_objects(inventory.pod_documents.get(pod.name, {}), "status", "podIPs")
    return tuple(dict.fromkeys(ip for ip in (pod.ip, *(get_text(one, "ip") for one in told)) if ip))


def reached_at(inventory: Inventory, pod: Pod) -> tuple[str, ...]:
    """Its addresses, and those of Services that lead to this pod alone."""
    alone = [s for s in inventory.services.value or () if selects(s, inventory.pods) == (pod,) and not is_headless(s)]
    found = [ip for service in alone for ip in (get_text(service, "spec", "clusterIP"), *_more(service)) if ip]
    return tuple(dict.fromkeys((*addresses(inventory, pod), *found)))


def _more(service: Document) -> tuple[str, ...]:
    return get_strings(service, "spec", "clusterIPs")


def looked_up(inventory: Inventory, host: str) -> frozenset[str]:
    """The addresses that this name has in the members' containers, as far as it was asked for."""
    told = (inside.output(f"resolve {host}").value or "" for inside in inventory.inside.values())
    return frozenset(canonical(line.split()[0]) for found in told for line in found.splitlines() if line.strip())


def leads_to(inventory: Inventory, host: str, pod: Pod) -> bool | None:
    """Whether the server behind this host of a server line is that of the pod. None: it is not known from here."""
    places = {canonical(ip) for ip in reached_at(inventory, pod)}
    if is_address(host):
        return canonical(host) in places
    if looked_up(inventory, host) & places:
        return True
    way = way_of(inventory, host)
    if way is None:
        return None
    if way.pod:
        named = get_text(inventory.pod_documents.get(pod.name), "spec", "hostname") or pod.name
        return way == Way(subdomain(inventory, pod), named)
    service = service_named(inventory, way.service)
    if service is None:
        return None if inventory.services.value is None else False
    return pod in selects(service, inventory.pods)


def leads_nowhere(inventory: Inventory, host: str) -> bool:
    """It is a Service of one server, whose selector finds no pod."""
    way = way_of(inventory, host)
    service = service_named(inventory, way.service) if way is not None and not way.pod else None
    if service is None or inventory.slices.value is None or not get_mapping(service, "spec", "selector"):
        return False
    name = get_text(service, "metadata", "name")
    mine = [
        s for s in inventory.slices.value if get_text(s, "metadata", "labels", "kubernetes.io/service-name") == name
    ]
    return not any(get_objects(each, "endpoints") for each in mine)
