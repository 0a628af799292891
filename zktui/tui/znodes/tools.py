"""The znode browser's tools. Each prompts for its input, and then runs in a worker."""

import re
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import Protocol

from zktui.core.cache.view import EnsembleView
from zktui.core.interfaces.znodes import ConnectionLostError, ZnodeClient
from zktui.session import Session
from zktui.tui.support.app_access import get_app
from zktui.tui.widgets.columns import Column
from zktui.tui.widgets.prompt import Prompt
from zktui.tui.znodes.forms import build_route_form
from zktui.tui.znodes.pipe import PipeScreen
from zktui.tui.znodes.search import (
    MATCH_TABLE,
    USAGE_TABLE,
    RowBuilder,
    WalkScreen,
    make_match_builder,
    make_usage_builder,
)
from zktui.tui.znodes.transfer import SubtreeEditor
from zktui.tui.znodes.value import ValuePane
from zktui.util.concurrency import run_in_daemon_thread
from zktui.znodes.edit.execute import WriteAccess
from zktui.znodes.paths import get_basename, normalize_path
from zktui.znodes.reader import rank_pods
from zktui.znodes.routing import SessionRoute, SessionRouter

WORKER_GROUP = "znode tools"
ToolResult = Awaitable[bool | str | None]
"""A tool's result: the path to show afterwards, or True for the path where the tool started."""


class ToolDoneCallback(Protocol):
    def __call__(self, path: str, *, rerouted: bool) -> None: ...


