"""The way in: one connection to one cluster, and everything that the program asks of it."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from zktui.clients.kube.api.dynamic_client import KubeObjects
from zktui.clients.kube.api.event_recorder import EventWriter
from zktui.clients.kube.api.heartbeat import Heartbeat
from zktui.clients.kube.api.pod_logs import PodLogs
from zktui.clients.kube.api.resources import (
    BUDGETS,
    CLAIMS,
    MEMBERS,
    NODES,
    STATEFULSETS,
    VOLUMES,
    Resource,
    obeying,
    servers,
)
from zktui.clients.kube.api.typed_client import KubeCluster
from zktui.clients.kube.api.watch import Rhythm, WatchSource
from zktui.clients.kube.codec import structs
from zktui.clients.kube.rest.endpoint import Access
from zktui.clients.kube.rest.transport import Patience, Timeouts, Transport
from zktui.clients.kube.streaming.pod_exec import PodExec
from zktui.clients.kube.streaming.portforward import PortForward
from zktui.core.command_hints import ConnectionFlags
from zktui.core.deltas import SourceKind
from zktui.core.interfaces import Clock, ClusterContext, DeltaSource, Rejection, Success
from zktui.core.interfaces.clock import SystemClock
from zktui.core.kube.overrides import OverrideRule
from zktui.util.errors import ConnectionFailedError, CredentialsRejectedError, NotPermittedError


class Connection:
    """Ports to one cluster. Made by `connect`; `close` it on the way out."""

    def __init__(
        self, access: Access, clock: Clock, timeouts: Timeouts, rhythm: Rhythm, rules: Sequence[OverrideRule] = ()
    ) -> None:
        self._transport = Transport(access, clock, timeouts)
        self._access = access
        self._rhythm = rhythm
        self._heartbeat = Heartbeat(self._transport, rhythm.beat)
        self.place: ClusterContext = access.place
        self.reach: ConnectionFlags = access.reach
        """What a command line needs to lead to this cluster."""
        self._rules = tuple(rule for rule in rules if rule.matches_context(self.place.context))
        self.cluster = KubeCluster(self._transport, self._rules, self._watch)
        self.announcer = EventWriter(self._transport)
        self.logs = PodLogs(self._transport)
        self.dialer = PortForward(access)
        self.objects = KubeObjects(self._transport)
        self.executor = PodExec(access, clock)
        self.version = ""
        """The server's, such as v1.37.2; known after `prepare`."""

    def prepare(self) -> None:
        """Get credentials and make sure that the API server answers. Blocks; call it before a screen is taken, since a
        credential plugin may ask its user something.

        Raises UsageError, CredentialsRefused, NotPermitted or ConnectionFailed.
        """
        self._access.prepare()
        patience = Patience(self._transport.clock)
        reply = self._transport.get("/version", structs.decoder(structs.Version).decode, patience=patience)
        if isinstance(reply, Success):
            self.version = reply.value.git_version
            return
        if not isinstance(reply, Rejection):
            raise ConnectionFailedError(f"{_capital(reply.error)}.", self._what_to_check())
        if reply.code == 401:
            raise CredentialsRejectedError(
                f"{self.place.server} does not accept the credentials of {self.place.user or 'nobody'} (401).",
                self._access.trouble or "Log in again, or choose another context with --context.",
            )
        if reply.code == 403:
            raise NotPermittedError(
                f"{self.place.user or 'An anonymous user'} may not read /version (403): {reply.message}.",
                "Ask for a role that allows it.",
            )
        if reply.code == 429 or reply.code >= 500:
            raise ConnectionFailedError(
                f"{self.place.server} has too much to do or is not well (HTTP {reply.code}: {reply.message[:200]}).",
                "Nothing was changed. Try again in a while.",
            )
        raise ConnectionFailedError(
            f"{self.place.server} does not answer as an API server does (HTTP {reply.code}: {reply.message[:200]}).",
            self._what_to_check(),
        )

    def _what_to_check(self) -> str:
        proxy = self._access.proxy
        what = f"the proxy ({proxy.source}), the network" if proxy else "the network"
        return f"Nothing was changed. Check {what} and context {self.place.context}, or choose another with --context."

    def sources(self, namespace: str | None) -> tuple[DeltaSource, ...]:
        """One source for each kind; None watches all namespaces. Nodes and volumes belong to no namespace.

        Pods have two: those of StatefulSets come at once, however many others there are to look through.
        """
        watched = {
            SourceKind.NODES: NODES,
            SourceKind.PODS: obeying(self._rules, MEMBERS),
            SourceKind.STATEFULSETS: obeying(self._rules, STATEFULSETS),
            SourceKind.BUDGETS: BUDGETS,
            SourceKind.CLAIMS: CLAIMS,
            SourceKind.VOLUMES: VOLUMES,
            SourceKind.OTHER_PODS: servers(self._rules),
        }
        where = namespace or ""
        return tuple(self.cluster.share(each, where, self._watch(kind, each, where)) for kind, each in watched.items())

    def _watch(self, kind: SourceKind, resource: Resource[Any, Any], namespace: str, version: str = "") -> DeltaSource:
        return WatchSource(self._transport, self._heartbeat, kind, resource, namespace or None, self._rhythm, version)

    def close(self) -> None:
        """End the threads that are idle; those in the middle of a request end with it, and hold nothing up."""
        self._heartbeat.close()
        self.dialer.close()
        self.cluster.close()
        self.announcer.close()
        self.objects.close()
        self.executor.close()
        self._access.close()


def connect(
    kubeconfig: str | None = None,
    context: str | None = None,
    namespace: str | None = None,
    *,
    clock: Clock | None = None,
    timeouts: Timeouts | None = None,
    rhythm: Rhythm | None = None,
    rules: Sequence[OverrideRule] = (),
) -> Connection:
    """Reads the kubeconfig and sends nothing yet. `rules` are what the user says of workloads. Raises UsageError."""
    access = Access.of(kubeconfig, context, namespace)
    return Connection(access, clock or SystemClock(), timeouts or Timeouts(), rhythm or Rhythm(), rules)


def _capital(text: str) -> str:
    return text if text.startswith("http") else text[:1].upper() + text[1:]
