"""Themes, and the tones that map meanings to colors. Color is never the only cue: a word or mark accompanies it.

Any theme is made readable by lightening or darkening each text color until it contrasts with every background.
"""

import enum
from collections.abc import Mapping, Sequence

from textual.color import BLACK, WHITE, Color
from textual.theme import Theme
from textual.widget import Widget


class Tone(enum.StrEnum):
    """The meaning of a span of text. The value is its style, in Textual's style syntax."""

    PLAIN = ""
    STRONG = "bold"
    DIM = "$foreground-muted"
    """Secondary text, such as headings, units and unchanged values."""
    SAFE = "$text-success"
    WAITING = "$text-warning"
    BLOCKED = "bold $text-error"
    STALE = "italic $foreground-muted"
    """A value that was observed earlier and may no longer be true."""
    LEADER = "bold $text-accent"
    KEY = "bold $text-primary"
    """A key to press."""
    JSON_KEY = "$text-primary"
    JSON_STRING = "not bold $text-success"
    JSON_NUMBER = "$text-accent"
    """Also `true`, `false` and `null`."""


DARK_THEME = Theme(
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

LIGHT_THEME = Theme(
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

# Safe is blue here, which is distinct from red and yellow under every common kind of color blindness.
CONTRAST_THEME = Theme(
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

# The text colors are chosen so that a 16-color terminal also shows them as green, yellow, red, magenta and blue.
THEMES = (DARK_THEME, LIGHT_THEME, CONTRAST_THEME)
ANSI_VARIABLES = {
    "foreground-muted": "ansi_default",
    "border-blurred": "ansi_bright_black",
    "text-accent": "ansi_magenta",
}
"""The variables that the tones need in a theme that uses the terminal's own colors."""

DARK_MEMBER_COLORS = ("#56C7E8", "#E58BE0", "#D8B48A", "#7F8CFF", "#D5DEE8", "#4FD8C4", "#FF9BC8", "#C79BFF")
"""The members' colors in logs and charts. They avoid green, yellow and red, which carry meaning."""
LIGHT_MEMBER_COLORS = ("#00708F", "#952B90", "#7A5520", "#1F4FBF", "#4A5A6B", "#00756A", "#B0306F", "#6B2FB3")


def apply_context_color(widget: Widget, color: str) -> None:
    """Mark both ends of a banner with the context's color. The text keeps its own colors, which carry meaning."""
    if color:
        widget.styles.border_left = widget.styles.border_right = ("thick", color)
        widget.styles.background_tint = f"{color} 15%"


MIN_CONTRAST_RATIO = 4.5
"""The minimum contrast ratio for text in WCAG 2."""
BACKGROUND_VARIABLES = ("background", "surface", "panel")
TEXT_VARIABLES = (
    *("foreground", "foreground-muted", "text-success", "text-warning", "text-error", "text-accent", "text-primary"),
    *("success", "warning", "error", "secondary"),  # backgrounds of the wizard's status banner
)
MUTED_BLEND = 0.62
"""The share of the foreground color in muted text."""
CURSOR_BLEND = 0.2
"""The largest share of the primary color in an unfocused cursor line."""


def compute_contrast_ratio(first: Color, second: Color) -> float:
    darker, lighter = sorted((_compute_luminance(first), _compute_luminance(second)))
    return (lighter + 0.05) / (darker + 0.05)


def _compute_luminance(color: Color) -> float:
    red, green, blue = map(_linearize_srgb, color.normalized)
    return 0.2126 * red + 0.7152 * green + 0.0722 * blue


def _linearize_srgb(channel: float) -> float:
    return channel / 12.92 if channel <= 0.04045 else ((channel + 0.055) / 1.055) ** 2.4


def adapt_variables(variables: dict[str, str], theme: Theme) -> dict[str, str]:
    """Return a theme's CSS variables as the tones need them."""
    if theme.ansi:  # the terminal's own 16 colors
        return variables | ANSI_VARIABLES
    return ensure_contrast(variables, dark=theme.dark)


def ensure_contrast(variables: Mapping[str, str], *, dark: bool) -> dict[str, str]:
    """Return a theme's variables with the text colors adjusted to be readable. Not for ANSI themes."""
    colors = {name: Color.parse(variables[name]) for name in (*BACKGROUND_VARIABLES, *TEXT_VARIABLES, "primary")}
    base = colors["background"]
    backgrounds = [base + colors[name] for name in BACKGROUND_VARIABLES]
    backgrounds.append(base.blend(colors["primary"], CURSOR_BLEND))
    colors["foreground-muted"] = base.blend(colors["foreground"], MUTED_BLEND)

    target = WHITE if dark else BLACK
    text_colors = {name: _raise_contrast(base + colors[name], backgrounds, target).hex for name in TEXT_VARIABLES}
    muted_colors = dict.fromkeys(("text-muted", "text-disabled"), text_colors["foreground-muted"])
    return {**variables, **text_colors, **muted_colors, "footer-background": variables["surface"]}


def make_readable(color: Color, background: Color) -> Color:
    """Lighten or darken a text color until it is readable on one background, such as that of the cursor."""
    target = max(WHITE, BLACK, key=lambda extreme: compute_contrast_ratio(extreme, background))
    return _raise_contrast(color, [background], target)


def _raise_contrast(color: Color, backgrounds: Sequence[Color], target: Color) -> Color:
    for step in range(20):
        candidate = color.blend(target, step / 20)
        if all(compute_contrast_ratio(candidate, background) >= MIN_CONTRAST_RATIO for background in backgrounds):
            return candidate
    return target
