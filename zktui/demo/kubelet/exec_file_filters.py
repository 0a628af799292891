"""Emulation of pipelines that filter a container's files, such as `sh -c 'cat "$1" | tr -d x | grep y' sh FILE`.

A shell word is plain, single-quoted, or one positional parameter in double quotes. Each program supports only a few
options, and sees only the container's own files and `/proc/PID/cmdline`.
"""

from __future__ import annotations

import fnmatch
import getopt
import re
from collections.abc import Callable, Sequence
from pathlib import PurePosixPath

from zktui.demo.certificates import read_pkcs12_certificates
from zktui.demo.kubelet.container import CommandResult, RunningContainer
from zktui.demo.kubelet.exec_coreutils import list_processes

_WORD_PATTERN = re.compile(r"""'[^']*'|"\$\d"|[\w./:=*\[\]-]+|\|""")
_SUBSTITUTION_PATTERN = re.compile(r"s/((?:[^/\\]|\\.)*)/((?:[^/\\]|\\.)*)/([gp]*)")
_BYTE_ENCODING = "latin-1"
"""This encoding keeps every byte as one character."""


class _ProgramError(Exception):
    """An emulated program exits with this message and exit code."""

    def __init__(self, message: str, code: int = 1) -> None:
        super().__init__(message)
        self.code = code


def run_pipeline(container: RunningContainer, argv: Sequence[str]) -> CommandResult | None:
    """Return the result of the last program, or None if `argv` is not such a pipeline."""
    commands = _parse_pipeline(container, argv)
    programs = [command[0] if command else "" for command in commands]
    if not programs or programs == ["cat"] or not _PROGRAMS.keys() >= set(programs):
        return None
    result, errors = CommandResult(), ""
    for name, *args in commands:
        try:
            result = _PROGRAMS[name](container, args, result.stdout)
        except _ProgramError as exc:
            result = CommandResult(stderr=f"{name}: {exc}\n", exit_code=exc.code)
        except (getopt.GetoptError, re.error, ValueError) as error:
            result = CommandResult(stderr=f"{name}: {error}\n", exit_code=2)
        errors += result.stderr
    stdout = result.stdout.encode(_BYTE_ENCODING, "replace").decode(errors="replace")
    return CommandResult(stdout, errors, result.exit_code)


def _parse_pipeline(container: RunningContainer, argv: Sequence[str]) -> list[list[str]]:
    if len(argv) < 3 or PurePosixPath(argv[0]).name not in ("sh", "bash") or argv[1] != "-c":
        return [list(argv)]
    if _WORD_PATTERN.sub("", argv[2]).strip(" "):
        return []
    commands: list[list[str]] = [[]]
    for word in _WORD_PATTERN.findall(argv[2]):
        if word == "|":
            commands.append([])
        elif word.startswith("'"):
            commands[-1].append(word[1:-1])
        elif word.startswith('"'):
            commands[-1].append("".join(argv[3 + int(word[2]) :][:1]))
        else:
            commands[-1] += fnmatch.filter(_build_cmdline_files(container), word) or [word]
    return commands


def _build_cmdline_files(container: RunningContainer) -> dict[str, str]:
    arguments = {"sleep": ["sleep"]}
    if (server := container.server) is not None:
        arguments |= {
            "java": server.format_command_line(container.spec).split(),
            "sh": server.get_shell_command(container.spec),
        }
    return {
        f"/proc/{pid}/cmdline": "\0".join([*arguments[name], ""]) for pid, name in list_processes(container).items()
    }


def _read_file(container: RunningContainer, name: str, code: int = 1) -> str:
    try:
        command_line = _build_cmdline_files(container).get(name)
        return command_line or container.files.to_host_path(container.spec, name).read_bytes().decode(_BYTE_ENCODING)
    except OSError as error:
        raise _ProgramError(f"{name}: {error.strerror}", code) from error


def _split_lines(text: str) -> list[str]:
    return text.removesuffix("\n").split("\n") if text else []


def _join_lines(lines: Sequence[str]) -> str:
    return "".join(f"{line}\n" for line in lines)


