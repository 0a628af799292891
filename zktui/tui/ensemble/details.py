"""One pod, node or budget in full, on a screen of its own: read when it opens, when it changes, and on a key."""

from __future__ import annotations

import asyncio
import re
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.screen import Screen

from zktui.core.cache.view import ClusterView
from zktui.core.interfaces import ApiResource, DynamicClient, Rejection, Reply, Success
from zktui.core.kube.objects import DisruptionBudget, Node, Pod
from zktui.core.kube.pdb import find_pod_budgets
from zktui.core.kube.unstructured import Document, get_bool, get_objects, get_text
from zktui.maintenance.model.run import RUN_ANNOTATION
from zktui.session import Session
from zktui.tui.ensemble.describe import budget_rows, node_rows, pod_rows, whose_cordon, without_noise
from zktui.tui.support.app_access import app_of
from zktui.tui.support.repaint import Painter
from zktui.tui.support.text import Piece
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.confirm import Confirm
from zktui.tui.widgets.footer import KeyBar
from zktui.tui.widgets.page import Page, Row, row
from zktui.tui.widgets.pane import Pane
from zktui.tui.widgets.subscriptions import Fed
from zktui.util.errors import ZktuiError

NODES = ApiResource("/api/v1", "nodes", namespaced=False)
WHERE = {
    Pod: ApiResource("/api/v1", "pods"),
    Node: NODES,
    DisruptionBudget: ApiResource("/apis/policy/v1", "poddisruptionbudgets"),
}
OWNERS = 4
"""How far up a pod's owners are followed."""
EVENTS = ApiResource("/api/v1", "events")
HOME = "default"
"""Namespace of the Events about nodes."""


class DetailsScreen(Fed, Screen[None]):
    SUBJECT = "The details"
    REMEDY = "r reads them again."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("c", "cordon(True)", "Cordon"),
        Binding("c", "cordon(False)", "Uncordon"),
        Binding("x", "raw", "YAML"),
        Binding("y", "copy", "Copy"),
        Binding("r", "again", "Read again"),
        Binding("escape", "dismiss", "Back"),
    ]

    def __init__(self, session: Session, painter: Painter, subject: Pod | Node | DisruptionBudget) -> None:
        super().__init__()
        self._session = session
        self._painter = painter
        self._subject = subject
        self._namespace = "" if isinstance(subject, Node) else subject.namespace
        self._version = ""
        """Of the object, as the newest view has it: another one is read at once."""
        self._raw = False
        self._document: Document | None = None
        self._node: Document | None = None
        """A node's own, with who has changed what of it."""
        self._described: list[Row] = []
        self._page = Page()
        self._pane = Pane(self._page)

    def compose(self) -> ComposeResult:
        yield self._pane
        yield KeyBar()

    def on_mount(self) -> None:
        self._pane.titled(self._subject.name, Piece("  reading …", Tone.DIM))
        self._page.focus()
        self.until_removed(self._painter.watch(self._seen))
        self.action_again()

    def _seen(self, view: ClusterView) -> None:
        """The page follows what the screen behind it is told."""
        found = [*view.pods, *view.nodes, *view.budgets]
        version = next((each.resource_version for each in found if each.uid == self._subject.uid), "")
        if version != self._version:
            before, self._version = self._version, version
            if before:
                self.action_again()

    def action_again(self) -> None:
        self.run_worker(self._load, name="details", exclusive=True)

    async def _load(self) -> None:
        api, subject = self._session.objects, self._subject
        if api is None:
            self._failed("there is no API server to ask")
            return
        reply = await api.read(WHERE[type(subject)], self._namespace, subject.name)
        if not isinstance(reply, Success):
            gone = isinstance(reply, Rejection) and reply.code == 404
            self._failed("it is gone" if gone else reply.message if isinstance(reply, Rejection) else reply.error)
            return
        if get_text(reply.value, "metadata", "uid") != subject.uid:
            self._failed("it is gone; another one has its name now")
            return
        # The kubelet's Events about a node have its name for a UID.
        uids = {subject.uid} if self._namespace else {subject.uid, subject.name}
        events = await _events(api, self._namespace, uids)
        now = self._session.clock.timestamp()
        if isinstance(subject, DisruptionBudget):
            covered = [pod for pod in self._painter.view.pods if find_pod_budgets(pod, (subject,))]
            self._described = budget_rows(reply.value, events, covered, now)
        elif isinstance(subject, Pod):
            home = get_text(reply.value, "spec", "nodeName")
            node = await api.read(NODES, "", home) if home else None
            where = node.value if isinstance(node, Success) else None
            owners = await _owners(api, self._namespace, reply.value)
            self._described = pod_rows(without_noise(reply.value), events, where, owners, now)
        else:
            pods = await self._session.cluster.list_pods_on_node(subject.name)
            on_it = pods.value if isinstance(pods, Success) else _why(pods)
            self._described = node_rows(reply.value, events, on_it, now)
            self._node = reply.value
        self._document = without_noise(reply.value)
        self._pane.titled(subject.name)
        self.refresh_bindings()
        await self._show()

    def _failed(self, why: str) -> None:
        """What was read before stays, and is called old."""
        old = "; what follows is old" if self._described else ""
        self._pane.titled(self._subject.name, Piece(f"  {why}{old}", Tone.WAITING))

    async def _show(self) -> None:
        if self._raw and self._document is not None:
            lines = (await asyncio.to_thread(_yaml, self._document)).splitlines()
            self._page.show([row(line) for line in lines])
        else:
            self._page.show(self._described)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        if action != "cordon":
            return True
        node = self._document if not self._namespace else None
        return not self._session.settings.read_only and node is not None and parameters != (self._cordoned,)

    @property
    def _cordoned(self) -> bool:
        return get_bool(self._document, "spec", "unschedulable")

    def action_cordon(self, closed: bool) -> None:
        """After a question: who has cordoned it may not be done with it."""
        name, yes = self._subject.name, "cordon it" if closed else "uncordon it"
        lines = [row("No new pod goes there. Those that run there stay.")] if closed else self._whose()

        def answered(wanted: bool | None) -> None:
            if wanted:
                self.run_worker(self._set_cordon(closed), name="cordon", exclusive=True, group="cordon")

        app_of(self).push_screen(Confirm(f"{yes.partition(' ')[0].capitalize()} {name}?", lines, yes), answered)

    def _whose(self) -> list[Row]:
        assert self._node is not None, "only a node is cordoned"
        lines = [row(f"It was cordoned {whose_cordon(self._node, self._session.clock.timestamp())}.")]
        if get_text(self._node, "metadata", "annotations", RUN_ANNOTATION):
            lines.append(row(Piece("That maintenance pauses when it finds it open.", Tone.WAITING)))
        return lines

    async def _set_cordon(self, closed: bool) -> None:
        assert isinstance(self._subject, Node), "only a node is cordoned"
        try:
            told = await self._session.maintenance.set_cordon(self._subject, unschedulable=closed)
        except ZktuiError as error:
            self.notify(str(error), severity="error", timeout=20, markup=False)
        else:
            self.notify(told, markup=False)
        self.action_again()

    async def action_raw(self) -> None:
        """The document itself; again, what it says."""
        self._raw = not self._raw
        await self._show()
        self._page.scroll_home(animate=False)

    def action_copy(self) -> None:
        app_of(self).copy_to_clipboard(self._page.text)
        self.notify("Copied this page.")


