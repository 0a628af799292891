"""The entry point of the Kubernetes client: one connection to one cluster, with all of its clients."""

from collections.abc import Sequence
from functools import partial
from typing import Any

from zktui.clients.kube.api.dynamic_client import HttpDynamicClient
from zktui.clients.kube.api.early_list import EarlyList
from zktui.clients.kube.api.event_recorder import HttpEventRecorder
from zktui.clients.kube.api.heartbeat import Heartbeat
from zktui.clients.kube.api.pod_logs import PodLogSource
from zktui.clients.kube.api.resources import (
    BUDGETS,
    CLAIMS,
    NODES,
    STATEFULSET_PODS,
    STATEFULSETS,
    VOLUMES,
    Resource,
    build_server_pods_resource,
    with_overrides,
)
from zktui.clients.kube.api.typed_client import HttpKubeClient
from zktui.clients.kube.api.watch import WatchIntervals, WatchSource, request_list
from zktui.clients.kube.codec import structs
from zktui.clients.kube.rest.cluster_clock import ClusterClock
from zktui.clients.kube.rest.endpoint import ApiEndpoint
from zktui.clients.kube.rest.transport import RetryBudget, Timeouts, Transport
from zktui.clients.kube.streaming.pod_exec import HttpPodExecutor
from zktui.clients.kube.streaming.portforward import PortForwardDialer
from zktui.core.advice.command_hints import ConnectionFlags
from zktui.core.interfaces import Clock, ClusterContext, DeltaSource, Rejection, Success
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.kube.overrides import OverrideRule
from zktui.util.debug_log import kube_log
from zktui.util.errors import ConnectionFailedError, CredentialsRejectedError, NotPermittedError

_EARLY_KINDS = (SourceKind.PODS, SourceKind.STATEFULSETS, SourceKind.BUDGETS)
"""The lists that the first polls need, and a small one. On a slow link, the larger ones would delay those polls."""


class UnreachableContextError(ConnectionFailedError):
    """The API server of `context` gave no usable response to the first request."""

    def __init__(self, context: ClusterContext, message: str, hint: str) -> None:
        super().__init__(message, hint)
        self.context = context


