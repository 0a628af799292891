"""Play pipelines that filter a container's files, such as ``sh -c 'cat "$1" | tr -d x | grep y' sh FILE``.

A word is plain, single-quoted, or one positional parameter in double quotes. Each program knows only a few options, and
sees only the container's own files and ``/proc/PID/cmdline``.
"""

from __future__ import annotations

import fnmatch
import getopt
import re
from collections.abc import Callable, Sequence
from pathlib import PurePosixPath

from zktui.demo.certificates import read_pkcs12_certificates
from zktui.demo.kubelet.container import Answer, Container
from zktui.demo.kubelet.exec_coreutils import processes_of

_WORD = re.compile(r"""'[^']*'|"\$\d"|[\w./:=*\[\]-]+|\|""")
_SUBSTITUTION = re.compile(r"s/((?:[^/\\]|\\.)*)/((?:[^/\\]|\\.)*)/([gp]*)")
_BYTES = "latin-1"
"""This encoding keeps every byte as one character."""


class _Failure(Exception):
    """The program ends with this message and exit code."""

    def __init__(self, message: str, code: int = 1) -> None:
        super().__init__(message)
        self.code = code


def run(container: Container, argv: Sequence[str]) -> Answer | None:
    """Return the result of the last program, or None if ``argv`` is not such a pipeline."""
    commands = _parse(container, argv)
    programs = [command[0] if command else "" for command in commands]
    if not programs or programs == ["cat"] or not _PROGRAMS.keys() >= set(programs):
        return None
    result, errors = Answer(), ""
    for name, *args in commands:
        try:
            result = _PROGRAMS[name](container, args, result.out)
        except _Failure as failure:
            result = Answer(err=f"{name}: {failure}\n", code=failure.code)
        except (getopt.GetoptError, re.error, ValueError) as error:
            result = Answer(err=f"{name}: {error}\n", code=2)
        errors += result.err
    return Answer(result.out.encode(_BYTES, "replace").decode(errors="replace"), errors, result.code)


def _parse(container: Container, argv: Sequence[str]) -> list[list[str]]:
    if len(argv) < 3 or PurePosixPath(argv[0]).name not in ("sh", "bash") or argv[1] != "-c":
        return [list(argv)]
    if _WORD.sub("", argv[2]).strip(" "):
        return []
    commands: list[list[str]] = [[]]
    for word in _WORD.findall(argv[2]):
        if word == "|":
            commands.append([])
        elif word.startswith("'"):
            commands[-1].append(word[1:-1])
        elif word.startswith('"'):
            commands[-1].append("".join(argv[3 + int(word[2]) :][:1]))
        else:
            commands[-1] += fnmatch.filter(_list_command_lines(container), word) or [word]
    return commands


def _list_command_lines(container: Container) -> dict[str, str]:
    arguments = {"sleep": ["sleep"]}
    if (server := container.server) is not None:
        arguments = {"java": server.command_line(container.spec).split(), "sh": server.shell(container.spec)}
    return {f"/proc/{pid}/cmdline": "\0".join([*arguments[name], ""]) for pid, name in processes_of(container).items()}


def _read(container: Container, name: str, code: int = 1) -> str:
    try:
        command_line = _list_command_lines(container).get(name)
        return command_line or container.files.path(container.spec, name).read_bytes().decode(_BYTES)
    except OSError as error:
        raise _Failure(f"{name}: {error.strerror}", code) from error


def _split_lines(text: str) -> list[str]:
    return text.removesuffix("\n").split("\n") if text else []


def _join_lines(lines: Sequence[str]) -> str:
    return "".join(f"{line}\n" for line in lines)


def _compile(pattern: str, options: Sequence[tuple[str, str]]) -> re.Pattern[str]:
    if ("-E", "") not in options:  # In a basic regular expression a backslash makes these characters special.
        pattern = re.sub(r"(\\?)([(){}|+?])", lambda match: match[2] if match[1] else f"\\{match[2]}", pattern)
    return re.compile(pattern.replace("[:space:]", r"\s"), re.ASCII)


def _cat(container: Container, args: list[str], stdin: str) -> Answer:
    out, err = "" if args else stdin, ""
    for name in args:
        try:
            out += _read(container, name)
        except _Failure as failure:
            err += f"cat: {failure}\n"
    return Answer(out, err, 1 if err else 0)


def _tr(_container: Container, args: list[str], stdin: str) -> Answer:
    """Play ``tr SET SET`` and ``tr -d SET``, without ranges."""
    first, second = (word.encode().decode("unicode_escape") for word in args)
    return Answer(stdin.translate(str.maketrans("", "", second) if first == "-d" else str.maketrans(first, second)))


def _grep(container: Container, args: list[str], stdin: str) -> Answer:
    """Play ``grep [-aoE] [-e] PATTERN [FILE]``."""
    options, operands = getopt.getopt(args, "aoEe:")
    source, *files = [value for option, value in options if option == "-e"] + operands
    pattern = _compile(source, options)
    lines = _split_lines("".join(_read(container, name, 2) for name in files) if files else stdin)
    matches = [line for line in lines if pattern.search(line)]
    if ("-o", "") in options:
        matches = [match[0] for line in matches for match in pattern.finditer(line)]
    return Answer(_join_lines(matches), code=0 if matches else 1)


def _sed(_container: Container, args: list[str], stdin: str) -> Answer:
    """Play ``sed [-nE] -e s/PATTERN/TEXT/[gp]...`` on the standard input."""
    options, operands = getopt.getopt(args, "nEe:")
    scripts = [_SUBSTITUTION.fullmatch(value) for option, value in options if option == "-e"]
    if operands or not all(scripts):
        raise _Failure("the demo cluster supports only -e s/PATTERN/TEXT/ in a pipeline")
    printed: list[str] = []
    for line in _split_lines(stdin):
        text = line
        for pattern, replacement, flags in (script.groups() for script in scripts if script):
            text, replaced = _compile(pattern, options).subn(replacement, text, count=0 if "g" in flags else 1)
            printed += [text] if replaced and "p" in flags else []
        printed += [] if ("-n", "") in options else [text]
    return Answer(_join_lines(printed))


def _tail(_container: Container, args: list[str], stdin: str) -> Answer:
    if len(args) != 2 or args[0] != "-n":
        raise _Failure("the demo cluster supports only -n LINES in a pipeline")
    lines = _split_lines(stdin)
    return Answer(_join_lines(lines[max(0, len(lines) - int(args[1])) :]))


def _openssl(container: Container, args: list[str], stdin: str) -> Answer:
    if args[:2] != ["pkcs12", "-in"] or args[3:4] != ["-passin"] or args[5:] != ["-nokeys"]:
        raise _Failure("the demo cluster supports only pkcs12 -in FILE -passin SOURCE -nokeys")
    kind, _, value = args[4].partition(":")
    passwords = [value] if kind == "pass" else _split_lines(_read(container, value) if kind == "file" else stdin)
    if not passwords:
        raise _Failure("Error reading password from BIO")
    return Answer(read_pkcs12_certificates(_read(container, args[2]).encode(_BYTES), passwords[0].encode(_BYTES)))


_PROGRAMS: dict[str, Callable[[Container, list[str], str], Answer]] = {
    "cat": _cat,
    "grep": _grep,
    "openssl": _openssl,
    "sed": _sed,
    "tail": _tail,
    "tr": _tr,
}
