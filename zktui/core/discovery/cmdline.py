"""Which programs a container's command starts: behind shells, wrappers and the JVM, and never a word in passing.

A shell's text is read as far as telling its simple commands apart takes; nothing is expanded. Each character is looked
at a fixed number of times, so that a long script takes no longer than its length.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

DEPTH = 8
"""Shells within shells that are looked into."""


def words(text: str) -> frozenset[str]:
    return frozenset(text.split())


class Program(NamedTuple):
    """One program with its arguments. Of a JVM it is the main class, or the jar."""

    path: str
    arguments: tuple[str, ...] = ()

    @property
    def name(self) -> str:
        """Its file name without the ending of a script."""
        name = self.path.rstrip("/").rpartition("/")[2]
        stem, dot, ending = name.rpartition(".")
        return stem if dot and ending.lower() in _SCRIPTS else name


class _Wrapper(NamedTuple):
    """A program that starts the one which its arguments name."""

    operands: int = 0
    """Arguments of its own that stand before that one."""
    valued: frozenset[str] = frozenset()
    """Its options that take the next argument."""


_SCRIPTS = frozenset({"sh", "bash", "py", "cmd", "bat"})
_SHELLS = frozenset({"sh", "bash", "dash", "ash", "ksh", "zsh"})
_JAVA = words("JAVA JAVACMD JAVA_CMD JAVA_BIN")
"""Variables by which scripts name the JVM."""
_JVM_VALUED = words(
    "-cp -classpath --class-path -p --module-path --upgrade-module-path --add-modules --limit-modules --add-opens "
    "--add-exports --add-reads --enable-native-access"
)
_WRAPPERS = {
    **dict.fromkeys(
        words("exec command builtin nohup setsid time tini-static dumb-init catatonit busybox unbuffer"), _Wrapper()
    ),
    **dict.fromkeys(words("gosu su-exec setuidgid s6-setuidgid"), _Wrapper(1)),
    "tini": _Wrapper(valued=frozenset({"-p", "-e"})),
    "env": _Wrapper(valued=frozenset({"-u", "--unset", "-C", "--chdir"})),
    "sudo": _Wrapper(valued=frozenset({"-u", "-g", "-h", "-p", "-C", "-r", "-t", "-D", "--user", "--group"})),
    "nice": _Wrapper(valued=frozenset({"-n", "--adjustment"})),
    "ionice": _Wrapper(valued=frozenset({"-c", "-n", "--class", "--classdata"})),
    "stdbuf": _Wrapper(valued=frozenset({"-i", "-o", "-e"})),
    "timeout": _Wrapper(1, frozenset({"-s", "-k", "--signal", "--kill-after"})),
    "taskset": _Wrapper(1),
    "chroot": _Wrapper(1),
    "numactl": _Wrapper(valued=frozenset({"-N", "-m", "-C", "-i", "-p"})),
    "setpriv": _Wrapper(valued=frozenset({"--reuid", "--regid", "--groups", "--inh-caps", "--bounding-set"})),
}
_KEYWORDS = words("if then elif else fi while until for do done case esac ! { } [[ function")
_ASSIGNMENT = re.compile(r"[A-Za-z_]\w*\+?=")
_TOKEN = re.compile(
    r"""(?P<space>(?:[ \t\r]|\\\r?\n)++|[0-9]?[<>]&[0-9-]*+|&>>?)
    |(?P<comment>\#[^\n]*+)
    |(?P<line>\n)
    |(?P<end>[;&|()`])
    |(?P<word>(?:[^\s;&|()`'"\\]|\\.|'[^']*+'|"(?:[^"\\]|\\.)*+")++)
    |(?P<stray>.)""",
    re.VERBOSE | re.DOTALL,
)
_QUOTED = re.compile(r"""'([^']*+)'|"((?:[^"\\]|\\.)*+)"|\\(.)""", re.DOTALL)
_ESCAPED = re.compile(r"""\\([\\"$`\n])""")
_HERE = re.compile(r"\d?<<-?([A-Za-z_!]\w*|)")


