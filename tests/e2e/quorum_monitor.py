"""``python -m tests.e2e.quorum_monitor``: measure an ensemble's availability during an operation, without zktui.

Two kubectl watches supply the pods and the addresses that DNS would return. Each member is polled with `srvr` ten times
a second at its pod IP, while an ordinary client writes continuously.

The monitor prints `judging` once every member is serving and the first write is acknowledged. It runs until stdin is
closed (or Ctrl-C). It then waits until every member is serving again, verifies all acknowledged writes, and prints the
statistics as JSON.

Exit codes: 0 monitoring completed, whatever the result; 1 there was no ensemble to monitor, or SIGTERM was received.
"""

import argparse
import asyncio
import contextlib
import json
import logging
import os
import re
import signal
import ssl
import sys
import threading
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, cast

from tests.deadline import CLUSTER_DEADLINE
from tests.e2e.quorum_stats import QuorumStats, Sample, SrvrReply, compute_stats
from tests.e2e.writer import KAZOO_ERRORS, ContinuousWriter

POLL_INTERVAL = 0.1
"""Seconds between two samples of all members."""
TLS_POLL_INTERVAL = 0.5
REPLY_TIMEOUT = 2.0
"""Seconds until a member counts as unresponsive. This is generous, so that a busy machine is not seen as an outage."""
CLIENT_PORT = 2181
READY_MESSAGE = "judging"

JsonObject = dict[str, Any]


class KubectlWatch:
    """The current objects of one kind, from a `kubectl get --watch` that is restarted whenever it exits."""

    def __init__(self, kubectl: str, arguments: list[str], on_change: Callable[[], None]) -> None:
        self._command = [kubectl, "get", *arguments, "--watch", "--output-watch-events", "-o", "json"]
        self._on_change = on_change
        self._process: asyncio.subprocess.Process | None = None
        self.objects: dict[str, JsonObject] = {}

    def kill(self) -> None:
        if self._process is not None:
            with contextlib.suppress(ProcessLookupError):
                self._process.kill()

    async def run(self) -> None:
        """Watch until cancelled."""
        while True:
            self._process = process = await asyncio.create_subprocess_exec(
                *self._command,
                stdin=asyncio.subprocess.DEVNULL,
                stdout=asyncio.subprocess.PIPE,
                stderr=asyncio.subprocess.DEVNULL,
                limit=1 << 22,
            )
            try:
                assert process.stdout is not None
                await self._read_events(process.stdout)
            finally:
                self.kill()
                await process.wait()
            await asyncio.sleep(POLL_INTERVAL)

    async def _read_events(self, stream: asyncio.StreamReader) -> None:
        # A new watch first lists all existing objects, without marking the end of the list. It does not report objects
        # that were deleted between two watches.
        before = dict(self.objects)
        asyncio.get_running_loop().call_later(REPLY_TIMEOUT, self._drop_stale, before)
        while line := await stream.readline():
            event = cast(JsonObject, json.loads(line))
            name = str(event["object"]["metadata"]["name"])
            if event["type"] == "DELETED":
                self.objects.pop(name, None)
            else:
                self.objects[name] = event["object"]
            self._on_change()

    def _drop_stale(self, before: Mapping[str, JsonObject]) -> None:
        """Drop the objects of `before` that the new watch has not reported again."""
        for name, old_object in before.items():
            if self.objects.get(name) is old_object:
                del self.objects[name]


@dataclass(frozen=True, slots=True)
class Pod:
    name: str
    uid: str
    address: str
    """The pod IP, or "" if the pod has none yet."""


def parse_pods(objects: Mapping[str, JsonObject]) -> list[Pod]:
    return [
        Pod(_get_member_name(pod["metadata"]), str(pod["metadata"]["uid"]), str(pod.get("status", {}).get("podIP", "")))
        for _, pod in sorted(objects.items())
    ]


def _get_member_name(metadata: JsonObject) -> str:
    """Return the pod's name, or the Deployment's name for a ReplicaSet's pod, whose successor is named differently."""
    template_hash = metadata.get("labels", {}).get("pod-template-hash")
    return str(metadata["name"]).partition(f"-{template_hash}-")[0] if template_hash else str(metadata["name"])


def list_ready_addresses(slices: Mapping[str, JsonObject], port: int = CLIENT_PORT) -> list[str]:
    """Return the addresses that DNS returns for headless Services: those of the endpoints that count as ready."""
    return [
        f"{address}:{port}"
        for endpoint_slice in slices.values()
        for endpoint in endpoint_slice.get("endpoints") or ()
        if endpoint.get("conditions", {}).get("ready") is not False
        for address in endpoint["addresses"]
    ]