def _compile_pattern(pattern: str, options: Sequence[tuple[str, str]]) -> re.Pattern[str]:
    if ("-E", "") not in options:  # In a basic regular expression a backslash makes these characters special.
        pattern = re.sub(r"(\\?)([(){}|+?])", lambda match: match[2] if match[1] else f"\\{match[2]}", pattern)
    return re.compile(pattern.replace("[:space:]", r"\s"), re.ASCII)


def _run_cat(container: RunningContainer, args: list[str], stdin: str) -> CommandResult:
    out, err = "" if args else stdin, ""
    for name in args:
        try:
            out += _read_file(container, name)
        except _ProgramError as exc:
            err += f"cat: {exc}\n"
    return CommandResult(out, err, 1 if err else 0)


def _run_tr(_container: RunningContainer, args: list[str], stdin: str) -> CommandResult:
    """Emulate `tr SET SET` and `tr -d SET`, without ranges."""
    first, second = (word.encode().decode("unicode_escape") for word in args)
    table = str.maketrans("", "", second) if first == "-d" else str.maketrans(first, second)
    return CommandResult(stdin.translate(table))


def _run_grep(container: RunningContainer, args: list[str], stdin: str) -> CommandResult:
    """Emulate `grep [-aoE] [-e] PATTERN [FILE]`."""
    options, operands = getopt.getopt(args, "aoEe:")
    source, *files = [value for option, value in options if option == "-e"] + operands
    pattern = _compile_pattern(source, options)
    lines = _split_lines("".join(_read_file(container, name, 2) for name in files) if files else stdin)
    matches = [line for line in lines if pattern.search(line)]
    if ("-o", "") in options:
        matches = [match[0] for line in matches for match in pattern.finditer(line)]
    return CommandResult(_join_lines(matches), exit_code=0 if matches else 1)


def _run_sed(_container: RunningContainer, args: list[str], stdin: str) -> CommandResult:
    """Emulate `sed [-nE] -e s/PATTERN/TEXT/[gp]...` on the standard input."""
    options, operands = getopt.getopt(args, "nEe:")
    scripts = [_SUBSTITUTION_PATTERN.fullmatch(value) for option, value in options if option == "-e"]
    if operands or not all(scripts):
        raise _ProgramError("the demo cluster supports only -e s/PATTERN/TEXT/ in a pipeline")
    printed: list[str] = []
    for line in _split_lines(stdin):
        text = line
        for pattern, replacement, flags in (script.groups() for script in scripts if script):
            text, replaced = _compile_pattern(pattern, options).subn(replacement, text, count=0 if "g" in flags else 1)
            printed += [text] if replaced and "p" in flags else []
        printed += [] if ("-n", "") in options else [text]
    return CommandResult(_join_lines(printed))


def _run_tail(_container: RunningContainer, args: list[str], stdin: str) -> CommandResult:
    if len(args) != 2 or args[0] != "-n":
        raise _ProgramError("the demo cluster supports only -n LINES in a pipeline")
    lines = _split_lines(stdin)
    return CommandResult(_join_lines(lines[max(0, len(lines) - int(args[1])) :]))


def _run_openssl(container: RunningContainer, args: list[str], stdin: str) -> CommandResult:
    if args[:2] != ["pkcs12", "-in"] or args[3:4] != ["-passin"] or args[5:] != ["-nokeys"]:
        raise _ProgramError("the demo cluster supports only pkcs12 -in FILE -passin SOURCE -nokeys")
    kind, _, value = args[4].partition(":")
    passwords = [value] if kind == "pass" else _split_lines(_read_file(container, value) if kind == "file" else stdin)
    if not passwords:
        raise _ProgramError("Error reading password from BIO")
    key_store = _read_file(container, args[2]).encode(_BYTE_ENCODING)
    return CommandResult(read_pkcs12_certificates(key_store, passwords[0].encode(_BYTE_ENCODING)))


_PROGRAMS: dict[str, Callable[[RunningContainer, list[str], str], CommandResult]] = {
    "cat": _run_cat,
    "grep": _run_grep,
    "openssl": _run_openssl,
    "sed": _run_sed,
    "tail": _run_tail,
    "tr": _run_tr,
}
