"""``python -m tests.e2e COMMAND``: manage a real local Kubernetes cluster, manually or for the tests.

build, up, down and status act on the cluster. reboot, replace, poweroff and poweron act on one NODE.

Exit codes: 0 success; 1 failure; 2 usage error; 75 skipped because of a missing requirement, which is printed.
"""

import argparse
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from tests.e2e import cluster, gobuild, image_store, images, power, requirements, volumes
from tests.e2e.cluster import KWOK, REAL, Cluster
from tests.e2e.controlplane import ControlPlane

EXIT_SKIPPED = 75
PVC_NAMES = [f"datadir-zk-{ordinal}" for ordinal in range(7)]
"""The PVCs of manifests/zookeeper.yaml, plus those of four more members."""
NODE_COMMANDS = {
    "reboot": power.reboot,
    "replace": power.replace,
    "poweroff": power.power_off,
    "poweron": power.power_on,
}

_start_time = time.monotonic()


def log_progress(text: str) -> None:
    print_stderr(f"[{time.monotonic() - _start_time:6.1f}] {text}")


def print_stderr(text: str) -> None:
    sys.stderr.write(f"{text}\n")
    sys.stderr.flush()


def print_stdout(text: str) -> None:
    """Print a line of output that scripts may read."""
    sys.stdout.write(f"{text}\n")


def main(argv: list[str]) -> int:
    parser = _build_parser()
    args = parser.parse_intermixed_args(argv)
    if (args.command in NODE_COMMANDS) != (args.node is not None):
        parser.error(f"{args.command} {'needs a' if args.node is None else 'takes no'} NODE")
    test_cluster = Cluster(args.folder, persistent=True)
    try:
        if args.command in NODE_COMMANDS:
            # Stopping halfway could leave an unrecorded node. With SIG_IGN, the node would ignore the signals too.
            for signum in (signal.SIGTERM, signal.SIGINT):
                signal.signal(signum, lambda *_: None)
            NODE_COMMANDS[args.command](args.folder, args.node)
            log_progress(f"{args.command} {args.node}: done")
            return 0
        if args.command == "down":
            log_progress(f"stopped {', '.join(test_cluster.down()) or 'nothing: no process was running'}")
            return 0
        if args.command == "status":
            return _print_status(test_cluster)
        requirement = requirements.check_real_nodes(log_progress) if args.nodes == REAL else requirements.check_kwok()
        if requirement.missing:
            print_stdout(f"SKIPPED: {requirement.name}: this machine lacks {'; '.join(requirement.missing)}")
            return EXIT_SKIPPED
        build(args.nodes)
        if args.command == "up":
            start_cluster(test_cluster, args.nodes, args.count, args.affinity)
            print_stdout(f"kubectl: {gobuild.get_bin_dir('kubernetes') / 'kubectl'}")
            print_stdout(f"export KUBECONFIG={test_cluster.kubeconfig}")
    except (gobuild.BuildError, RuntimeError) as error:
        print_stderr(f"e2e: {error}")
        return 1
    except subprocess.CalledProcessError as error:
        print_stderr(f"e2e: {error}\n{error.stderr}")
        return 1
    return 0


def build(kind: str) -> None:
    """Build every component for a cluster with this kind of nodes, unless it is cached."""
    node_modules = gobuild.REAL_NODE_MODULES if kind == REAL else gobuild.SIMULATED_NODE_MODULES
    gobuild.build((*gobuild.CONTROL_PLANE_MODULES, *node_modules), log_progress)
    if kind == REAL:
        images.build(log_progress)
        image_store.build(log_progress)


def start_cluster(test_cluster: Cluster, kind: str, count: int, affinity: bool) -> ControlPlane:
    """Start a cluster with a volume for each of the manifest's PVCs.

    With `affinity`, the volumes are pinned to the nodes in round-robin order.
    """
    plane = test_cluster.up(kind, count, log_progress)
    volume_nodes = [f"node-{index % count + 1}" if affinity else None for index in range(len(PVC_NAMES))]
    disks = test_cluster.folder / "disks"
    try:
        persistent_volumes = [
            volumes.make_volume(disks, "default", pvc_name, node)
            for pvc_name, node in zip(PVC_NAMES, volume_nodes, strict=True)
        ]
        cluster.apply(plane, persistent_volumes)
    except BaseException:
        test_cluster.down()
        raise
    return plane


def _print_status(test_cluster: Cluster) -> int:
    for process in test_cluster.registry.processes:
        print_stdout(f"{process.pid:>8}  {'running' if process.is_alive() else 'exited':8} {process.name}")
    if not test_cluster.is_running:
        print_stdout(f"no cluster is running in {test_cluster.folder}")
        return 1
    print_stdout(f"export KUBECONFIG={test_cluster.kubeconfig}")
    return 0


def _build_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m tests.e2e", description=__doc__)
    parser.add_argument("command", choices=["build", "up", "down", "status", *NODE_COMMANDS])
    parser.add_argument("node", nargs="?", metavar="NODE", help="a node's name, such as node-2")
    parser.add_argument("--nodes", choices=[REAL, KWOK], default=REAL, help="real nodes, or nodes simulated by kwok")
    parser.add_argument("--count", type=int, default=4, help="number of nodes (default: 4)")
    parser.add_argument("--affinity", action="store_true", help="pin each volume to one node, like a local disk")
    parser.add_argument(
        "--folder", type=Path, default=Path(tempfile.gettempdir(), "zktui-e2e"), help="the cluster's state directory"
    )
    return parser


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
