"""`python -m zktui.demo --serve --write-kubeconfig FILE` runs the demo cluster alone, for kubectl and scripts."""

import argparse
import asyncio
import enum
import json
import logging
import os
import signal
import sys
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import NoReturn

from zktui.demo.cluster import ISOLATION_MODES, DemoCluster, IsolationError
from zktui.demo.controllers.node_heartbeat import LEASE_RENEW_INTERVAL
from zktui.demo.fault_client import FaultApiError, call_fault_api
from zktui.demo.kubelet import zk_distribution
from zktui.demo.kubelet.network import NoAddressError
from zktui.demo.kubelet.zk_distribution import MissingSoftwareError
from zktui.demo.name_schemes import DEFAULT_NAMES, FOUR_ZONE_NAMES, NAME_SCHEMES
from zktui.demo.requirements import check_requirements
from zktui.demo.state_dir import NotWritableError, StateDirInUseError

STOP_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
EXIT_INTERRUPTED = 130


class _Parser(argparse.ArgumentParser):
    """An argument parser that reports a usage error in one sentence, as zktui does."""

    def error(self, message: str) -> NoReturn:
        self.exit(2, f"{self.prog}: {message}. See '{self.prog} --help'.\n")


def build_parser() -> argparse.ArgumentParser:
    """Build the argument parser, whose options are also those of `zktui demo`."""
    parser = _Parser(
        prog="zktui demo",
        description="Run a simulated Kubernetes cluster with a real ZooKeeper ensemble.",
        allow_abbrev=False,
    )
    parser.add_argument("--serve", action="store_true", help="run only the cluster, until Ctrl-C")
    parser.add_argument(
        "--nodes", type=_make_range_parser(1, 5000), default=4, metavar="N", help="number of nodes (default: 4)"
    )
    parser.add_argument(
        "--members",
        type=_make_range_parser(0, 250),
        default=3,
        metavar="N",
        help="number of ZooKeeper servers (default: 3)",
    )
    parser.add_argument(
        "--sleeping", type=_make_range_parser(0, 50_000), default=0, metavar="N", help="add N simulated pods"
    )
    parser.add_argument("--clients", action="store_true", help="add sample znodes, and client pods that use them")
    parser.add_argument("--names", choices=NAME_SCHEMES, help="name nodes, members and the context as EKS or GKE does")
    parser.add_argument(
        "--contain",
        choices=ISOLATION_MODES,
        default="auto",
        help="how pods are isolated from this machine: Linux namespaces, or emulated commands "
        "(default: namespaces if available)",
    )
    parser.add_argument("--keep", type=Path, metavar="DIR", help="keep the volumes in this directory")
    parser.add_argument(
        "--write-kubeconfig",
        type=Path,
        action="append",
        default=[],
        metavar="FILE",
        help="write a kubeconfig, which is removed on exit (repeatable)",
    )
    parser.add_argument(
        "--break",
        dest="fault",
        metavar="WHAT[=TARGET]",
        help="inject a fault, such as kill-member=leader, into the demo of $KUBECONFIG or --write-kubeconfig; "
        "`list` lists the faults, and `nothing` clears them",
    )
    parser.add_argument(
        "--heartbeat",
        type=_make_range_parser(1, 20),
        default=LEASE_RENEW_INTERVAL,
        metavar="SECONDS",
        help="interval at which each node renews its Lease (default: 10)",
    )
    parser.add_argument("--until-eof", action="store_true", help="also exit when standard input is closed")
    parser.add_argument("--jsonl", action="store_true", help="print progress as JSON lines with a `state` field")
    parser.add_argument("--prepare", action="store_true", help="find or download ZooKeeper, and exit")
    return parser


def _make_range_parser(minimum: int, maximum: int) -> Callable[[str], int]:
    def convert(text: str) -> int:
        value = int(text)
        if not minimum <= value <= maximum:
            raise argparse.ArgumentTypeError(f"{value} is not between {minimum} and {maximum}")
        return value

    convert.__name__ = "number"
    return convert


class StartupState(enum.StrEnum):
    """The `state` field of a `--jsonl` line."""

    PROGRESS = "progress"
    KUBECONFIG = "kubeconfig"
    """A kubeconfig was written to `path`."""
    READY = "ready"
    """Every member is serving. This is also reported with `--members 0`."""
    LATE = "late"
    """Not every member became ready in time. No further state is reported."""
    FAILED = "failed"
    """The cluster cannot be started."""


def echo(line: str) -> None:
    """Print a line and flush it, so that it also passes through a pipe at once."""
    sys.stdout.write(f"{line}\n")
    sys.stdout.flush()


