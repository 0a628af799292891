"""Runs etcd, the API server, the controller manager and the scheduler as local processes."""

import ipaddress
import socket
import subprocess
import time
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from tests.deadline import CLUSTER_DEADLINE
from tests.e2e import gobuild
from tests.e2e.pki import CertificateAuthority
from tests.e2e.process_registry import ProcessRegistry

TOKEN_ISSUER = "https://kubernetes.default.svc.cluster.local"


@dataclass(frozen=True)
class ControlPlane:
    """A running control plane. `kubeconfig` has admin credentials."""

    server: str
    kubeconfig: Path
    ca: CertificateAuthority
    registry: ProcessRegistry

    def kubectl(self, *arguments: str, stdin: str | None = None) -> str:
        """Run kubectl as the admin and return its stdout. Raises `subprocess.CalledProcessError`."""
        program = gobuild.get_bin_dir("kubernetes") / "kubectl"
        command = [program, "--kubeconfig", self.kubeconfig, *arguments]
        # A private HOME keeps kubectl away from the user's kuberc and discovery cache.
        environment = {"HOME": str(self.registry.folder), "PATH": "/usr/bin:/bin"}
        return subprocess.run(
            command, input=stdin or "", capture_output=True, text=True, check=True, env=environment
        ).stdout


def start(registry: ProcessRegistry, address: str, service_cidr: str, kubernetes_service_ip: str) -> ControlPlane:
    """Start the control plane on `address` and wait until /readyz reports ok, which takes seconds."""
    plane, signing_key = start_api_server(registry, address, service_cidr, kubernetes_service_ip)
    _start_controllers(plane, signing_key)
    return plane


def start_api_server(
    registry: ProcessRegistry, address: str, service_cidr: str, kubernetes_service_ip: str, **extra_flags: str
) -> tuple[ControlPlane, Path]:
    """Start only etcd and the API server, so that no controller modifies objects.

    Return the control plane and the token signing key. `extra_flags` are API server flags, with underscores for
    hyphens.
    """
    authority = CertificateAuthority(registry.folder / "pki")
    etcd_url = _start_etcd(registry)
    (port,) = _find_free_ports(address, 1)
    server = f"https://{address}:{port}"
    admin = authority.issue("admin", "kubernetes-admin", ["system:masters"])
    kubeconfig = authority.write_kubeconfig(registry.folder / "kubeconfig", server, admin)
    plane = ControlPlane(server, kubeconfig, authority, registry)
    flags = {
        "etcd-servers": etcd_url,
        "bind-address": address,
        "secure-port": str(port),
        "service-cluster-ip-range": service_cidr,
    }
    signing_key = _spawn_api_server(
        plane, [address, kubernetes_service_ip], {**flags, **{k.replace("_", "-"): v for k, v in extra_flags.items()}}
    )
    _wait_until_ready(plane)
    return plane, signing_key


def _start_etcd(registry: ProcessRegistry) -> str:
    client_url, peer_url = (f"http://127.0.0.1:{port}" for port in _find_free_ports("127.0.0.1", 2))
    options = {
        "name": "e2e",
        "data-dir": registry.folder / "etcd",
        "listen-client-urls": client_url,
        "advertise-client-urls": client_url,
        "listen-peer-urls": peer_url,
        "initial-advertise-peer-urls": peer_url,
        "initial-cluster": f"e2e={peer_url}",
        "log-level": "warn",
        # Test data need not survive a power failure.
        "unsafe-no-fsync": "true",
    }
    registry.start("etcd", [gobuild.get_bin_dir("etcd") / "etcd", *_format_flags(options)])
    return client_url


def _spawn_api_server(plane: ControlPlane, addresses: Sequence[str], flags: Mapping[str, str]) -> Path:
    """Start the API server and return the key that signs ServiceAccount tokens."""
    issue, ca = plane.ca.issue, plane.ca.root.certificate
    names = [*addresses, "localhost", "kubernetes", "kubernetes.default.svc", "127.0.0.1"]
    serving_cert = issue("apiserver", "kube-apiserver", (), dict.fromkeys(names))
    kubelet_client_cert = issue("apiserver-kubelet-client", "kube-apiserver-kubelet-client", ["system:masters"])
    private_key, public_key = plane.ca.create_signing_key()
    options = {
        **flags,
        "advertise-address": addresses[0],
        "tls-cert-file": serving_cert.certificate,
        "tls-private-key-file": serving_cert.key,
        "client-ca-file": ca,
        "authorization-mode": "Node,RBAC",
        "enable-admission-plugins": "NodeRestriction",
        "allow-privileged": "true",
        "service-account-issuer": TOKEN_ISSUER,
        "service-account-key-file": public_key,
        "service-account-signing-key-file": private_key,
        "kubelet-certificate-authority": ca,
        "kubelet-client-certificate": kubelet_client_cert.certificate,
        "kubelet-client-key": kubelet_client_cert.key,
        "kubelet-preferred-address-types": "InternalIP",
        # No test needs a delay for watches and in-flight requests at shutdown.
        "shutdown-delay-duration": "0s",
    }
    if ipaddress.ip_address(addresses[0]).is_loopback:
        # A loopback address cannot be an endpoint of the kubernetes Service, so the Service gets none.
        options["endpoint-reconciler-type"] = "none"
    plane.registry.start(
        "kube-apiserver", [gobuild.get_bin_dir("kubernetes") / "kube-apiserver", *_format_flags(options)]
    )
    return private_key


def _start_controllers(plane: ControlPlane, signing_key: Path) -> None:
    issue, folder = plane.ca.issue, plane.registry.folder
    for name, extra_flags in (
        (
            "kube-controller-manager",
            {
                "root-ca-file": plane.ca.root.certificate,
                "service-account-private-key-file": signing_key,
                "use-service-account-credentials": "true",
            },
        ),
        ("kube-scheduler", {}),
    ):
        client_cert = issue(name, f"system:{name}")
        kubeconfig = plane.ca.write_kubeconfig(folder / f"{name}.kubeconfig", plane.server, client_cert)
        # A single instance needs no leader election, and nothing scrapes its metrics port.
        options = {"kubeconfig": kubeconfig, "leader-elect": "false", "secure-port": "0", **extra_flags}
        plane.registry.start(name, [gobuild.get_bin_dir("kubernetes") / name, *_format_flags(options)])


def _wait_until_ready(plane: ControlPlane) -> None:
    deadline = time.monotonic() + CLUSTER_DEADLINE
    while True:
        try:
            if plane.kubectl("get", "--raw", "/readyz") == "ok":
                return
        except subprocess.CalledProcessError as error:
            dead = [process.name for process in plane.registry.processes if not process.is_alive()]
            if dead or time.monotonic() > deadline:
                log_tail = plane.registry.read_log_tail(dead[0] if dead else "kube-apiserver")
                raise RuntimeError(f"the API server is not ready: {str(error.stderr).strip()}\n{log_tail}") from error
        time.sleep(0.2)


def _format_flags(options: Mapping[str, str | int | Path]) -> list[str]:
    return [f"--{name}={value}" for name, value in options.items()]


def _find_free_ports(address: str, count: int) -> list[int]:
    """Return `count` distinct free ports. The kernel is unlikely to reassign them soon."""
    with ExitStack() as stack:
        sockets = [stack.enter_context(socket.socket()) for _ in range(count)]
        for sock in sockets:
            sock.bind((address, 0))
        return [int(sock.getsockname()[1]) for sock in sockets]
