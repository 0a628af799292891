"""The details screen for a pod, node or PDB. It reads the object on opening, on each change, and on request."""

import asyncio
import re
from collections.abc import Callable, Iterator
from functools import partial
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.screen import Screen
lazy import yaml

from zktui.core.advice import command_hints
from zktui.core.advice.crowding import SPREAD_ACTION
from zktui.core.cache.view import ClusterView, EnsembleView
from zktui.core.interfaces import DynamicClient, Rejection, Reply, Success
from zktui.core.kube.api_resources import (
    BUDGETS,
    EVENTS,
    NODES,
    PODS,
    ApiResource,
)
from zktui.core.kube.events import NODE_EVENTS_NAMESPACE, ObservedEvent, decode_event
from zktui.core.kube.objects import DisruptionBudget, Node, Pod
from zktui.core.kube.pdb import find_pod_budgets
from zktui.core.kube.unstructured import Unstructured, get_bool, get_objects, get_text
from zktui.core.load.model import NO_LOAD
from zktui.core.zookeeper.metrics import ServerMetrics
from zktui.core.zookeeper.types import Member
from zktui.maintenance.state.node_annotations import get_cordon_run_id
from zktui.monitoring.live_diagnosis import LiveDiagnosis
from zktui.safety.model.errors import RunStartError
from zktui.session import Session
from zktui.tui.ensemble.describe import describe_budget, describe_cordon, describe_node, describe_pod, sanitize_document
from zktui.tui.ensemble.replies import RepliesScreen
from zktui.tui.ensemble.resource_facts import describe_resources
from zktui.tui.ensemble.server_facts import describe_server
from zktui.tui.ensemble.shell import open_shell
from zktui.tui.logs.previous import PreviousLogScreen
from zktui.tui.support.app_access import get_app, is_suspended
from zktui.tui.support.repaint import Painter
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.cancel_on_remove import CancelOnRemoveMixin
from zktui.tui.widgets.confirm import ConfirmScreen
from zktui.tui.widgets.footer import KeyBar
from zktui.tui.widgets.page import Page, PageRow, build_row
from zktui.tui.widgets.pane import Pane

RESOURCE_BY_TYPE = {
    Pod: PODS,
    Node: NODES,
    DisruptionBudget: BUDGETS,
}
MAX_OWNER_DEPTH = 4
"""The number of owner references that are followed upward from a pod."""


