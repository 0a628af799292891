"""Pod addresses and DNS.

Every pod has its own loopback address, 127.A.N.C, where A identifies the demo cluster and N the node. Members can
therefore listen on their real ports (2181, 2888, 3888, 8080), and several demo clusters can run side by side. Each pod
resolves names with its own hosts file (`-Djdk.net.hosts.file`), which Java rereads on every lookup.
"""

import errno
import random
import socket
from pathlib import Path
from typing import Any

from zktui.demo.storage.store import ObjectStore
from zktui.demo.storage.unstructured import get_labels, get_list, get_map, get_meta, get_name, get_namespace
from zktui.util.atomic_file import write_atomically

CLUSTER_DOMAIN = "cluster.local"
ZOOKEEPER_PORTS = (2181, 2888, 3888)
MAX_RESERVE_ATTEMPTS = 50
MAX_ADDRESSABLE_NODES = 250
"""The number of nodes, counted from the first, that get loopback addresses for themselves and their pods."""


class NoAddressError(Exception):
    """No loopback network is available. The message gives the reason."""


class ClusterNetwork:
    """The cluster's subnet of 127.0.0.0/8, which a listening socket reserves until `close`."""

    def __init__(self, hosts_dir: Path) -> None:
        self._hosts_dir = hosts_dir
        hosts_dir.mkdir(parents=True, exist_ok=True)
        self._reservation, self._second_octet = _reserve_subnet()
        self._allocated: dict[int, int] = {}
        self._hosts: dict[str, tuple[str, str, str]] = {}
        self.isolated: set[str] = set()
        """The FQDNs of partitioned pods. They resolve no other names, and no other pod resolves their addresses."""

    def close(self) -> None:
        """Release the subnet."""
        self._reservation.close()

    def get_node_ip(self, node: int) -> str:
        """Return the address of a node, numbered from 1. Nodes beyond `MAX_ADDRESSABLE_NODES` are unreachable."""
        if node > MAX_ADDRESSABLE_NODES:
            return f"10.{self._second_octet}.{node // 256}.{node % 256}"
        return f"127.{self._second_octet}.0.{node}"

    def get_node_cidr(self, node: int) -> str:
        """Return the range from which the node's pods get their addresses."""
        if node > MAX_ADDRESSABLE_NODES:
            return f"10.{node // 256}.{node % 256}.0/24"
        return f"127.{self._second_octet}.{node}.0/24"

    def allocate_pod_ip(self, node: int) -> str:
        """Allocate the next pod address on a node. Addresses are reused in a cycle of 253."""
        count = self._allocated.get(node, 0)
        self._allocated[node] = count + 1
        return f"127.{self._second_octet}.{node}.{2 + count % 253}"

    # -- DNS -------------------------------------------------------------------------------------------

    def register_hosts_file(self, key: str, fqdn: str, ip: str, namespace: str = "default") -> Path:
        """Register a pod's hosts file under `key`, and return its path. `write_hosts_files` creates the file."""
        self._hosts[key] = (fqdn, ip, namespace)
        return self._hosts_dir / f"{key}.hosts"

    def remove_hosts_file(self, key: str) -> None:
        self._hosts.pop(key, None)
        (self._hosts_dir / f"{key}.hosts").unlink(missing_ok=True)

    def write_hosts_files(self, store: ObjectStore) -> None:
        """Write every pod's hosts file, with the names that Services publish and always the pod's own name."""
        hidden = {ip for fqdn, ip, _ in self._hosts.values() if fqdn in self.isolated}
        published = [(address, name) for address, name in list_dns_records(store) if address not in hidden]
        for key, (fqdn, ip, namespace) in self._hosts.items():
            lines = ["127.0.0.1 localhost", f"{ip} {_format_aliases(fqdn, namespace)} {fqdn.partition('.')[0]}"]
            if fqdn not in self.isolated:
                # A name that several pods share resolves to the pod itself first, because a server binds to the result.
                others = sorted(published, key=lambda pair, ip=ip: pair[0] != ip)
                lines += [f"{address} {_format_aliases(name, namespace)}" for address, name in others if name != fqdn]
            # Java also looks up the host's name.
            lines.append(f"{ip} {socket.gethostname()}")
            content = "".join(f"{line}\n" for line in lines).encode()
            path = self._hosts_dir / f"{key}.hosts"
            if not path.exists() or path.read_bytes() != content:
                write_atomically(path, content, sync=False)


def _format_aliases(name: str, namespace: str) -> str:
    """Return the name and the shorter forms that the search domains of a pod in this namespace allow."""
    search_domains = (CLUSTER_DOMAIN, f"svc.{CLUSTER_DOMAIN}", f"{namespace}.svc.{CLUSTER_DOMAIN}")
    shorter = [name.removesuffix(f".{domain}") for domain in search_domains if name.endswith(f".{domain}")]
    return " ".join(dict.fromkeys([name, *shorter]))


def list_dns_records(store: ObjectStore) -> list[tuple[str, str]]:
    """Return the address and FQDN of every ready endpoint.

    As in CoreDNS, an endpoint with a hostname gets `hostname.service.namespace.svc.cluster.local`. The Service's own
    name resolves to all of its endpoints even if it has a cluster IP, because there is no kube-proxy.
    """
    records: list[tuple[str, str]] = []
    for endpoint_slice in store.list("endpointslices.discovery.k8s.io")[0]:
        service = get_labels(endpoint_slice).get("kubernetes.io/service-name")
        if not service:
            continue
        domain = f"{service}.{get_namespace(endpoint_slice)}.svc.{CLUSTER_DOMAIN}"
        # List a replacement pod before the terminating one, because Java uses the first address.
        for endpoint in sorted(get_list(endpoint_slice, "endpoints"), key=_is_terminating):
            if get_map(endpoint, "conditions").get("ready") is False:
                continue
            for address in get_list(endpoint, "addresses"):
                records.append((address, domain))
                if endpoint.get("hostname"):
                    records.append((address, f"{endpoint['hostname']}.{domain}"))
    return records


def _is_terminating(endpoint: dict[str, Any]) -> bool:
    return bool(get_map(endpoint, "conditions").get("terminating"))


def get_pod_fqdn(pod: dict[str, object]) -> str:
    """Return the output of `hostname -f` in the pod."""
    hostname = str(get_map(pod, "spec").get("hostname") or get_name(pod))
    subdomain = get_map(pod, "spec").get("subdomain")
    if not subdomain:
        return hostname
    return f"{hostname}.{subdomain}.{get_meta(pod)['namespace']}.svc.{CLUSTER_DOMAIN}"


def _reserve_subnet() -> tuple[socket.socket, int]:
    """Reserve a subnet by listening on 127.A.0.254. Return the socket and A."""
    octets = random.sample(range(2, 255), MAX_RESERVE_ATTEMPTS)
    last_error: OSError | None = None
    for octet in octets:
        try:
            for port in ZOOKEEPER_PORTS[1:]:
                socket.create_server((f"127.{octet}.0.254", port)).close()
            return socket.create_server((f"127.{octet}.0.254", ZOOKEEPER_PORTS[0])), octet
        except OSError as exc:
            last_error = exc
            if exc.errno == errno.EADDRNOTAVAIL:
                raise NoAddressError(
                    "The demo cluster needs all loopback addresses (127.0.0.0/8), as on Linux, "
                    f"but this system provides only 127.0.0.1: {exc}"
                ) from exc
    raise NoAddressError(
        f"One of the ports {', '.join(map(str, ZOOKEEPER_PORTS))} is in use on all loopback addresses "
        f"({last_error}). Stop the program that listens on it, such as a local ZooKeeper."
    )
