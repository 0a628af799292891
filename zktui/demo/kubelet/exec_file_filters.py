"""Emulation of the programs that filter files in a pipeline, such as `cat FILE | tr -d x | grep y`.

Each program supports only a few options, and sees only the container's own files, `/proc/PID/cmdline` and
`/proc/self/mountinfo`. Input and output have one character for each byte.
"""

import fnmatch
import getopt
import re
from collections.abc import Callable, Sequence

from zktui.demo.certificates import read_pkcs12_certificates
from zktui.demo.kubelet.container import CommandResult, RunningContainer
from zktui.demo.kubelet.exec_coreutils import list_processes
from zktui.demo.storage.unstructured import get_list

_SUBSTITUTION_PATTERN = re.compile(r"s/((?:[^/\\]|\\.)*)/((?:[^/\\]|\\.)*)/([gpI]*)")
BYTE_ENCODING = "latin-1"
"""This encoding keeps every byte as one character."""


class _ProgramError(Exception):
    """An emulated program exits with this message and exit code."""

    def __init__(self, message: str, code: int = 1) -> None:
        super().__init__(message)
        self.code = code


def run_filter(container: RunningContainer, argv: Sequence[str], stdin: str) -> CommandResult | None:
    """Return the program's result, or None if it is not one of the filters."""
    name, *args = argv
    if name not in _PROGRAMS:
        return None
    try:
        return _PROGRAMS[name](container, args, stdin)
    except _ProgramError as exc:
        return CommandResult(stderr=f"{name}: {exc}\n", exit_code=exc.code)
    except (getopt.GetoptError, re.error, ValueError) as error:
        return CommandResult(stderr=f"{name}: {error}\n", exit_code=2)


def expand_glob(container: RunningContainer, pattern: str) -> list[str]:
    """Return the paths that match: the command lines in /proc, or the files of one directory."""
    if matches := fnmatch.filter(_build_cmdline_files(container), pattern):
        return matches
    directory, separator, name = pattern.rpartition("/")
    directory = re.sub(r"\[(.)\]", r"\1", directory)  # undoes glob.escape
    on_host = container.files.to_host_path(container.spec, directory + separator)
    names = sorted(entry.name for entry in on_host.iterdir()) if on_host.is_dir() else []
    return [directory + separator + match for match in fnmatch.filter(names, name) if not match.startswith(".")]


def _format_mountinfo(container: RunningContainer) -> str:
    """Format the container's root and its volumes, which are bind mounts of the node's directories."""
    lines = ["1 0 0:1 / / rw - overlay overlay rw"]
    for number, mount in enumerate(get_list(container.spec, "volumeMounts"), 2):
        point = container.files.find_mount_point(container.spec, mount["mountPath"]).replace(" ", "\\040")
        lines.append(f"{number} 1 8:1 /volumes/{mount['name']} {point} rw - ext4 /dev/rehearsal rw")
    return _join_lines(lines)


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
    if name == "/proc/self/mountinfo":
        return _format_mountinfo(container)
    try:
        path = container.hosts_file if name == "/etc/hosts" else container.files.to_host_path(container.spec, name)
        return _build_cmdline_files(container).get(name) or path.read_bytes().decode(BYTE_ENCODING)
    except OSError as error:
        raise _ProgramError(f"{name}: {error.strerror}", code) from error


def _split_lines(text: str) -> list[str]:
    return text.removesuffix("\n").split("\n") if text else []


def _join_lines(lines: Sequence[str]) -> str:
    return "".join(f"{line}\n" for line in lines)


def _compile_pattern(pattern: str, options: Sequence[tuple[str, str]], flags: int = re.NOFLAG) -> re.Pattern[str]:
    if ("-E", "") not in options:  # In a basic regular expression a backslash makes these characters special.
        pattern = re.sub(r"(\\?)([(){}|+?])", lambda match: match[2] if match[1] else f"\\{match[2]}", pattern)
    return re.compile(pattern.replace("[:space:]", r"\s"), re.ASCII | flags)


