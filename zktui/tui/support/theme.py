"""Colours by meaning. A tone is never the only sign: a word or a mark says the same beside it.

Makes any theme readable: each colour of text is lightened or darkened until it stands out from every background.
"""

from __future__ import annotations

import enum
from collections.abc import Mapping, Sequence

from textual.color import BLACK, WHITE, Color
from textual.theme import Theme
from textual.widget import Widget


class Tone(enum.StrEnum):
    """What a piece of text means; its value is the style that paints it, in Textual's style language."""

    PLAIN = ""
    STRONG = "bold"
    DIM = "$foreground-muted"
    """Of lesser weight: headings, units, what has not changed."""
    SAFE = "$text-success"
    WAITING = "$text-warning"
    BLOCKED = "bold $text-error"
    STALE = "italic $foreground-muted"
    """Known once, not known to hold now."""
    LEADER = "bold $text-accent"
    KEY = "bold $text-primary"
    """A key to press."""


DARK = Theme(
    name="zktui-dark",
    primary="#6CA8FF",
    secondary="#3F5F8F",
    accent="#E0A8FF",
    warning="#F2B134",
    error="#FF5F5F",
    success="#3FCF6F",
    foreground="#D8DCE4",
    background="#10141B",
    surface="#161B24",
    panel="#1D2430",
    dark=True,
    variables={
        "text-success": "#4FD97F",
        "text-warning": "#F5BE4F",
        "text-error": "#FF6F6F",
        "text-accent": "#D88CFF",
        "text-primary": "#5FAAFF",
        "footer-key-foreground": "#5FAAFF",
        "footer-background": "#161B24",
        "border": "#3A4658",
        "border-blurred": "#2A3342",
        "scrollbar": "#3A4658",
        "scrollbar-hover": "#4A5A72",
        "scrollbar-active": "#5FAAFF",
        "scrollbar-background": "#161B24",
        "scrollbar-background-hover": "#161B24",
        "scrollbar-background-active": "#161B24",
    },
)

LIGHT = Theme(
    name="zktui-light",
    primary="#1F5FBF",
    secondary="#6B87B5",
    accent="#7A2FA8",
    warning="#B86E00",
    error="#C62828",
    success="#1B7F3B",
    foreground="#1E2430",
    background="#FBFBF8",
    surface="#F2F2EC",
    panel="#E6E6DE",
    dark=False,
    variables={
        "text-success": "#0F7A33",
        "text-warning": "#8A5200",
        "text-error": "#B71C1C",
        "text-accent": "#6A2395",
        "text-primary": "#1040B0",
        "footer-key-foreground": "#1040B0",
        "footer-background": "#F2F2EC",
        "border": "#A9ADB6",
        "border-blurred": "#CFD1D4",
        "scrollbar": "#B4B9C4",
        "scrollbar-hover": "#959CAA",
        "scrollbar-active": "#1040B0",
        "scrollbar-background": "#F2F2EC",
        "scrollbar-background-hover": "#F2F2EC",
        "scrollbar-background-active": "#F2F2EC",
    },
)

# Safe is blue here: that tells it from red and yellow for every common kind of colour blindness.
CONTRAST = Theme(
    name="zktui-contrast",
    primary="#FFFFFF",
    secondary="#C0C0C0",
    accent="#FFFFFF",
    warning="#FFF04D",
    error="#FF8A5C",
    success="#6CCBFF",
    foreground="#FFFFFF",
    background="#000000",
    surface="#000000",
    panel="#1A1A1A",
    dark=True,
    variables={
        "text-success": "#6CCBFF",
        "text-warning": "#FFF04D",
        "text-error": "#FF8A5C",
        "border": "#A0A0A0",
        "border-blurred": "#808080",
    },
)

# The text colours are chosen so that a 16-colour terminal, too, shows them as green, yellow, red, magenta and blue.
THEMES = (DARK, LIGHT, CONTRAST)
SIXTEEN = {"foreground-muted": "ansi_default", "border-blurred": "ansi_bright_black", "text-accent": "ansi_magenta"}
"""What the palette needs of a theme that uses the terminal's own colours."""


def flag(widget: Widget, colour: str) -> None:
    """A context's own colour, as a block at both ends of a banner: its text keeps the colours that mean something."""
    if colour:
        widget.styles.border_left = widget.styles.border_right = ("thick", colour)
        widget.styles.background_tint = f"{colour} 15%"


LEAST = 4.5
"""WCAG 2's ratio for text."""
GROUNDS = ("background", "surface", "panel")
INKS = (
    *("foreground", "foreground-muted", "text-success", "text-warning", "text-error", "text-accent", "text-primary"),
    *("success", "warning", "error", "secondary"),  # the wizard's band writes on these in the background's colour
)
MUTED, CURSOR = 0.62, 0.2
"""How much of the foreground is in lesser text, and of the primary colour in the cursor's line."""


def ratio(one: Color, other: Color) -> float:
    darker, lighter = sorted((_luminance(one), _luminance(other)))
    return (lighter + 0.05) / (darker + 0.05)


def _luminance(colour: Color) -> float:
    red, green, blue = (c / 12.92 if c <= 0.04045 else ((c + 0.055) / 1.055) ** 2.4 for c in colour.normalized)
    return 0.2126 * red + 0.7152 * green + 0.0722 * blue


def readable(variables: Mapping[str, str], *, dark: bool) -> dict[str, str]:
    """Textual's variables of a theme that has colours of its own."""
    colours = {name: Color.parse(variables[name]) for name in (*GROUNDS, *INKS, "primary")}
    base = colours["background"]
    grounds = [*(base + colours[name] for name in GROUNDS), base.blend(colours["primary"], CURSOR)]
    colours["foreground-muted"] = base.blend(colours["foreground"], MUTED)
    inks = {name: _lifted(base + colours[name], grounds, WHITE if dark else BLACK).hex for name in INKS}
    hints = dict.fromkeys(("text-muted", "text-disabled"), inks["foreground-muted"])
    return {**variables, **inks, **hints, "footer-background": variables["surface"]}


def _lifted(ink: Color, grounds: Sequence[Color], towards: Color) -> Color:
    tried = (ink.blend(towards, step / 20) for step in range(20))
    return next((one for one in tried if all(ratio(one, ground) >= LEAST for ground in grounds)), towards)