def programs(command: Sequence[str], depth: int = DEPTH) -> Iterator[Program]:
    """Every program that the command starts, in its order, each as what it is behind shells and wrappers."""
    at = 0
    while at < len(command) and (command[at] in _KEYWORDS or _ASSIGNMENT.match(command[at])):
        at += 1
    for _ in range(DEPTH):
        if at >= len(command):
            return
        path, rest = command[at], command[at + 1 :]
        name = Program(path).name
        if path.startswith("-"):
            return  # arguments alone, for whatever the image starts by itself
        if any(char.isspace() for char in path):
            yield from _script(path, rest, depth)  # a whole line that stands as one word
        elif name in _SHELLS:
            yield from _shell(rest, depth)
        elif name in ("su", "runuser") and "-c" in rest[:-1]:
            yield from _script(rest[rest.index("-c") + 1], (), depth)
        elif name == "java" or name.strip("${}").upper() in _JAVA:
            yield from _jvm(rest)
        elif name in (".", "source"):
            at += 1
            continue
        elif wrapper := _WRAPPERS.get(name) or (_Wrapper() if name.endswith("entrypoint") and rest else None):
            at = _behind(command, at + 1, wrapper)
            continue
        else:
            yield Program(path, tuple(rest))
        return


def _behind(command: Sequence[str], at: int, wrapper: _Wrapper) -> int:
    """Where the program stands that a wrapper starts."""
    operands = wrapper.operands
    while at < len(command):
        word = command[at]
        if word in wrapper.valued:
            at += 1
        elif not word.startswith("-") and not _ASSIGNMENT.match(word):
            if not operands:
                return at
            operands -= 1
        at += 1
    return at


def _shell(arguments: Sequence[str], depth: int) -> Iterator[Program]:
    """With -c the text of its first operand, else the file that it names."""
    told, at = False, 0
    while at < len(arguments) and arguments[at][:1] in ("-", "+"):
        option = arguments[at]
        short = not option.startswith("--")
        told = told or (short and "c" in option)
        at += 2 if short and option[-1:] in ("o", "O") else 1
    if at >= len(arguments):
        return
    if not told:
        yield Program(arguments[at], tuple(arguments[at + 1 :]))
    else:
        yield from _script(arguments[at], arguments[at + 2 :], depth)


def _jvm(arguments: Sequence[str]) -> Iterator[Program]:
    at = 0
    while at < len(arguments):
        word = arguments[at]
        if word in _JVM_VALUED:
            at += 1
        elif word in ("-jar", "-m", "--module") or not word.startswith(("-", "@")):
            at += word.startswith("-")
            if at < len(arguments):
                # A class may be told with its module before it.
                yield Program(arguments[at].rpartition("/")[2], tuple(arguments[at + 1 :]))
            return
        at += 1


def _script(text: str, given: Sequence[str], depth: int) -> Iterator[Program]:
    """Of each simple command. `given` are the script's own arguments, which it may start as `"$@"`."""
    if not depth:
        return
    for said in _commands(text):
        if given and "$@" in said:
            at = said.index("$@")
            said[at : at + 1] = given
            given = ()  # once: a script that says it often is no longer than itself
        yield from programs(said, depth - 1)


def _commands(text: str) -> Iterator[list[str]]:
    """The words of each simple command, without their quotes."""
    said: list[str] = []
    ends: list[str] = []
    """What ends each here-document that begins after this line; empty while that word is still to come."""
    at = 0
    while found := _TOKEN.match(text, at):
        at = found.end()
        kind = found.lastgroup
        if kind == "word":
            word = _QUOTED.sub(_plain, found.group())
            if here := _HERE.fullmatch(word):
                ends.append(here.group(1))
            elif ends and not ends[-1]:
                ends[-1] = word
            else:
                said.append(word)
        elif kind in ("line", "end"):
            if said:
                yield said
                said = []
            if kind == "line" and ends:
                at = _behind_documents(text, at, ends)
                ends = []
    if said:
        yield said


def _plain(quoted: re.Match[str]) -> str:
    single, double, escaped = quoted.groups()
    return single or escaped or _ESCAPED.sub(r"\1", double or "")


def _behind_documents(text: str, at: int, ends: Sequence[str]) -> int:
    """What a here-document holds is nobody's command."""
    for end in ends:
        while at < len(text):
            stop = text.find("\n", at)
            stop = stop if stop >= 0 else len(text)
            line, at = text[at:stop], stop + 1
            if line.lstrip("\t") == end:
                break
    return at
