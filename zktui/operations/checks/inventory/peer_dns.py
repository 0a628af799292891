"""The host names by which members find each other, and the Services behind those names.

A server line can name a pod under its headless Service (`zk-0.zk-hs`), a Service for that member alone (`zoo1`), or an
IP address. A line is matched to a member by server id, never by name.
"""

import ipaddress
from collections.abc import Iterable

from zktui.core.kube.objects import Pod
from zktui.core.kube.services import decode_service
from zktui.core.kube.unstructured import Unstructured, get_mapping, get_objects, get_strings, get_text
from zktui.core.zookeeper.server_address import DnsRoute, is_ip_address, is_wildcard_host, parse_dns_route
from zktui.operations.checks.inventory.model import Inventory


def normalize_host(host: str) -> str:
    """Return an IP address in its canonical form, or a name in lower case without a trailing dot."""
    try:
        return str(ipaddress.ip_address(host.strip("[]")))
    except ValueError:
        return host.rstrip(".").lower()


def parse_route(inventory: Inventory, host: str) -> DnsRoute | None:
    """Return the route of a host name, or None for an IP address or a name outside this namespace's Services."""
    return parse_dns_route(host, inventory.ensemble.namespace, _list_service_names(inventory))


def _list_service_names(inventory: Inventory) -> set[str]:
    """Return the names of the namespace's Services and the pods' subdomains."""
    services = {get_text(service, "metadata", "name") for service in inventory.services.value or ()}
    return services | {get_subdomain(inventory, pod) for pod in inventory.pods}


def get_subdomain(inventory: Inventory, pod: Pod) -> str:
    """Return the headless Service under which the pod has a DNS name, or "" if there is none."""
    subdomain = get_text(inventory.pod_documents.get(pod.name), "spec", "subdomain")
    return subdomain or inventory.ensemble.get_owner_group(pod).statefulset.service


def list_server_hosts(inventory: Inventory, pod: Pod) -> tuple[str, ...]:
    """Return the hosts in the pod's server line, without wildcard addresses, or () if the line is unknown."""
    config = inventory.config.value
    server = config.match_servers(inventory.pods).get(pod.uid) if config is not None else None
    if server is None:
        return ()
    hosts = (server.host, *server.extra_hosts)
    # A server that every member lists as 0.0.0.0 appears under its pod's name, which can also be a Service's name.
    placeholder = pod.name if find_service(inventory, pod.name) is None else ""
    return tuple(host for host in hosts if not is_wildcard_host(host) and host != placeholder)


def _list_routes(inventory: Inventory, pod: Pod) -> list[DnsRoute]:
    """Return the routes of the hosts in the pod's server line."""
    routes = (parse_route(inventory, host) for host in list_server_hosts(inventory, pod))
    return [route for route in routes if route is not None]


def list_peer_services(inventory: Inventory, pod: Pod) -> tuple[str, ...]:
    """Return the names of the Services through which the other members find this pod."""
    routes = _list_routes(inventory, pod)
    # Without spec.serviceName the pod has no name under the Service, whatever the server lines contain.
    subdomain = get_subdomain(inventory, pod)
    names = [route.service for route in routes if not route.hostname or route.service == subdomain]
    if not names and subdomain:
        return (subdomain,)
    return tuple(dict.fromkeys(names))


def find_route_error(inventory: Inventory) -> str:
    """Return why a member for which `list_peer_services` finds none may still have one, or "" if it cannot."""
    if inventory.config.value is None:
        return inventory.config.reason
    return "" if inventory.has_all_pod_documents else "cannot read the pods"


def has_dedicated_service(inventory: Inventory, pod: Pod) -> bool:
    """Return whether peers reach the pod through a Service of its own, so that its own DNS name does not matter."""
    return any(not route.hostname for route in _list_routes(inventory, pod))


def provides_pod_names(inventory: Inventory, service: str) -> bool:
    """Return whether members are found by per-pod names under this Service. This is assumed if no line names it."""
    routes = [route for pod in inventory.pods for route in _list_routes(inventory, pod)]
    service_routes = [route for route in routes if route.service == service]
    return any(route.hostname for route in service_routes) or not service_routes