def report_state(args: argparse.Namespace, state: StartupState, text: str, **fields: str) -> None:
    """Print a startup message as text, or as a JSON line for the parent process if `--jsonl` is set."""
    echo(json.dumps({"state": state, "text": text, **fields}) if args.jsonl else text)


async def serve(args: argparse.Namespace) -> int:
    """Run the cluster until a signal arrives or the startup fails, and return the exit code."""
    loop = asyncio.get_running_loop()
    received = list[int]()
    task = asyncio.ensure_future(_run(args))

    def stop(signum: int) -> None:
        if not received:  # a second Ctrl-C must not interrupt the shutdown
            received.append(signum)
            task.cancel()

    for signum in STOP_SIGNALS:
        loop.add_signal_handler(signum, stop, signum)
    if args.until_eof:
        # The parent process holds the other end of the pipe, which closes however the parent exits.
        loop.add_reader(sys.stdin.fileno(), lambda: os.read(sys.stdin.fileno(), 4096) or stop(signal.SIGHUP))
    try:
        await task
    except asyncio.CancelledError:
        echo("Demo cluster stopped.")
    return 0 if received == [signal.SIGTERM] else EXIT_INTERRUPTED


async def _run(args: argparse.Namespace) -> None:
    started_at = asyncio.get_running_loop().time()
    default_names = FOUR_ZONE_NAMES if args.clients else DEFAULT_NAMES
    cluster = DemoCluster(
        nodes=args.nodes,
        members=args.members,
        fake_pods=args.sleeping,
        names=NAME_SCHEMES.get(args.names, default_names),
        isolation=args.contain,
        keep_dir=args.keep,
        heartbeat_seconds=args.heartbeat,
        on_progress=partial(report_state, args, StartupState.PROGRESS),
    )
    exit_hint = "" if args.jsonl else " Press Ctrl-C to stop."
    async with cluster:
        for path in args.write_kubeconfig:
            cluster.write_kubeconfig(path)
            report_state(args, StartupState.KUBECONFIG, f"kubectl --kubeconfig {path} get pods -o wide", path=str(path))

        try:
            await cluster.wait_ready()
        except TimeoutError:
            state = StartupState.LATE
            message = "Some members are not Ready yet. Check their events and logs."
        else:
            state = StartupState.READY
            serving = min(args.members, args.nodes)
            elapsed = asyncio.get_running_loop().time() - started_at
            message = f"{serving}/{args.members} members up after {elapsed:.1f}s."

        # The clients start last, or they would all connect to the first member that is Ready.
        if args.clients:
            await cluster.clients.start_clients()
        report_state(args, state, message + exit_hint)
        await asyncio.Event().wait()


def _join_names(names: str | list[str]) -> str:
    return names if isinstance(names, str) else ", ".join(names)


def run_break_command(args: argparse.Namespace) -> int:
    """Handle `--break` by sending one request to a running demo cluster. Raise `FaultApiError` if that fails."""
    env_path = os.environ.get("KUBECONFIG", "").partition(os.pathsep)[0]
    kubeconfig = next(iter(args.write_kubeconfig), None) or Path(env_path or Path.home() / ".kube" / "config")
    name, _, target = args.fault.partition("=")
    if name == "list":
        reply = call_fault_api(kubeconfig)
        for fault in reply["faults"]:
            echo(f"{fault['name'] + '=' + fault['target'].upper():<24}  {fault['words']}")
        broken = [f"{kind} {targets}" for kind, names in reply["broken"].items() if (targets := _join_names(names))]
        echo(f"Active faults: {'; '.join(broken) or 'none'}")
        return 0
    body = {"mend": True} if name == "nothing" else {"break": name, "target": target}
    echo(call_fault_api(kubeconfig, body)["done"])
    return 0


def main(argv: Sequence[str] | None = None) -> int:
    """Run the command line and return the exit code.

    The code is 0 after SIGTERM, 130 after Ctrl-C or a closed terminal, and 2 if this machine lacks a prerequisite.
    """
    args = build_parser().parse_args(argv)
    try:
        if args.fault:
            return run_break_command(args)
        check_requirements()
        if args.prepare:
            distribution = zk_distribution.find_distribution(echo)
            echo(f"ZooKeeper {distribution.version} on {distribution.java}")
            return 0
        # asyncio would warn about every remaining line of a log whose reader has disconnected.
        logging.getLogger("asyncio").setLevel(logging.ERROR)
        return asyncio.run(serve(args))
    except (
        MissingSoftwareError,
        NoAddressError,
        IsolationError,
        StateDirInUseError,
        NotWritableError,
        FaultApiError,
    ) as exc:
        if args.jsonl:
            report_state(args, StartupState.FAILED, str(exc))
        else:
            sys.stderr.write(f"zktui demo: {exc}\n")
        return 2


if __name__ == "__main__":
    sys.exit(main())
