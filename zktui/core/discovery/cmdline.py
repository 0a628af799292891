"""Finds the programs that a container's command starts, looking through shells, wrappers and the JVM.

A name that only appears as an argument does not count. Shell text is parsed just far enough to separate its simple
commands, and nothing is expanded. Parsing takes linear time in the length of the script.
"""

import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

MAX_DEPTH = 8
"""The maximum depth of nested shells that is inspected."""


def to_word_set(text: str) -> frozenset[str]:
    return frozenset(text.split())


class Program(NamedTuple):
    """A program with its arguments. For a JVM, the program is the main class or the jar."""

    path: str
    arguments: tuple[str, ...] = ()

    @property
    def name(self) -> str:
        """The file name without a script extension."""
        name = self.path.rstrip("/").rpartition("/")[2]
        stem, dot, extension = name.rpartition(".")
        return stem if dot and extension.lower() in _SCRIPT_EXTENSIONS else name


class _Wrapper(NamedTuple):
    """The syntax of a program that starts another program named in its arguments."""

    operands: int = 0
    """The number of the wrapper's own operands before the wrapped program."""
    value_options: frozenset[str] = frozenset()
    """The options that take the next argument as their value."""


_SCRIPT_EXTENSIONS = frozenset({"sh", "bash", "py", "cmd", "bat"})
_SHELLS = frozenset({"sh", "bash", "dash", "ash", "ksh", "zsh"})
_JAVA_VARIABLES = to_word_set("JAVA JAVACMD JAVA_CMD JAVA_BIN")
"""The variables in which scripts keep the path of the JVM."""
_JVM_VALUE_OPTIONS = to_word_set(
    "-cp -classpath --class-path -p --module-path --upgrade-module-path --add-modules --limit-modules --add-opens "
    "--add-exports --add-reads --enable-native-access"
)
_WRAPPERS = {
    **dict.fromkeys(
        to_word_set("exec command builtin nohup setsid time tini-static dumb-init catatonit busybox unbuffer"),
        _Wrapper(),
    ),
    **dict.fromkeys(to_word_set("gosu su-exec setuidgid s6-setuidgid"), _Wrapper(operands=1)),
    "tini": _Wrapper(value_options=frozenset({"-p", "-e"})),
    "env": _Wrapper(value_options=frozenset({"-u", "--unset", "-C", "--chdir"})),
    "sudo": _Wrapper(value_options=frozenset({"-u", "-g", "-h", "-p", "-C", "-r", "-t", "-D", "--user", "--group"})),
    "nice": _Wrapper(value_options=frozenset({"-n", "--adjustment"})),
    "ionice": _Wrapper(value_options=frozenset({"-c", "-n", "--class", "--classdata"})),
    "stdbuf": _Wrapper(value_options=frozenset({"-i", "-o", "-e"})),
    "timeout": _Wrapper(operands=1, value_options=frozenset({"-s", "-k", "--signal", "--kill-after"})),
    "taskset": _Wrapper(operands=1),
    "chroot": _Wrapper(operands=1),
    "numactl": _Wrapper(value_options=frozenset({"-N", "-m", "-C", "-i", "-p"})),
    "setpriv": _Wrapper(value_options=frozenset({"--reuid", "--regid", "--groups", "--inh-caps", "--bounding-set"})),
}
_SHELL_KEYWORDS = to_word_set("if then elif else fi while until for do done case esac ! { } [[ function")
_ASSIGNMENT_PATTERN = re.compile(r"[A-Za-z_]\w*\+?=")
_TOKEN_PATTERN = re.compile(
    r"""(?P<space>(?:[ \t\r]|\\\r?\n)++|[0-9]?[<>]&[0-9-]*+|&>>?)
    |(?P<comment>\#[^\n]*+)
    |(?P<line>\n)
    |(?P<end>[;&|()`])
    |(?P<word>(?:[^\s;&|()`'"\\]|\\.|'[^']*+'|"(?:[^"\\]|\\.)*+")++)
    |(?P<stray>.)""",
    re.VERBOSE | re.DOTALL,
)
_QUOTED_PATTERN = re.compile(r"""'([^']*+)'|"((?:[^"\\]|\\.)*+)"|\\(.)""", re.DOTALL)
_ESCAPE_PATTERN = re.compile(r"""\\([\\"$`\n])""")
_HEREDOC_PATTERN = re.compile(r"\d?<<-?([A-Za-z_!]\w*|)")


