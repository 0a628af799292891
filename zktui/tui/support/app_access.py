"""Typed access to the app. Textual's `app` property has a partly unknown type, which strict checking rejects."""

from __future__ import annotations

from typing import cast

from textual.app import App
from textual.message_pump import MessagePump


def get_app(node: MessagePump) -> App[object]:
    return cast("App[object]", node.app)  # pyright: ignore[reportUnknownMemberType]  # see above