class ZnodeTools:
    """Runs one tool at a time, on the znode and ensemble that were shown when its key was pressed."""

    def __init__(
        self,
        session: Session,
        router: SessionRouter,
        prompt: Prompt,
        value_pane: ValuePane,
        on_done: ToolDoneCallback,
    ) -> None:
        """`on_done` receives the path to show afterwards, and whether the route has changed."""
        self._session = session
        self._router = router
        self._prompt = prompt
        self._value_pane = value_pane
        self._on_done = on_done
        self._app = get_app(value_pane)
        self._held_clients: list[ZnodeClient] = []
        """The sessions that own the ephemeral znodes created here."""
        self._last_pipe_command = ""
        self.on_answer: Callable[[str], None] = lambda _: None
        """The callback for the answer to the latest prompt."""

    async def close(self) -> None:
        for client in self._held_clients:
            await run_in_daemon_thread(client.close, 1.0)

    def start(self, name: str, view: EnsembleView, path: str, query: str = "") -> None:
        """Prompt for the tool's input and run it, unless another tool is running. `query` is offered for a search."""
        if any(worker.group == WORKER_GROUP and not worker.is_finished for worker in self._app.workers):
            return

        editor = self._build_editor(view)
        run = partial(self._run_in_worker, path)
        file = _suggest_file_name(path)
        open_other = partial(self._open_other, view, self._session.store.get_view().ensembles, self._router.route)
        compare = partial(editor.compare, path, open_other=open_other, read_only=self._session.settings.read_only)

        def ask(
            label: str,
            hint: str,
            action: Callable[[str], ToolResult],
            *,
            text: str = "",
            suggestions: Sequence[str] = (),
        ) -> None:
            self.on_answer = lambda answer: run(partial(action, answer.strip()))
            self._prompt.ask(name, label, hint, text, suggestions=suggestions)

        async def copy(answer: str) -> str:
            target = normalize_path(answer)
            has_changed = await editor.copy(path, target, move=name == "move")
            return target if has_changed else ""

        match name:
            case "find":
                ask(f"search {path}", "text in names or values", partial(self._find, view, path), text=query)
            case "save" if self._value_pane.require_value("save"):
                ask("save to", "new file", self._value_pane.save, text=file)
            case "pipe" if data := self._value_pane.require_value("pipe"):
                pipe = partial(self._pipe, self._value_pane.path, data)
                ask("|", "shell command, such as jq .", pipe, text=self._last_pipe_command)
            case "export":
                export = partial(editor.export, path, login_hint=self._router.route.login_hint)
                ask("export to", "new file (.gz is compressed)", export, text=f"{file}.jsonl")
            case "import":
                ask(f"import into {path}", "export file", lambda answer: compare(f"file:{answer}"))
            case "compare":
                suggestions = self._suggest_comparisons(view, path)
                ask(
                    "compare with",
                    "/path, MEMBER:/path or a file (↑ for suggestions)",
                    compare,
                    suggestions=suggestions,
                )
            case "copy" | "move":
                ask(f"{name} to", "/path/of/the/new/znode", copy, text=path)
            case "usage":
                run(partial(self._walk, view, path, "Sizes", USAGE_TABLE.columns, make_usage_builder(path)))
            case "connect":
                run(partial(self._change_route, view, path))
            case "create":
                run(partial(editor.create, path, self._held_clients))
            case "edit":
                run(partial(editor.edit, path))
            case "delete":
                run(partial(editor.delete, path))
            case "acl":
                run(partial(editor.set_acl, path))
            case "undo":
                run(editor.undo)
            case _:  # there is no value, and `require_value` has notified the user
                pass

    def _suggest_comparisons(self, view: EnsembleView, path: str) -> list[str]:
        """Return the same path on each member, and then on each other ensemble."""
        members = [pod.name for pod in rank_pods(view)]
        ensembles = self._session.store.get_view().ensembles
        others = [_format_name(other) for other in ensembles if other.key != view.key]
        return [f"{side}:{path}" for side in (*members, *others)]

    def _run_in_worker(self, path: str, work: Callable[[], ToolResult]) -> None:
        async def run() -> None:
            if result := await work():
                self._on_done(path if result is True else result, rerouted=False)

        self._value_pane.run_worker(run, name=WORKER_GROUP, group=WORKER_GROUP)

    def _build_editor(self, view: EnsembleView, route: SessionRoute | None = None) -> SubtreeEditor:
        settings = self._session.settings
        route = route or self._router.route
        opener = partial(self._router.make_opener, view.ensemble, rank_pods(view))
        access = None if settings.read_only else WriteAccess(opener(route.as_writable()), settings.state_dir)
        return SubtreeEditor(self._app, opener(route), access)

    def _open_other(
        self, view: EnsembleView, ensembles: Sequence[EnsembleView], route: SessionRoute, name: str
    ) -> ZnodeClient:
        """Open a session to a member, or to another ensemble given as `NAMESPACE/ENSEMBLE`. This blocks.

        This ensemble's login is never sent to another ensemble.
        """
        if "/" not in name:
            open_client = self._router.make_opener(view.ensemble, rank_pods(view), route._replace(member=name))
            return open_client()

        other = next((candidate for candidate in ensembles if _format_name(candidate) == name), None)
        if other is None:
            raise ConnectionLostError(f"Ensemble {name} not found")
        open_client = self._router.make_opener(other.ensemble, rank_pods(other), SessionRoute())
        return open_client()

    async def _change_route(self, view: EnsembleView, path: str) -> None:
        """Ask for a new route and test it before switching. If it fails, show the form again with the same values."""
        previous = self._router.route
        members = [member.pod.name for member in view.members]
        route = previous
        while True:
            route = await self._app.push_screen_wait(build_route_form(route, members))
            if route is None:
                return
            if route == SessionRoute() or await self._build_editor(view, route).is_reachable():
                break

        if self._router.route is previous:  # otherwise another ensemble is shown by now
            self._router.route = route
            self._on_done(path if route.address == previous.address else "/", rerouted=True)

    async def _find(self, view: EnsembleView, path: str, text: str) -> str:
        return await self._walk(
            view, path, title=f"“{text}”", columns=MATCH_TABLE.columns, build_rows=make_match_builder(text)
        )

    async def _walk(
        self, view: EnsembleView, path: str, title: str, columns: Sequence[Column], build_rows: RowBuilder
    ) -> str:
        open_client = self._router.make_opener(view.ensemble, rank_pods(view))
        screen = WalkScreen(title, columns, build_rows, root=path, open_client=open_client)
        return await self._app.push_screen_wait(screen)

    async def _pipe(self, path: str, data: bytes, command: str) -> None:
        self._last_pipe_command = command
        await self._app.push_screen_wait(PipeScreen(path, command, data))


def _suggest_file_name(path: str) -> str:
    name = re.sub(r"[^\w.-]+", "_", get_basename(path)).lstrip(".") or "root"
    return f"~/{name}"


def _format_name(view: EnsembleView) -> str:
    return f"{view.ensemble.namespace}/{view.ensemble.name}"