def _run_cat(container: RunningContainer, args: list[str], stdin: str) -> CommandResult:
    out = "" if args else stdin
    err = ""
    for name in args:
        try:
            out += _read_file(container, name)
        except _ProgramError as exc:
            err += f"cat: {exc}\n"
    return CommandResult(out, err, exit_code=1 if err else 0)


def _run_printf(_container: RunningContainer, args: list[str], _stdin: str) -> CommandResult:
    if args[:1] != ["%s\\n"]:
        raise _ProgramError("the demo cluster supports only the format %s\\n")
    return CommandResult(_join_lines(args[1:] or [""]))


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
    text = "".join(_read_file(container, name, code=2) for name in files) if files else stdin

    matches = [line for line in _split_lines(text) if pattern.search(line)]
    if ("-o", "") in options:
        matches = [match[0] for line in matches for match in pattern.finditer(line)]
    return CommandResult(_join_lines(matches), exit_code=0 if matches else 1)


def _run_sed(_container: RunningContainer, args: list[str], stdin: str) -> CommandResult:
    """Emulate `sed [-nE] -e s/PATTERN/TEXT/[gpI]...` on the standard input."""
    options, operands = getopt.getopt(args, "nEe:")
    scripts = [_SUBSTITUTION_PATTERN.fullmatch(value) for option, value in options if option == "-e"]
    if operands or not all(scripts):
        raise _ProgramError("the demo cluster supports only -e s/PATTERN/TEXT/ in a pipeline")
    substitutions = [script.groups() for script in scripts if script]
    is_quiet = ("-n", "") in options

    printed: list[str] = []
    for line in _split_lines(stdin):
        text = line
        for pattern, replacement, flags in substitutions:
            compiled = _compile_pattern(pattern, options, re.IGNORECASE if "I" in flags else re.NOFLAG)
            text, replaced = compiled.subn(replacement.replace("\\/", "/"), text, count=0 if "g" in flags else 1)
            if replaced and "p" in flags:
                printed.append(text)
        if not is_quiet:
            printed.append(text)
    return CommandResult(_join_lines(printed))


def _run_head(_container: RunningContainer, args: list[str], stdin: str) -> CommandResult:
    if len(args) != 2 or args[0] not in ("-n", "-c"):
        raise _ProgramError("the demo cluster supports only -n LINES and -c BYTES in a pipeline")
    count = int(args[1])
    if args[0] == "-c":
        return CommandResult(stdin[:count])
    lines = re.findall(r".*\n|.+", stdin)
    return CommandResult("".join(lines[:count]))


def _run_tail(_container: RunningContainer, args: list[str], stdin: str) -> CommandResult:
    if len(args) != 2 or args[0] != "-n":
        raise _ProgramError("the demo cluster supports only -n LINES in a pipeline")
    lines = _split_lines(stdin)
    return CommandResult(_join_lines(lines[max(0, len(lines) - int(args[1])) :]))


def _run_openssl(container: RunningContainer, args: list[str], stdin: str) -> CommandResult:
    if args[:2] != ["pkcs12", "-in"] or args[3:4] != ["-passin"] or args[5:] != ["-nokeys"]:
        raise _ProgramError("the demo cluster supports only pkcs12 -in FILE -passin SOURCE -nokeys")

    kind, _, value = args[4].partition(":")
    if kind == "pass":
        passwords = [value]
    elif kind == "file":
        passwords = _split_lines(_read_file(container, value))
    else:
        passwords = _split_lines(stdin)
    if not passwords:
        raise _ProgramError("Error reading password from BIO")

    key_store = _read_file(container, args[2]).encode(BYTE_ENCODING)
    return CommandResult(read_pkcs12_certificates(key_store, passwords[0].encode(BYTE_ENCODING)))


_PROGRAMS: dict[str, Callable[[RunningContainer, list[str], str], CommandResult]] = {
    "cat": _run_cat,
    "grep": _run_grep,
    "head": _run_head,
    "openssl": _run_openssl,
    "printf": _run_printf,
    "sed": _run_sed,
    "tail": _run_tail,
    "tr": _run_tr,
}