def find_service(inventory: Inventory, name: str) -> Unstructured | None:
    """Return the named Service, or None if it does not exist or was not read."""
    return next((s for s in inventory.services.value or () if get_text(s, "metadata", "name") == name), None)


def list_selected_pods(service: Unstructured, pods: Iterable[Pod]) -> tuple[Pod, ...]:
    """Return the pods that the Service's selector matches."""
    decoded = decode_service(service)
    return tuple(pod for pod in pods if decoded.selects(pod.labels))


def is_headless(service: Unstructured) -> bool:
    return get_text(service, "spec", "clusterIP") == "None"


def list_pod_ips(inventory: Inventory, pod: Pod) -> tuple[str, ...]:
    """Return the pod's addresses of all IP families."""
    entries = get_objects(inventory.pod_documents.get(pod.name, {}), "status", "podIPs")
    ips = [pod.ip] + [get_text(entry, "ip") for entry in entries]
    return tuple(dict.fromkeys(ip for ip in ips if ip))


def list_reachable_ips(inventory: Inventory, pod: Pod) -> tuple[str, ...]:
    """Return the pod's addresses, and those of the Services that select only this pod."""
    ips = list(list_pod_ips(inventory, pod))
    for service in inventory.services.value or ():
        if list_selected_pods(service, inventory.pods) == (pod,) and not is_headless(service):
            ips.append(get_text(service, "spec", "clusterIP"))
            ips += get_strings(service, "spec", "clusterIPs")
    return tuple(dict.fromkeys(ip for ip in ips if ip))


def get_resolved_ips(inventory: Inventory, host: str) -> frozenset[str]:
    """Return the addresses to which this name resolved in the members' containers, if it was looked up."""
    ips: set[str] = set()
    for inspection in inventory.inspections.values():
        output = inspection.get_output(f"resolve {host}").value or ""
        ips.update(normalize_host(line.split()[0]) for line in output.splitlines() if line.strip())
    return frozenset(ips)


def resolves_to(inventory: Inventory, host: str, pod: Pod) -> bool | None:
    """Return whether this host from a server line leads to the pod, or None if that cannot be determined."""
    pod_ips = {normalize_host(ip) for ip in list_reachable_ips(inventory, pod)}
    if is_ip_address(host):
        if normalize_host(host) in pod_ips:
            return True
        has_all_addresses = inventory.services.value is not None and pod.name in inventory.pod_documents
        return False if has_all_addresses else None

    if get_resolved_ips(inventory, host) & pod_ips:
        return True
    route = parse_route(inventory, host)
    return None if route is None else _leads_to(inventory, route, pod)


def _leads_to(inventory: Inventory, route: DnsRoute, pod: Pod) -> bool | None:
    """Return whether the route leads to the pod according to the API objects, or None if they were not read."""
    if route.hostname:
        hostname = get_text(inventory.pod_documents.get(pod.name), "spec", "hostname") or pod.name
        if route == DnsRoute(get_subdomain(inventory, pod), hostname):
            return True
        is_certain = pod.name in inventory.pod_documents or inventory.ensemble.get_owner_group(pod).controller is None
        return False if is_certain else None

    service = find_service(inventory, route.service)
    if service is None:
        return None if inventory.services.value is None else False
    return pod in list_selected_pods(service, inventory.pods)


def is_service_without_endpoints(inventory: Inventory, host: str) -> bool:
    """Return whether the host names a single server's Service whose selector matches no pod."""
    route = parse_route(inventory, host)
    if route is None or route.hostname:
        return False
    service = find_service(inventory, route.service)
    if service is None or inventory.endpoint_slices.value is None or not get_mapping(service, "spec", "selector"):
        return False

    return not list_endpoints(inventory, route.service)


def list_endpoints(inventory: Inventory, service: str) -> list[Unstructured]:
    """Return the endpoints in all EndpointSlices of the named Service."""
    endpoints: list[Unstructured] = []
    for endpoint_slice in inventory.endpoint_slices.value or ():
        if get_text(endpoint_slice, "metadata", "labels", "kubernetes.io/service-name") == service:
            endpoints += get_objects(endpoint_slice, "endpoints")
    return endpoints
