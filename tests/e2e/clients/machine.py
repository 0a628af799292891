"""A machine for clients on the cluster's bridge. It is not a node, so it is neither drained nor rebooted.

It has its own network namespace with its own kube-proxy, so ClusterIP Services work there without any rule on the host.
Like the nodes, it has no default route.
"""

import subprocess
from collections.abc import Generator
from contextlib import contextmanager

from tests.deadline import DEADLINE
from tests.e2e import gobuild, network, nodes
from tests.e2e.cluster import Cluster, poll_until
from tests.e2e.network import ClusterNetwork

NAME, NUMBER = "client-machine", 40


@contextmanager
def run_client_machine(cluster: Cluster) -> Generator[list[str]]:
    """Provide the prefix that runs a command on the machine, where names resolve as in a pod."""
    registry, net = cluster.registry, ClusterNetwork(int(cluster.registry.metadata["net"]))
    resolv_conf = cluster.folder / f"{NAME}.resolv.conf"
    resolv_conf.write_text(f"nameserver {net.host_ip}\nsearch {nodes.CLUSTER_DOMAIN}\noptions ndots:5\n")
    # kube-proxy looks up the Node that it is told it runs on, and only uses its address family here.
    proxy = [nodes.HERE / "kube-proxy.sh", gobuild.get_bin_dir("kubernetes"), cluster.folder, nodes.get_node_name(1)]
    with registry.lock():
        process = registry.start(NAME, ["unshare", "--net", *proxy])
    try:
        poll_until("the machine's network namespace", lambda: network.has_own_namespace(process.pid), DEADLINE)
        node_count = len(list(cluster.folder.glob(f"*/{nodes.MACHINE_FILE}")))
        network.connect_node(net, NUMBER, node_count, process.pid)
        enter = ["nsenter", "--net", "--target", str(process.pid)]
        rules = [*enter, "nft", "list", "map", "ip", "kube-proxy", "service-ips"]
        poll_until(
            "kube-proxy's rules",
            lambda: net.kubernetes_service_ip in subprocess.check_output(rules, text=True, stderr=subprocess.DEVNULL),
            DEADLINE,
        )
        yield [
            *enter,
            "unshare",
            "--mount",
            "sh",
            "-c",
            'mount --bind "$0" /etc/resolv.conf && exec "$@"',
            str(resolv_conf),
        ]
    finally:
        with registry.lock():
            registry.stop(process)
            network.disconnect_node(net, NUMBER)