async def query_srvr(
    address: str, port: int = CLIENT_PORT, tls: ssl.SSLContext | None = None
) -> tuple[str, int | None]:
    """Return the mode and epoch from `srvr`. The mode is "" if there is no reply or the reply has no mode."""
    writer: asyncio.StreamWriter | None = None
    try:
        async with asyncio.timeout(REPLY_TIMEOUT):
            reader, writer = await asyncio.open_connection(address, port, ssl=tls)
            writer.write(b"srvr")
            text = (await reader.read()).decode(errors="replace")
    except OSError, TimeoutError:
        return "", None
    finally:
        if writer is not None:
            writer.close()
    mode = re.search(r"^Mode: (.+)$", text, re.MULTILINE)
    zxid = re.search(r"^Zxid: 0x([0-9a-f]+)$", text, re.MULTILINE)
    return mode[1].strip() if mode else "", int(zxid[1], 16) >> 32 if zxid else None


@dataclass(frozen=True)
class ClientEndpoint:
    """The members' client port, and the certificates to use if it requires TLS."""

    port: int = CLIENT_PORT
    key_file: str = ""
    """The file with the client's certificate and key, or "" for plaintext."""
    ca_file: str = ""

    @property
    def poll_interval(self) -> float:
        """Seconds between two samples. Each TLS sample needs a handshake, which costs a server more than the reply."""
        return TLS_POLL_INTERVAL if self.key_file else POLL_INTERVAL

    def create_ssl_context(self) -> ssl.SSLContext | None:
        if not self.key_file:
            return None
        context = ssl.create_default_context(cafile=self.ca_file)
        context.load_cert_chain(self.key_file)
        return context

    def get_kazoo_options(self) -> JsonObject:
        """Return the keyword arguments that `KazooClient` needs for this endpoint."""
        if not self.key_file:
            return {}
        return {"use_ssl": True, "certfile": self.key_file, "keyfile": self.key_file, "ca": self.ca_file}


class QuorumMonitor:
    """One monitoring run of an ensemble with `members` voters. `services` holds comma-separated Service names."""

    def __init__(
        self,
        kubectl: str,
        kubectl_flags: list[str],
        selector: str,
        services: str,
        members: int,
        endpoint: ClientEndpoint | None = None,
    ) -> None:
        self._members, self._endpoint = members, endpoint or ClientEndpoint()
        self._tls = self._endpoint.create_ssl_context()
        self._pods = KubectlWatch(kubectl, ["pods", *kubectl_flags, "-l", selector], lambda: None)
        service_selector = f"kubernetes.io/service-name in ({services})"
        self._slices = KubectlWatch(
            kubectl, ["endpointslices", *kubectl_flags, "-l", service_selector], self._update_hosts
        )
        self._samples: list[Sample] = []
        self._sample_tasks: set[asyncio.Task[None]] = set()
        self._writer: ContinuousWriter | None = None

    async def run(self, on_ready: Callable[[], None], stop_requested: asyncio.Event) -> QuorumStats:
        """Call `on_ready` once monitoring has started, and monitor until `stop_requested` is set.

        Raises TimeoutError if the ensemble does not become healthy first.
        """
        watch_tasks = [asyncio.create_task(w.run()) for w in (self._pods, self._slices)]
        sampling_task = asyncio.create_task(self._sample_forever())
        try:
            await self._wait_until_healthy(CLUSTER_DEADLINE)
            self._writer = ContinuousWriter(
                list_ready_addresses(self._slices.objects, self._endpoint.port), **self._endpoint.get_kazoo_options()
            )
            await asyncio.to_thread(self._writer.start)
            await self._wait_until(lambda: self._has_acknowledged_write, CLUSTER_DEADLINE)
            await self._wait_until_healthy(CLUSTER_DEADLINE)
            # The first counted sample shows a healthy ensemble, however soon the operation starts.
            self._samples[:] = sorted(self._samples, key=lambda sample: sample.at)[-1:]
            on_ready()
            await stop_requested.wait()
            with contextlib.suppress(TimeoutError):
                await self._wait_until_healthy(CLUSTER_DEADLINE)
            await asyncio.to_thread(self._writer.stop)
            sampling_task.cancel()
            await asyncio.gather(*self._sample_tasks)
            members = {
                pod.name: pod.address and f"{pod.address}:{self._endpoint.port}"
                for pod in parse_pods(self._pods.objects)
            }
            samples = sorted(self._samples, key=lambda sample: sample.at)
            writes = await asyncio.to_thread(self._writer.verify, members)
        finally:
            for task in (sampling_task, *watch_tasks, *self._sample_tasks):
                task.cancel()
            await asyncio.gather(sampling_task, *watch_tasks, *self._sample_tasks, return_exceptions=True)
        return compute_stats(samples, self._members, replace(writes, gap_begins=writes.gap_begins - samples[0].at))

    def abort(self) -> None:
        """Exit immediately without a result. A normal exit would wait for kazoo's threads."""
        for watch in (self._pods, self._slices):
            watch.kill()
        os._exit(1)

    @property
    def _has_acknowledged_write(self) -> bool:
        return self._writer is not None and self._writer.acknowledged > 0

    def _update_hosts(self) -> None:
        if self._writer is not None:
            self._writer.set_hosts(list_ready_addresses(self._slices.objects, self._endpoint.port))

    async def _wait_until_healthy(self, timeout: float) -> None:
        """Wait until one second's worth of consecutive samples shows a leader and every member serving."""
        required = round(1 / self._endpoint.poll_interval)
        first_index = len(self._samples)

        def is_healthy() -> bool:
            recent = sorted(self._samples[first_index:], key=lambda sample: sample.at)[-required:]
            return len(recent) == required and all(
                sample.serving == self._members and sample.leaders for sample in recent
            )

        await self._wait_until(is_healthy, timeout)

    async def _wait_until(self, predicate: Callable[[], bool], timeout: float) -> None:
        async with asyncio.timeout(timeout):
            while not predicate():  # noqa: ASYNC110  many tasks affect the condition
                await asyncio.sleep(POLL_INTERVAL)

    async def _sample_forever(self) -> None:
        """Take samples at a fixed rate, without waiting for a slow sample to finish."""
        due = time.monotonic()
        while True:
            due = max(due + self._endpoint.poll_interval, time.monotonic())
            await asyncio.sleep(due - time.monotonic())
            task = asyncio.create_task(self._take_sample(time.monotonic()))
            self._sample_tasks.add(task)
            task.add_done_callback(self._sample_tasks.discard)

    async def _take_sample(self, at: float) -> None:
        pods = parse_pods(self._pods.objects)
        replies = await asyncio.gather(*(self._query_pod(pod) for pod in pods))
        # If a Deployment has two pods, the one that is serving represents the member.
        pod_replies = sorted(zip(pods, replies, strict=True), key=lambda pair: pair[1].is_serving)
        self._samples.append(Sample(at, {pod.name: reply for pod, reply in pod_replies}))

    async def _query_pod(self, pod: Pod) -> SrvrReply:
        if not pod.address:
            return SrvrReply(pod.uid)
        return SrvrReply(pod.uid, *await query_srvr(pod.address, self._endpoint.port, self._tls))