class DetailsScreen(CancelOnRemoveMixin, Screen[None]):
    ERROR_SUBJECT = "The details"
    ERROR_HINT = "Press r to refresh."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("c", "cordon(True)", "Cordon"),
        Binding("c", "cordon(False)", "Uncordon"),
        Binding("R", "restart", "Restart"),
        Binding("t", "shell", "Shell"),
        Binding("w", "replies", "Replies"),
        Binding("p,P", "previous_log", "Previous log", key_display="p"),
        Binding("escape", "dismiss", "Back"),  # a narrow footer drops the keys from the end
        Binding("x", "toggle_yaml", "YAML"),
        Binding("y", "copy", "Copy"),
        Binding("r", "retry", "Refresh"),
    ]
    DEFAULT_CSS = "DetailsScreen Page { padding-left: 1; }"

    def __init__(
        self,
        session: Session,
        painter: Painter,
        subject: Pod | Node | DisruptionBudget,
        diagnosis: LiveDiagnosis,
        *,
        asks_cordon: bool = False,
        on_restart: Callable[[], None] | None = None,
    ) -> None:
        """With `asks_cordon`, a schedulable node's screen opens with the question whether to cordon it.

        `on_restart` opens the review of a restart, if the subject is a member.
        """
        super().__init__()
        self._diagnosis = diagnosis
        self._on_restart = on_restart
        self._asks_cordon = asks_cordon
        self._metrics: Reply[ServerMetrics] | None = None
        self._session = session
        self._painter = painter
        self._subject = subject
        self._namespace = "" if isinstance(subject, Node) else subject.namespace
        self._resource_version = ""
        """The object's resource version in the newest view. A change triggers a new read."""
        self._show_yaml = False
        self._document: Unstructured | None = None
        self._raw_node: Unstructured | None = None
        """The unsanitized document of a node, whose managed fields show who changed what."""
        self._description_rows: list[PageRow] = []
        self._resource_rows: list[PageRow] = []
        self._page = Page()
        self._pane = Pane(self._page)

    def compose(self) -> ComposeResult:
        yield self._pane
        yield KeyBar()

    def on_mount(self) -> None:
        self._pane.set_title_spans(self._subject.name, Span("  loading…", Tone.DIM))
        self._page.focus()
        self.add_cleanup(self._painter.subscribe(self._reload_if_changed))
        self.add_cleanup(self._painter.subscribe(self.guard_callback(self._show_description)))
        self.action_reload()

    def _reload_if_changed(self, view: ClusterView) -> None:
        """Read the object again if the view has a new version of it."""
        cached = [*view.pods, *view.nodes, *view.budgets]
        version = next((obj.resource_version for obj in cached if obj.uid == self._subject.uid), "")
        if version != self._resource_version:
            previous = self._resource_version
            self._resource_version = version
            if previous:
                self.action_reload()

    def action_retry(self) -> None:
        if isinstance(self._subject, Pod):
            self._diagnosis.resources.retry(self._subject)
        self.action_reload()

    def action_reload(self) -> None:
        self.run_worker(self._load, name="details", exclusive=True)
        self.run_worker(self._read_metrics, name="metrics", exclusive=True, group="metrics")

    def _find_member(self, view: ClusterView) -> tuple[EnsembleView, Member] | None:
        for ensemble in view.ensembles:
            for member in ensemble.members:
                if member.pod.uid == self._subject.uid:
                    return ensemble, member
        return None

    async def _read_metrics(self) -> None:
        if (found := self._find_member(self._painter.view)) is not None:
            ensemble_view, member = found
            self._metrics = await self._session.members.read_counters(ensemble_view.ensemble, member.pod)
            self._show_description(self._painter.view)

    def _show_description(self, view: ClusterView) -> None:
        if self._show_yaml and self._document is not None:
            return
        server_rows: list[PageRow] = []
        if (found := self._find_member(view)) is not None:
            ensemble, member = found
            history = self._diagnosis.load.get_history(ensemble.key)
            load = history.samples[-1].get_member(member.pod.name) if history is not None else NO_LOAD
            server_rows += describe_server(view, ensemble, member, load=load, reply=self._metrics)
            self._update_resources(view, ensemble, member)
            server_rows += self._resource_rows
        self._page.show([*server_rows, *self._description_rows])

    def _update_resources(self, view: ClusterView, ensemble: EnsembleView, member: Member) -> None:
        """Measure only while the user can see the result."""
        if not self.is_active or is_suspended(self):
            return
        resources = self._diagnosis.resources.update(view, ensemble.ensemble, member.pod)
        self._resource_rows = [] if resources is None else list(describe_resources(resources, view.at))

    async def _load(self) -> None:
        api = self._session.objects
        subject = self._subject
        if api is None:
            self._show_error("not connected to an API server")
            return
        reply = await api.read(RESOURCE_BY_TYPE[type(subject)], self._namespace, subject.name)
        if not isinstance(reply, Success):
            deleted = isinstance(reply, Rejection) and reply.code == 404
            self._show_error("deleted" if deleted else _describe_failure(reply))
            return
        if get_text(reply.value, "metadata", "uid") != subject.uid:
            self._show_error("deleted and recreated")
            return

        self._description_rows = await self._read_description(api, reply.value)
        if isinstance(subject, Node):
            self._raw_node = reply.value
        self._document = sanitize_document(reply.value)
        self.refresh_bindings()
        self._pane.set_title_spans(subject.name)
        await self._update_page()

        if self._asks_cordon and self.check_action("cordon", (True,)):
            self.action_cordon(cordon=True)
        self._asks_cordon = False

    async def _read_description(self, api: DynamicClient, document: Unstructured) -> list[PageRow]:
        """Read the Events and the objects that are related to the subject, and describe it."""
        subject = self._subject
        # The kubelet's Events about a node use the node's name as the UID.
        uids = {subject.uid} if self._namespace else {subject.uid, subject.name}
        events = await _list_events(api, self._namespace, uids)
        now = self._session.clock.timestamp()

        if isinstance(subject, DisruptionBudget):
            covered = [pod for pod in self._painter.view.pods if find_pod_budgets(pod, (subject,))]
            return describe_budget(document, events, covered, now)

        if isinstance(subject, Pod):
            node_name = get_text(document, "spec", "nodeName")
            node_reply = await api.read(NODES, "", node_name) if node_name else None
            node = node_reply.value if isinstance(node_reply, Success) else None
            owners = await _read_owner_chain(api, self._namespace, document)
            return describe_pod(sanitize_document(document), events=events, node=node, owners=owners, now=now)

        pods = await self._session.cluster.list_pods_on_node(subject.name)
        pods_or_error = pods.value if isinstance(pods, Success) else _describe_failure(pods)
        warnings = _iter_crowding_rows(self._painter.view, subject.name)
        return [*warnings, *describe_node(document, events, pods_or_error, now)]

    def action_previous_log(self) -> None:
        assert isinstance(self._subject, Pod), "only a pod has a log"

        def on_closed(closes_details: bool | None) -> None:
            if closes_details:
                self.dismiss()

        get_app(self).push_screen(PreviousLogScreen(self._session, self._subject), on_closed)

    def action_shell(self) -> None:
        found = self._find_member(self._painter.view)
        if found is None:
            self.notify("The pod was deleted. Go back, and select its replacement.", severity="warning")
            return
        ensemble_view, member = found
        open_shell(get_app(self), self._session, ensemble_view.ensemble, member.pod)

    def action_replies(self) -> None:
        screen = RepliesScreen(self._session, self._subject.name, lambda: self._find_member(self._painter.view))
        get_app(self).push_screen(screen)

    def _show_error(self, error: str) -> None:
        """Show the error in the title. Content that was read earlier stays and is labeled as old."""
        stale_note = " (data below is stale)" if self._description_rows else ""
        self._pane.set_title_spans(self._subject.name, Span(f"  {error}{stale_note}", Tone.WAITING))

    async def _update_page(self) -> None:
        if self._show_yaml and self._document is not None:
            lines = (await asyncio.to_thread(_dump_yaml, self._document)).splitlines()
            self._page.show([build_row(line) for line in lines])
        else:
            self._show_description(self._painter.view)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        if action in ("previous_log", "replies"):
            return isinstance(self._subject, Pod)
        if action == "shell":
            return isinstance(self._subject, Pod) and self._session.settings.allows_shell
        if action == "restart":
            return self._on_restart is not None
        if action != "cordon":
            return True
        is_loaded_node = not self._namespace and self._document is not None
        if self._session.settings.read_only or not is_loaded_node:
            return False
        return parameters != (self._is_cordoned,)

    @property
    def _is_cordoned(self) -> bool:
        return get_bool(self._document, "spec", "unschedulable")

    def action_restart(self) -> None:
        if self._on_restart is not None:
            self._on_restart()

    def action_cordon(self, cordon: bool) -> None:
        """Cordon or uncordon the node. Ask first, because the user who cordoned it may still be working on it."""
        name = self._subject.name
        yes_label = "cordon" if cordon else "uncordon"

        if cordon:
            lines = [build_row("No new pods will be scheduled on this node. Running pods are not affected.")]
        else:
            lines = self._describe_existing_cordon()

        def on_answered(confirmed: bool | None) -> None:
            if confirmed:
                self.run_worker(partial(self._set_cordon, cordon), name="cordon", exclusive=True, group="cordon")

        get_app(self).push_screen(ConfirmScreen(f"{yes_label.capitalize()} {name}?", lines, yes_label), on_answered)

    def _describe_existing_cordon(self) -> list[PageRow]:
        assert self._raw_node is not None, "only a node can be cordoned"
        cordon = describe_cordon(self._raw_node, self._session.clock.timestamp())
        lines = [build_row(f"The node was cordoned {cordon}.")]
        if isinstance(self._subject, Node) and get_cordon_run_id(self._subject):
            lines.append(build_row(Span("That maintenance run will pause if the node is uncordoned.", Tone.WAITING)))
        return lines

    async def _set_cordon(self, cordon: bool) -> None:
        assert isinstance(self._subject, Node), "only a node can be cordoned"
        try:
            message = await self._session.maintenance.set_cordon(self._subject, unschedulable=cordon)
        except RunStartError as error:
            self.notify(f"{error.message} {error.hint}".strip(), severity="error", timeout=20, markup=False)
        else:
            self.notify(message, markup=False)
        self.action_reload()

    async def action_toggle_yaml(self) -> None:
        """Toggle between the YAML and the description."""
        self._show_yaml = not self._show_yaml
        await self._update_page()
        self._page.scroll_home(animate=False)

    def action_copy(self) -> None:
        get_app(self).copy_to_clipboard(self._page.text)
        self.notify("Copied this page.")


