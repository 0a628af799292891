"""Adapters for the private parts of Textual that zktui needs. No other module may use one.

Each adapter states why no public API serves. Check them against Textual's source before raising its version cap in
pyproject.toml.
"""

# pyright: reportPrivateUsage=false

from collections.abc import Callable, Generator, Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from typing import Any, NamedTuple, Protocol, cast

from rich.console import Console, RenderableType
from textual import events
from textual._compositor import ChopsUpdate, Compositor, CompositorUpdate, LayoutUpdate
from textual._styles_cache import StylesCache
from textual.app import App
from textual.content import Content
from textual.dom import DOMNode
from textual.geometry import Region
from textual.message import Message
from textual.message_pump import MessagePump
from textual.messages import Prune
from textual.screen import Screen
from textual.strip import Strip
from textual.widget import AwaitMount, Widget
from textual.widgets import Input

from zktui.tui.support.app_access import get_app


class PlacedStrip(NamedTuple):
    """A part of one line, with its position on the screen."""

    x: int
    y: int
    strip: Strip

    @property
    def end(self) -> int:
        return self.x + self.strip.cell_length


class OutputFilter(Protocol):
    """Decides how much of each screen update is written to the terminal."""

    def is_displayed(self, placed: PlacedStrip) -> bool:
        """Return whether the terminal already shows this strip."""
        ...

    def render_changes(self, strips: Iterable[PlacedStrip], console: Console) -> str:
        """Return the escape sequences for a partial update. Called only if they will be written."""
        ...

    def record_screen(self, strips: Iterable[PlacedStrip]) -> None:
        """Take note of a full update. Called only if it will be written."""
        ...


class _DeferredUpdate(CompositorUpdate):
    """An update that is rendered only when Textual writes it. Textual drops updates during a batch."""

    def __init__(self, render: Callable[[Console], str]) -> None:
        self._render = render

    def render_segments(self, console: Console) -> str:
        return self._render(console)


def filter_update(update: CompositorUpdate, output_filter: OutputFilter) -> CompositorUpdate | None:
    """Return the update to write in place of this one, or None if the terminal already shows all of it."""
    if isinstance(update, LayoutUpdate):

        def render_screen(console: Console) -> str:
            output_filter.record_screen(_iter_full_update_strips(update))
            return update.render_segments(console)

        return _DeferredUpdate(render_screen)
    if isinstance(update, ChopsUpdate):
        changed = [placed for placed in _iter_partial_update_strips(update) if not output_filter.is_displayed(placed)]
        return _DeferredUpdate(lambda console: output_filter.render_changes(changed, console)) if changed else None
    return update


def _iter_full_update_strips(update: LayoutUpdate) -> Iterator[PlacedStrip]:
    for y, strips in enumerate(update.strips, update.region.y):
        x = update.region.x
        for strip in strips:
            yield PlacedStrip(x, y, strip)
            x += strip.cell_length


def _iter_partial_update_strips(update: ChopsUpdate) -> Iterator[PlacedStrip]:
    """Yield what ChopsUpdate.render_segments would write: whole strips, cropped at the end of a dirty span."""
    for y, left, right in update.spans:
        for end, (x, strip) in zip(update.chop_ends[y], update.chops[y].items(), strict=False):
            if strip is not None and x <= right and end > left:
                is_inside = right > x >= left and end <= right
                yield PlacedStrip(x, y, strip if is_inside else strip.crop(0, min(end, right) - x))


class _CroppingCompositor(Compositor):
    def _get_renders(self, crop: Region | None = None) -> Iterable[tuple[Region, Region, list[Strip]]]:
        lines = self.size.region if crop is None else Region(0, crop.y, self.size.width, crop.height)
        covered = list[Region]()
        for widget, (region, clip) in self.visible_widgets.items():  # from front to back
            visible = region.intersection(clip).intersection(lines)
            if visible and not any(front.contains_region(visible) for front in covered):
                covered.append(visible)
                yield region, visible, widget.render_lines(visible.translate(-region.offset))


def render_only_changed_lines(screen: Screen[None]) -> None:
    """Make a new screen render only what shows on the lines of an update.

    Textual renders every line of each widget whose container overlaps the update, and has no setting for that.
    """
    screen._compositor = _CroppingCompositor()


