"""The floor of zktui's start: a bare Textual app that imports the required libraries, and shows one line.

Usage: python tests/bench/baseline_app.py
"""

import importlib

from textual.app import App, ComposeResult
from textual.widgets import Static

TEXT = "The first frame"
REQUIRED_MODULES = ("zktui.clients.kube.rest.official_client", "kazoo.client")
"""The first one imports only the REST client of `kubernetes`, because the whole package takes much longer."""


class BareApp(App[None]):
    def compose(self) -> ComposeResult:
        yield Static(TEXT)


if __name__ == "__main__":
    for module in REQUIRED_MODULES:
        importlib.import_module(module)
    BareApp().run()
