"""Typed access to the app. Textual's `app` property has a partly unknown type, which strict checking rejects."""

from typing import cast

from textual.app import App
from textual.message_pump import MessagePump

from zktui.util.short_names import ShortNames

NO_NAMES = ShortNames()


def get_app(node: MessagePump) -> App[object]:
    return cast("App[object]", node.app)  # pyright: ignore[reportUnknownMemberType]  # see above


def get_short_names(node: MessagePump) -> ShortNames:
    """Return the nodes and members that the app has seen, in that order. The object is replaced when they change."""
    return getattr(get_app(node), "short_names", NO_NAMES)


def get_context_names(node: MessagePump) -> ShortNames:
    """Return the contexts of the kubeconfig, which include the connected one."""
    return getattr(get_app(node), "context_names", NO_NAMES)


def is_suspended(node: MessagePump) -> bool:
    """Return whether another program has the terminal."""
    return getattr(get_app(node), "is_suspended", False)