class HookedApp(App[None]):
    """An App with public hooks for its output, its unhandled errors and its key bindings."""

    output_filter: OutputFilter | None = None

    @property
    def is_exiting(self) -> bool:
        """Whether `exit` has been called. The public `is_running` stays true until the queued messages are handled."""
        return self._exit

    def hides_background_screens(self) -> bool:
        """Return True to treat every screen below the top one as invisible."""
        return False

    def prepare_screen(self, screen: Screen[Any]) -> None:
        """Adapt a screen that is about to be composed and shown."""

    def record_full_frame(self, screen: Screen[Any]) -> None:
        """Take note that all of this screen has just been written to the terminal."""

    def intercept_error(self, error: Exception) -> bool:  # noqa: ARG002  # for subclasses
        """Return True to keep the app running after an unhandled error. Otherwise it exits through `panic()`."""
        return False

    async def intercept_key(self, key: str) -> bool:  # noqa: ARG002  # for subclasses
        """Return True to consume a key that has no priority binding, before the focused widget receives it."""
        return False

    async def run_binding(self, key: str) -> bool:
        """Run the key's non-priority binding, and return whether there was one.

        The public `simulate_key` only queues the key, and `active_bindings` omits the fallbacks for a skipped action.
        """
        return await super()._check_bindings(key)

    # Both `push_screen` and `switch_screen` pass through here, and the public signal comes only after them.
    def _get_screen(self, screen: Screen[Any] | str) -> tuple[Screen[Any], AwaitMount]:
        if isinstance(screen, Screen):
            self.prepare_screen(screen)
        return cast("tuple[Screen[Any], AwaitMount]", super()._get_screen(screen))  # pyright: ignore[reportUnknownMemberType]

    # `post_display_hook` runs only after the update has been written, and also if a batch has dropped it.
    def _display(self, screen: Screen[object], renderable: RenderableType | None) -> None:
        is_full_frame = isinstance(renderable, LayoutUpdate) and not self._batch_count
        if self.output_filter is not None and isinstance(renderable, CompositorUpdate):
            renderable = cast("RenderableType | None", filter_update(renderable, self.output_filter))
        super()._display(screen, renderable)  # pyright: ignore[reportUnknownMemberType]
        if is_full_frame:
            self.record_full_frame(screen)

    # Textual always counts the screen directly below the top one as visible, and has no setting for that.
    @property
    def _background_screens(self) -> list[Screen[object]]:
        if self.hides_background_screens():
            return []
        return super()._background_screens  # pyright: ignore[reportUnknownMemberType, reportUnknownVariableType]

    # Textual has no public hook for unhandled errors.
    def _handle_exception(self, error: Exception) -> None:
        if not self.intercept_error(error):
            super()._handle_exception(error)

    # Textual prints a traceback with all local variables here, and has no setting for that.
    def _fatal_error(self) -> None:
        self.panic()

    # No public hook lies between the priority bindings and the focused widget's message queue.
    async def _check_bindings(self, key: str, priority: bool = False) -> bool:
        if await super()._check_bindings(key, priority):
            return True
        return priority and await self.intercept_key(key)


class HookedMessagePump(MessagePump):
    """A mixin with a public hook around the handling of each message.

    A widget that is being removed handles nothing but its removal, because its handlers would look for its children.
    Textual still delivers the queued messages. It even sends Mount, although it mounts no children by then, nor once
    the app is exiting.
    """

    _is_leaving = False

    def dispatch_context(self, message: Message) -> AbstractContextManager[None]:  # noqa: ARG002  # for subclasses
        """Return the context manager in which the message's handlers run."""
        return nullcontext()

    # The public `on_event` sees only events, not other messages or `call_next` callbacks.
    async def _dispatch_message(self, message: Message) -> None:
        if isinstance(message, Prune):
            self._is_leaving = True
        elif isinstance(message, events.Mount) and isinstance(self, DOMNode):
            self._is_leaving = self._pruning or self._closing or get_app(self)._exit
        if self._is_leaving and not isinstance(message, Prune | events.Unmount):
            return
        with self.dispatch_context(message):
            await super()._dispatch_message(message)


async def type_into(widget: Input, event: events.Key) -> None:
    """Make the input handle a key now. `post_message` queues it, and `replace` does not restart the cursor's blink."""
    await widget._on_key(event)


def get_border_title(widget: Widget) -> Content | None:
    """Return the styled title. The public `border_title` converts it to markup."""
    return widget._border_title


def set_border_title_without_refresh(widget: Widget, title: Content) -> None:
    """Set the title. The public `border_title` also repaints the whole widget and its children."""
    widget._border_title = title


@contextmanager
def discard_output(app: App[object]) -> Generator[None]:
    """Drop everything that the app writes to the terminal.

    `App.suspend` expects the event loop to be blocked and does not stop output. `App.batch_update` lets the bell
    through, and also stops layout.
    """
    driver_attributes = vars(app._driver)
    driver_attributes["write"] = _discard
    try:
        yield
    finally:
        del driver_attributes["write"]


def _discard(_data: str) -> None:
    pass


def clear_styles_cache() -> None:
    """Release the rendered lines of removed widgets.

    Textual caches a method by instance, which keeps up to 1,024 of them alive. No public API clears that cache.
    """
    StylesCache.get_inner_outer.cache_clear()
