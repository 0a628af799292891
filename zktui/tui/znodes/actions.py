"""What the browser's keys start beyond browsing: each asks what it needs, and then works beside the screen."""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable, Sequence
from functools import partial

from zktui.core.cache.view import EnsembleView
from zktui.core.interfaces.znodes import ConnectionLostError, ZnodeClient
from zktui.session import Session
from zktui.tui.support.app_access import app_of
from zktui.tui.widgets.columns import Column
from zktui.tui.widgets.prompt import Prompt
from zktui.tui.znodes.forms import route_form
from zktui.tui.znodes.pipe import PipeScreen
from zktui.tui.znodes.search import HITS, USAGES, Rows, WalkScreen, hits, weights
from zktui.tui.znodes.transfer import Carrying
from zktui.tui.znodes.value import ValuePane
from zktui.util.concurrency import run_in_daemon_thread
from zktui.znodes.connection import SessionRoute, SessionRouter
from zktui.znodes.edit.execute import WriteAccess
from zktui.znodes.paths import get_basename, normalize_path
from zktui.znodes.reader import rank_pods

WORK = "work on znodes"
Outcome = Awaitable[bool | str | None]
"""The path to show afterwards; True for the one that it began at."""


class Tools:
    """One at a time, on the znode and the ensemble that were shown when its key was pressed."""

    def __init__(
        self,
        session: Session,
        router: SessionRouter,
        prompt: Prompt,
        value: ValuePane,
        show: Callable[[str, bool], None],
    ) -> None:
        """`show` gets the path to go to afterwards, and whether the route is another one."""
        self._session, self._router, self._prompt, self._value, self._show = session, router, prompt, value, show
        self._app = app_of(value)
        self._held: list[ZnodeClient] = []
        """Sessions of the ephemeral znodes that were created here."""
        self._command = ""
        self.answered: Callable[[str], None] = lambda _: None
        """Takes the answer to what was asked last."""

    async def close(self) -> None:
        for link in self._held:
            await run_in_daemon_thread(link.close, 1.0)

    def begin(self, name: str, view: EnsembleView, path: str) -> None:
        if any(worker.group == WORK and not worker.is_finished for worker in self._app.workers):
            return
        work, run = self._over(view), partial(self._run, path)
        file = "~/" + (re.sub(r"[^\w.-]+", "_", get_basename(path)).lstrip(".") or "root")
        reach = partial(self._reach, view, self._session.store.get_view().ensembles, self._router.route)
        compare = partial(work.compare, path, reach=reach, read_only=self._session.settings.read_only)

        def ask(label: str, hint: str, text: str, then: Callable[[str], Outcome], offers: Sequence[str] = ()) -> None:
            self.answered = lambda typed: run(partial(then, typed.strip()))
            self._prompt.ask(name, label, hint, text, offers=offers)

        async def copy(typed: str) -> str:
            return target if await work.copy(path, target := normalize_path(typed), move=name == "move") else ""

        match name:
            case "find":
                ask(f"find below {path}", "in names and values", "", partial(self._find, view, path))
            case "save" if self._value.held("save"):
                ask("save to", "a new file", file, self._value.save)
            case "pipe" if data := self._value.held("pipe"):
                ask("|", "a command, such as jq .", self._command, partial(self._pipe, self._value.path, data))
            case "export":
                ask("export to", "a new file; .gz packs it", f"{file}.jsonl", partial(work.export, path))
            case "import":
                ask(f"import into {path}", "an export's file", "", lambda typed: compare(f"file:{typed}"))
            case "compare":
                others = [_name(each) for each in self._session.store.get_view().ensembles if each.key != view.key]
                offers = [f"{side}:{path}" for side in (*(pod.name for pod in rank_pods(view)), *others)]
                ask("compare with", "/path, MEMBER:/path, a file; ↑", "", compare, offers)
            case "copy" | "move":
                ask(f"{name} to", "/path/of/the/new/znode", path, copy)
            case "weigh":
                run(partial(self._walk, view, path, "Sizes", USAGES.columns, weights(path)))
            case "connect":
                run(partial(self._connect, view, path))
            case "create":
                run(partial(work.create, path, self._held))
            case "edit" | "delete" | "acl":
                run(partial({"edit": work.edit, "delete": work.delete, "acl": work.set_acl}[name], path))
            case "undo":
                run(work.undo)
            case _:  # there is no value, and `held` has said so
                pass

    def _run(self, path: str, work: Callable[[], Outcome]) -> None:
        async def run() -> None:
            if found := await work():
                self._show(path if found is True else found, False)

        self._value.run_worker(run, name=WORK, group=WORK)

    def _over(self, view: EnsembleView, route: SessionRoute | None = None) -> Carrying:
        settings, route = self._session.settings, route or self._router.route
        opener = partial(self._router.make_opener, view.ensemble, rank_pods(view))
        access = None if settings.read_only else WriteAccess(opener(route.as_writable()), settings.state_dir)
        return Carrying(self._app, opener(route), access)

    def _reach(self, view: EnsembleView, known: Sequence[EnsembleView], route: SessionRoute, name: str) -> ZnodeClient:
        """Through a member, or through `NAMESPACE/ENSEMBLE`, which is not sent this one's login. It blocks."""
        if "/" not in name:
            return self._router.make_opener(view.ensemble, rank_pods(view), route._replace(member=name))()
        if (other := next((each for each in known if _name(each) == name), None)) is None:
            raise ConnectionLostError(f"There is no ensemble {name} in view")
        return self._router.make_opener(other.ensemble, rank_pods(other), SessionRoute())()

    async def _connect(self, view: EnsembleView, path: str) -> None:
        """The route is tried first; where it fails, the form comes back as it was filled in."""
        route = before = self._router.route
        while route := await self._app.push_screen_wait(route_form(route, [m.pod.name for m in view.members])):
            if route == SessionRoute() or await self._over(view, route).reachable():
                if self._router.route is before:  # else another ensemble is shown by now
                    self._router.route = route
                    self._show(path if route.address == before.address else "/", True)
                return

    async def _find(self, view: EnsembleView, path: str, text: str) -> str:
        return await self._walk(view, path, f"“{text}”", HITS.columns, hits(text))

    async def _walk(self, view: EnsembleView, path: str, what: str, columns: Sequence[Column], rows: Rows) -> str:
        through = self._router.make_opener(view.ensemble, rank_pods(view))
        return await self._app.push_screen_wait(WalkScreen(what, columns, rows, path, through))

    async def _pipe(self, path: str, data: bytes, command: str) -> None:
        self._command = command
        await self._app.push_screen_wait(PipeScreen(path, command, data))


def _name(view: EnsembleView) -> str:
    return f"{view.ensemble.namespace}/{view.ensemble.name}"