async def _owners(api: DynamicClient, namespace: str, owned: Document) -> list[str]:
    """Its controller, that one's, and so on. The chain ends with the first that can't be read."""
    chain: list[str] = []
    for _ in range(OWNERS):
        owner = next(
            (one for one in get_objects(owned, "metadata", "ownerReferences") if get_bool(one, "controller")), None
        )
        if owner is None:
            break
        group, kind, name = (get_text(owner, key) for key in ("apiVersion", "kind", "name"))
        chain.append(f"{kind} {name}")
        if not re.fullmatch(r"\w[\w.-]*/\w+ \w+ \w[\w.-]*", f"{group} {kind} {name}"):
            break
        reply = await api.read(ApiResource(f"/apis/{group}", f"{kind.lower()}s"), namespace, name)
        if not isinstance(reply, Success) or get_text(reply.value, "metadata", "uid") != get_text(owner, "uid"):
            break
        owned = reply.value
    return chain


async def _events(api: DynamicClient, namespace: str, uids: set[str]) -> tuple[Document, ...]:
    reply = await api.list(EVENTS, namespace or HOME)
    if not isinstance(reply, Success):
        return ({"reason": "NotRead", "type": "Warning", "message": f"Events can't be read: {_why(reply)}"},)
    return tuple(one for one in reply.value if get_text(one, "involvedObject", "uid") in uids)


def _why(reply: Reply[object]) -> str:
    return reply.message if isinstance(reply, Rejection) else getattr(reply, "error", "")


def _yaml(document: Document) -> str:
    import yaml  # noqa: PLC0415  # a twentieth of a second, for this key alone

    return yaml.safe_dump(document, sort_keys=False, allow_unicode=True, width=1_000_000)