async def _read_owner_chain(api: DynamicClient, namespace: str, owned: Unstructured) -> list[str]:
    """Return the object's controller, the controller of that, and so on, up to the first one that cannot be read."""
    chain: list[str] = []
    for _ in range(MAX_OWNER_DEPTH):
        references = get_objects(owned, "metadata", "ownerReferences")
        owner = next((reference for reference in references if get_bool(reference, "controller")), None)
        if owner is None:
            break
        group = get_text(owner, "apiVersion")
        kind = get_text(owner, "kind")
        name = get_text(owner, "name")
        chain.append(f"{kind} {name}")

        is_safe_in_url = re.fullmatch(r"\w[\w.-]*/\w+ \w+ \w[\w.-]*", f"{group} {kind} {name}")
        if not is_safe_in_url:
            break
        reply = await api.read(ApiResource(f"/apis/{group}", f"{kind.lower()}s"), namespace, name)
        if not isinstance(reply, Success) or get_text(reply.value, "metadata", "uid") != get_text(owner, "uid"):
            break
        owned = reply.value
    return chain


async def _list_events(api: DynamicClient, namespace: str, uids: set[str]) -> tuple[ObservedEvent, ...]:
    reply = await api.list(EVENTS, namespace or NODE_EVENTS_NAMESPACE)
    if not isinstance(reply, Success):
        message = f"Cannot list Events: {_describe_failure(reply)}"
        return (ObservedEvent(reason="NotRead", message=message, is_warning=True),)
    return tuple(event for event in map(decode_event, reply.value) if event.object_uid in uids)


def _describe_failure(reply: Reply[object]) -> str:
    return reply.message if isinstance(reply, Rejection) else getattr(reply, "error", "")


def _dump_yaml(document: Unstructured) -> str:
    return yaml.safe_dump(document, sort_keys=False, allow_unicode=True, width=1_000_000)


def _iter_crowding_rows(view: ClusterView, node: str) -> Iterator[PageRow]:
    for ensemble in view.ensembles:
        for crowded in ensemble.crowded_nodes:
            if crowded.node == node:
                yield build_row([Span("▲ ", Tone.WAITING)], f"{crowded.describe()}. To {SPREAD_ACTION}:")
                yield build_row("  ", crowded.format_command(command_hints.get_connection_flags()))
