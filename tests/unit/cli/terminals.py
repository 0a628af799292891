"""Makes the captured standard output a color terminal, and reads what was printed on it."""

import re
import sys

COLOR_PATTERN = re.compile(r"\x1b\[([\d;]+)m(.*?)\x1b\[0m")
GREEN, YELLOW, RED, VIOLET = "32", "33", "1;31", "1;35"


def use_terminal(monkeypatch, columns=80):
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    monkeypatch.setattr("zktui.util.terminal._plain", False)
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.setenv("COLUMNS", str(columns))
    monkeypatch.delenv("NO_COLOR", raising=False)


def strip_colors(text):
    return COLOR_PATTERN.sub(r"\2", text)


def list_colored(text, color):
    return [words for code, words in COLOR_PATTERN.findall(text) if code == color]


def measure_longest_line(text):
    return max(map(len, strip_colors(text).splitlines()))
