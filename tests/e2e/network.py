"""The cluster's network: one bridge on the host, with a network namespace per node behind it.

Each node is the far end of a veth pair and has its own address on the bridge. Its pods are on a second bridge inside
its namespace, which the CNI plugin creates.

Each cluster has its own 10.2xx.0.0/16. The nodes and the bridge are in subnet 0, the pods of node N in subnet N, and
Services in the upper half. Nothing is routed outside: nodes have no default route, and the host does no forwarding or
masquerading. kube-proxy runs inside each node's namespace, so the host itself cannot reach a Service.
"""

import json
import os
import subprocess
from collections.abc import Collection
from dataclasses import dataclass
from pathlib import Path
from typing import Any, cast

FIRST_INDEX, LAST_INDEX = 200, 249
INTERFACE_PREFIX = "zke2e"


@dataclass(frozen=True)
class ClusterNetwork:
    """The addresses of one cluster. `index` is their second octet."""

    index: int

    @property
    def bridge(self) -> str:
        return f"{INTERFACE_PREFIX}{self.index}"

    @property
    def host_ip(self) -> str:
        """The host's address on the bridge, where the API server and the DNS server listen."""
        return f"10.{self.index}.0.1"

    @property
    def service_cidr(self) -> str:
        return f"10.{self.index}.128.0/17"

    @property
    def kubernetes_service_ip(self) -> str:
        return f"10.{self.index}.128.1"

    def get_node_ip(self, number: int) -> str:
        return f"10.{self.index}.0.{number + 10}"

    def get_pod_cidr(self, number: int) -> str:
        return f"10.{self.index}.{number}.0/24"

    def get_mac(self, number: int) -> str:
        """Return the MAC address of a node, or of the bridge for 0.

        They are fixed so that a reboot leaves no stale ARP entries. By default, a bridge takes one of its ports' MACs.
        """
        return f"02:00:0a:{self.index:02x}:00:{number:02x}"

    def get_veth_name(self, number: int) -> str:
        """Return the name of the host's end of a node's veth pair."""
        return f"{self.bridge}n{number}"


def find_free_network(reserved: Collection[int]) -> ClusterNetwork:
    """Return a network for which the host has no route and no interface. Raises RuntimeError if there is none."""
    routes = {str(route["dst"]) for route in _ip_show("route")}
    addresses = [str(a["local"]) for link in _ip_show("address") for a in link["addr_info"]]
    for index in range(FIRST_INDEX, LAST_INDEX + 1):
        prefix = f"10.{index}."
        if index not in reserved and not any(address.startswith(prefix) for address in [*routes, *addresses]):
            return ClusterNetwork(index)
    raise RuntimeError(f"no free subnet between 10.{FIRST_INDEX}.0.0 and 10.{LAST_INDEX}.0.0")


def find_missing_feature() -> str | None:
    """Create test devices and return a description of the first unsupported device type, or None."""
    name, peer_name = f"zktry{os.getpid()}", f"zkyrt{os.getpid()}"  # interface names have at most 15 characters
    for kind, options in (("bridge", []), ("veth", ["peer", "name", peer_name])):
        try:
            _run_ip("link", "add", name, "type", kind, *options)
            _run_ip("link", "del", name)
        except subprocess.CalledProcessError as error:
            return f"network device type {kind} ({str(error.stderr).strip()})"
    return None


def up(net: ClusterNetwork) -> None:
    """Create the bridge and give it the host's address."""
    _run_ip("link", "add", net.bridge, "address", net.get_mac(0), "type", "bridge")
    _run_ip("address", "add", f"{net.host_ip}/24", "dev", net.bridge)
    _run_ip("link", "set", net.bridge, "up")


def connect_node(net: ClusterNetwork, number: int, count: int, pid: int) -> None:
    """Connect the network namespace of process `pid` to the bridge, and add the routes between the nodes' pods."""
    _run_ip("link", "add", net.get_veth_name(number), "type", "veth", "peer", "name", "eth0", "netns", str(pid))
    _run_ip("link", "set", net.get_veth_name(number), "master", net.bridge, "up")
    nsenter = ("nsenter", "--net", "--target", str(pid))
    _run(*nsenter, "ip", "link", "set", "lo", "up")
    _run(*nsenter, "ip", "address", "add", f"{net.get_node_ip(number)}/24", "dev", "eth0")
    _run(*nsenter, "ip", "link", "set", "eth0", "address", net.get_mac(number), "up")
    for other in range(1, count + 1):
        if other != number:
            _run(*nsenter, "ip", "route", "add", net.get_pod_cidr(other), "via", net.get_node_ip(other))
    # A connection to a Service needs a route before kube-proxy's rules replace its destination.
    _run(*nsenter, "ip", "route", "add", net.service_cidr, "dev", "eth0")
    # The setting is per network namespace, so only this cluster's pod traffic is forwarded.
    _run(*nsenter, "sh", "-c", "echo 1 > /proc/sys/net/ipv4/ip_forward")
    _run_ip("route", "replace", net.get_pod_cidr(number), "via", net.get_node_ip(number))


def has_own_namespace(pid: int) -> bool:
    """Return whether the process has left the host's network namespace."""
    return Path(f"/proc/{pid}/ns/net").readlink() != Path("/proc/self/ns/net").readlink()


def disconnect_node(net: ClusterNetwork, number: int) -> None:
    """Remove a stopped node's veth pair. The route stays, so that packets for its pods never take the default route."""
    # The kernel may have deleted the pair already, with the node's namespace.
    subprocess.run(["ip", "link", "del", net.get_veth_name(number)], capture_output=True, check=False)


def down(net: ClusterNetwork) -> None:
    """Remove the bridge, and any veth pairs that were not deleted with their namespaces."""
    for link in _ip_show("link"):
        name = str(link["ifname"])
        if name == net.bridge or name.startswith(f"{net.bridge}n"):
            # The kernel deletes the veth pair of an exited namespace asynchronously, so this may fail.
            subprocess.run(["ip", "link", "del", name], capture_output=True, check=False)
    remaining = [str(link["ifname"]) for link in _ip_show("link") if str(link["ifname"]).startswith(net.bridge)]
    if remaining:
        raise RuntimeError(f"could not remove {', '.join(remaining)}")


def _ip_show(object_type: str) -> list[dict[str, Any]]:
    return cast(list[dict[str, Any]], json.loads(_run("ip", "-json", object_type, "show")))


def _run_ip(*arguments: str) -> str:
    return _run("ip", *arguments)


def _run(*command: str) -> str:
    return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=True).stdout