class ClusterConnection:
    """The clients for one cluster. Create it with `connect`, and `close` it on exit."""

    def __init__(
        self,
        endpoint: ApiEndpoint,
        clock: Clock,
        timeouts: Timeouts,
        intervals: WatchIntervals,
        rules: Sequence[OverrideRule] = (),
    ) -> None:
        self.clock = clock
        self._transport = Transport(endpoint, clock, timeouts)
        self._endpoint = endpoint
        self._intervals = intervals
        self._heartbeat = Heartbeat(self._transport, intervals.heartbeat)
        self.context: ClusterContext = endpoint.context
        self.connection_flags: ConnectionFlags = endpoint.connection_flags
        """The flags that a command line needs to reach this cluster."""
        self._rules = tuple(rule for rule in rules if rule.matches_context(self.context.name))
        self._resources: dict[SourceKind, Resource[Any, Any]] = {
            SourceKind.NODES: NODES,
            SourceKind.PODS: with_overrides(self._rules, STATEFULSET_PODS),
            SourceKind.STATEFULSETS: with_overrides(self._rules, STATEFULSETS),
            SourceKind.BUDGETS: BUDGETS,
            SourceKind.CLAIMS: CLAIMS,
            SourceKind.VOLUMES: VOLUMES,
            SourceKind.OTHER_PODS: build_server_pods_resource(self._rules),
        }
        self._early_lists: dict[tuple[SourceKind, str | None], EarlyList] = {}
        self.cluster = HttpKubeClient(self._transport, self._rules, self._make_watch)
        self.event_recorder = HttpEventRecorder(self._transport)
        self.logs = PodLogSource(self._transport)
        self.dialer = PortForwardDialer(endpoint)
        self.objects = HttpDynamicClient(self._transport)
        self.executor = HttpPodExecutor(endpoint, clock)
        self.version = ""
        """The API server's version, such as v1.37.2. It is set by `prepare`."""

    def request_lists(self, namespace: str | None) -> None:
        """Load credentials as `prepare` does, and send some first requests of `create_sources` without waiting.

        Call it before `prepare`, so that the lists travel beside its request.
        """
        self._endpoint.prepare()
        for kind in _EARLY_KINDS:
            request = partial(request_list, self._transport, self._resources[kind], namespace)
            self._early_lists[kind, namespace] = EarlyList(request, self.clock)

    def prepare(self) -> None:
        """Load credentials and check that the API server responds.

        This blocks. Call it before the UI takes the terminal, because a credential plugin may prompt the user. Raises
        `UsageError`, `CredentialsRejectedError`, `NotPermittedError` or `UnreachableContextError`.
        """
        self._endpoint.prepare()
        retry_budget = RetryBudget(self._transport.clock)
        decode = structs.get_decoder(structs.VersionInfo).decode
        reply = self._transport.get("/version", decode, retry_budget=retry_budget)
        if isinstance(reply, Success):
            self.version = reply.value.git_version
            kube_log.debug("Kubernetes %s", self.version)
            return
        if not isinstance(reply, Rejection):
            raise UnreachableContextError(self.context, f"{_capitalize(reply.error)}.", self._build_connection_hint())
        raise self._make_rejection_error(reply)

    def _make_rejection_error(self, reply: Rejection) -> Exception:
        """Return the error for a rejected request for the server's version."""
        if reply.code == 401:
            user = self.context.user or "(none)"
            return CredentialsRejectedError(
                f"{self.context.server} rejected the credentials of user {user} (401).",
                self._endpoint.renewal_error or "Log in again, or select another context with --context.",
            )
        if reply.code == 403:
            user = self.context.user or "(anonymous)"
            return NotPermittedError(
                f"User {user} is forbidden to get /version (403): {reply.message}.",
                "Ask a cluster administrator for access.",
            )
        if reply.code == 429 or reply.code >= 500:
            return UnreachableContextError(
                self.context,
                f"{self.context.server} is overloaded or unhealthy (HTTP {reply.code}: {reply.message[:200]}).",
                "Nothing was changed. Try again later.",
            )
        return UnreachableContextError(
            self.context,
            f"{self.context.server} is not a Kubernetes API server (HTTP {reply.code}: {reply.message[:200]}).",
            self._build_connection_hint(),
        )

    def _build_connection_hint(self) -> str:
        proxy = self._endpoint.proxy
        suspects = f"the proxy ({proxy.source}), the network" if proxy else "the network"
        context = self.context.name
        return f"Nothing was changed. Check {suspects} and context {context}, or select another with --context."

    def create_sources(self, namespace: str | None) -> tuple[DeltaSource, ...]:
        """Return one source per kind. A namespace of None watches all namespaces. Nodes and PVs are cluster-scoped.

        Pods have two sources, so that StatefulSet pods arrive at once, however many other pods must be scanned.
        """
        scope = namespace or ""
        sources: list[DeltaSource] = []
        for kind, resource in self._resources.items():
            watch = self._make_watch(kind, resource, scope, early_list=self._early_lists.pop((kind, namespace), None))
            sources.append(self.cluster.share_watch(resource, scope, watch))
        return tuple(sources)

    def _make_watch(
        self,
        kind: SourceKind,
        resource: Resource[Any, Any],
        namespace: str,
        version: str = "",
        early_list: EarlyList | None = None,
    ) -> DeltaSource:
        return WatchSource(
            self._transport,
            self._heartbeat,
            kind=kind,
            resource=resource,
            namespace=namespace or None,
            intervals=self._intervals,
            version=version,
            early_list=early_list,
        )

    def close(self) -> None:
        """Stop the idle threads. A busy thread stops when its request ends, and does not delay the exit."""
        self._heartbeat.close()
        self.dialer.close()
        self.cluster.close()
        self.event_recorder.close()
        self.objects.close()
        self.executor.close()
        self._endpoint.close()


def connect(
    kubeconfig: str | None = None,
    context: str | None = None,
    namespace: str | None = None,
    *,
    clock: Clock | None = None,
    timeouts: Timeouts | None = None,
    intervals: WatchIntervals | None = None,
    rules: Sequence[OverrideRule] = (),
) -> ClusterConnection:
    """Read the kubeconfig and return a connection, without sending any request.

    `rules` are the user's workload overrides. Raises `UsageError`.
    """
    endpoint = ApiEndpoint.from_kubeconfig(kubeconfig, context, namespace)
    return ClusterConnection(
        endpoint,
        clock=clock or ClusterClock(),
        timeouts=timeouts or Timeouts(),
        intervals=intervals or WatchIntervals(),
        rules=rules,
    )


def _capitalize(text: str) -> str:
    return text if text.startswith("http") else text[:1].upper() + text[1:]
