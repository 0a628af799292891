"""If the current context is unreachable at the start, the UI offers the others."""

import pytest

from tests.ui.helpers import read_screen
from zktui.cli import bootstrap
from zktui.clients.kube.connect import UnreachableContextError
from zktui.config.settings import Settings
from zktui.core.interfaces import ClusterContext
from zktui.tui import offer_contexts
from zktui.util.errors import ConnectionFailedError, CredentialsRejectedError


class Start:
    """Starts the program. The user presses one series of keys on each list of contexts."""

    def __init__(self, folder, monkeypatch):
        self.folder = folder
        self.screens = []
        self.opened_with = None
        self.answers = []
        start = self

        class HeadlessApp(offer_contexts.OfferContextsApp):
            async def run_async(self, **_):
                await super().run_async(headless=True, size=(80, 23), auto_pilot=start.answer)

        monkeypatch.setattr(bootstrap, "OfferContextsApp", HeadlessApp)
        monkeypatch.setattr(bootstrap, "_connect", self.connect)
        monkeypatch.setattr(bootstrap, "_run_app", self.run_app)

    async def answer(self, pilot):
        await pilot.pause()
        self.screens.append(read_screen(pilot))
        await pilot.press(*self.answers.pop(0))

    def connect(self, settings, _):
        name = settings.context or self.contexts[0]
        if name == "down":
            context = ClusterContext(name, name, "https://down.invalid", "ann", "default", contexts=self.contexts)
            raise UnreachableContextError(context, "No route to [/x] down.", "Use --context.")
        if name == "expired":
            raise CredentialsRejectedError("The token has expired.", "Log in again.")

    def run_app(self, settings, *_):
        self.opened_with = settings
        return 0, None

    def run(self, *answers, contexts=("down", "expired", "up"), **flags):
        self.answers = list(answers)
        self.contexts = contexts
        return bootstrap.run_interactive(Settings(state_dir=self.folder, **flags))


@pytest.fixture
def start(tmp_path, monkeypatch):
    return Start(tmp_path, monkeypatch)


def test_contexts_are_offered_until_one_connects_with_the_same_flags(start):
    assert start.run(("down", "enter"), ("down", "enter"), namespace="kafka") == 0
    assert (start.opened_with.context, start.opened_with.namespace) == ("up", "kafka")
    first, second = start.screens
    assert "No route to [/x] down." in first
    assert "context expired" in second and "Log in again." in second


@pytest.mark.parametrize("answers", [[("down", "enter"), ("q",)], [("ctrl+c",)]], ids=["after another error", "ctrl+c"])
def test_quitting_gives_the_error_of_the_current_context(start, answers):
    with pytest.raises(ConnectionFailedError):
        start.run(*answers)


@pytest.mark.parametrize(
    "flags",
    [{"context": "down"}, {"served": True}, {"contexts": ("down",)}, {"contexts": ("expired", "up")}],
    ids=["named context", "browser", "no other context", "rejected login"],
)
def test_nothing_is_offered(start, flags):
    with pytest.raises((ConnectionFailedError, CredentialsRejectedError)):
        start.run(**flags)
    assert start.screens == []