def iter_programs(command: Sequence[str], depth: int = MAX_DEPTH) -> Iterator[Program]:
    """Yield every program that the command starts, in order, with shells and wrappers resolved."""
    pos = 0
    while pos < len(command) and (command[pos] in _SHELL_KEYWORDS or _ASSIGNMENT_PATTERN.match(command[pos])):
        pos += 1

    for _ in range(MAX_DEPTH):
        if pos >= len(command):
            return
        path = command[pos]
        rest = command[pos + 1 :]
        name = Program(path).name
        if path.startswith("-"):
            return  # only arguments, for the image's own entrypoint

        if any(char.isspace() for char in path):
            yield from _iter_script_programs(path, rest, depth)  # a whole command line in one argument
        elif name in _SHELLS:
            yield from _iter_shell_programs(rest, depth)
        elif name in ("su", "runuser") and "-c" in rest[:-1]:
            yield from _iter_script_programs(rest[rest.index("-c") + 1], (), depth)
        elif name == "java" or name.strip("${}").upper() in _JAVA_VARIABLES:
            yield from _iter_jvm_programs(rest)
        elif name in (".", "source"):
            pos += 1
            continue
        elif wrapper := _find_wrapper(name, rest):
            pos = _skip_wrapper(command, pos + 1, wrapper)
            continue
        else:
            yield Program(path, tuple(rest))
        return


def _find_wrapper(name: str, arguments: Sequence[str]) -> _Wrapper | None:
    if name in _WRAPPERS:
        return _WRAPPERS[name]
    if name.endswith("entrypoint") and arguments:
        return _Wrapper()
    return None


def _skip_wrapper(command: Sequence[str], pos: int, wrapper: _Wrapper) -> int:
    """Return the index of the program that a wrapper starts."""
    operands = wrapper.operands
    while pos < len(command):
        word = command[pos]
        if word in wrapper.value_options:
            pos += 1
        elif not word.startswith("-") and not _ASSIGNMENT_PATTERN.match(word):
            if not operands:
                return pos
            operands -= 1
        pos += 1
    return pos


def _iter_shell_programs(arguments: Sequence[str], depth: int) -> Iterator[Program]:
    """Yield the programs in a shell's -c script, or else the script file that it runs."""
    has_inline_script = False
    pos = 0
    while pos < len(arguments) and arguments[pos].startswith(("-", "+")):
        option = arguments[pos]
        is_short = not option.startswith("--")
        if is_short and "c" in option:
            has_inline_script = True
        takes_value = is_short and option.endswith(("o", "O"))
        pos += 2 if takes_value else 1

    if pos >= len(arguments):
        return
    if not has_inline_script:
        yield Program(arguments[pos], tuple(arguments[pos + 1 :]))
    else:
        yield from _iter_script_programs(arguments[pos], arguments[pos + 2 :], depth)


def _iter_jvm_programs(arguments: Sequence[str]) -> Iterator[Program]:
    pos = 0
    while pos < len(arguments):
        word = arguments[pos]
        if word in _JVM_VALUE_OPTIONS:
            pos += 1
        elif word in ("-jar", "-m", "--module") or not word.startswith(("-", "@")):
            if word.startswith("-"):
                pos += 1
            if pos < len(arguments):
                # A class name may be prefixed with its module.
                yield Program(arguments[pos].rpartition("/")[2], tuple(arguments[pos + 1 :]))
            return
        pos += 1


def _iter_script_programs(text: str, script_args: Sequence[str], depth: int) -> Iterator[Program]:
    """Yield the programs of each simple command. The script may run its `script_args` through `"$@"`."""
    if not depth:
        return
    for argv in _split_commands(text):
        if script_args and "$@" in argv:
            pos = argv.index("$@")
            argv[pos : pos + 1] = script_args
            script_args = ()  # only once, so that repeated uses cannot multiply the work
        yield from iter_programs(argv, depth - 1)


def _split_commands(text: str) -> Iterator[list[str]]:
    """Yield the unquoted words of each simple command."""
    argv: list[str] = []
    delimiters: list[str] = []
    """The delimiter of each here-document that starts after this line, or "" until the delimiter has been read."""
    pos = 0
    while token := _TOKEN_PATTERN.match(text, pos):
        pos = token.end()
        kind = token.lastgroup
        if kind == "word":
            word = _QUOTED_PATTERN.sub(_unquote, token.group())
            if heredoc := _HEREDOC_PATTERN.fullmatch(word):
                delimiters.append(heredoc.group(1))
            elif delimiters and not delimiters[-1]:
                delimiters[-1] = word
            else:
                argv.append(word)
        elif kind in ("line", "end"):
            if argv:
                yield argv
                argv = []
            if kind == "line" and delimiters:
                pos = _skip_heredocs(text, pos, delimiters)
                delimiters = []
    if argv:
        yield argv


def _unquote(quoted: re.Match[str]) -> str:
    single, double, escaped = quoted.groups()
    return single or escaped or _ESCAPE_PATTERN.sub(r"\1", double or "")


def _skip_heredocs(text: str, pos: int, delimiters: Sequence[str]) -> int:
    """Return the position after the here-documents, whose content is not commands."""
    for delimiter in delimiters:
        while pos < len(text):
            stop = text.find("\n", pos)
            if stop < 0:
                stop = len(text)
            line = text[pos:stop]
            pos = stop + 1
            if line.lstrip("\t") == delimiter:
                break
    return pos