def main(argv: list[str]) -> int:
    args = _build_parser().parse_args(argv)
    # Kazoo logs every connection. Keep those messages out of the output that callers parse.
    logging.basicConfig(filename=args.log, level=logging.INFO, format="%(asctime)s %(name)s %(message)s")
    kubectl_flags = ["-n", args.namespace, *(["--kubeconfig", str(args.kubeconfig)] if args.kubeconfig else [])]
    endpoint = ClientEndpoint(args.port, args.key, args.authority)
    monitor = QuorumMonitor(args.kubectl, kubectl_flags, args.selector, args.service, args.members, endpoint)
    try:
        stats = asyncio.run(_run_until_eof(monitor))
    except (TimeoutError, *KAZOO_ERRORS) as error:
        sys.stderr.write(f"quorum_monitor: found no ensemble with {args.members} serving members: {error}\n")
        return 1
    sys.stdout.write(json.dumps(stats.to_dict(), indent=1) + "\n")
    return 0


async def _run_until_eof(monitor: QuorumMonitor) -> QuorumStats:
    stop_requested = asyncio.Event()
    loop = asyncio.get_running_loop()
    loop.add_signal_handler(signal.SIGINT, stop_requested.set)
    loop.add_signal_handler(signal.SIGTERM, monitor.abort)

    def wait_for_eof() -> None:
        sys.stdin.read()
        with contextlib.suppress(RuntimeError):  # the loop is closed, so monitoring has already ended
            loop.call_soon_threadsafe(stop_requested.set)

    def on_ready() -> None:
        sys.stdout.write(f"{READY_MESSAGE}\n")
        sys.stdout.flush()
        threading.Thread(target=wait_for_eof, daemon=True).start()

    return await monitor.run(on_ready, stop_requested)


def _build_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m tests.e2e.quorum_monitor", description=__doc__)
    parser.formatter_class = argparse.RawDescriptionHelpFormatter
    parser.add_argument("--kubectl", default="kubectl")
    parser.add_argument("--kubeconfig", type=Path)
    parser.add_argument("--namespace", default="default")
    parser.add_argument("--selector", default="app=zk", help="label selector for the members' pods")
    parser.add_argument("--service", default="zk-hs", help="the headless Services whose names a client resolves")
    parser.add_argument("--members", type=int, default=3, help="number of voters")
    parser.add_argument("--port", type=int, default=CLIENT_PORT, help="the members' client port")
    parser.add_argument("--key", default="", help="PEM file with the client's certificate and key, for TLS")
    parser.add_argument("--authority", default="", help="PEM file with the CA certificate for the members")
    parser.add_argument("--log", type=Path, help="log file for the ZooKeeper client")
    return parser


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
