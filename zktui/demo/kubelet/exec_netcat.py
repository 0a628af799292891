"""Emulation of `sh -c "echo WORD | nc HOST PORT | grep ..."`, with which users and many probes query a member.

`printf` may replace `echo`. bash's `/dev/tcp` is emulated here too. Other scripts are run by `exec_shell.py`.
"""

import asyncio
import re
import shlex
from collections.abc import Sequence

from zktui.demo.kubelet import four_letter
from zktui.demo.kubelet.container import CommandResult, RunningContainer
from zktui.demo.kubelet.zk_custom_config import refuses_localhost
from zktui.demo.kubelet.zk_start_script import is_shell_script

LOCAL_HOSTS = ("localhost", "127.0.0.1", "0.0.0.0", "::1")  # noqa: S104  # nothing binds to these
_NC_OPTIONS_WITH_VALUE = "wqi"
_SOCKET_SCRIPT = 'exec 3<>"/dev/$0/$1/$2"'
_SHELL_SYNTAX = frozenset("();<>&|$`")


def parse_pipeline(argv: Sequence[str]) -> list[list[str]]:
    """Return the commands of an `echo | nc | grep` pipeline, or an empty list if `argv` is anything else."""
    if not is_shell_script(argv):
        return []
    lexer = shlex.shlex(argv[2], posix=True, punctuation_chars="|();<>&")
    lexer.whitespace_split = True
    try:
        words = list(lexer)
    except ValueError:
        return []

    commands: list[list[str]] = [[]]
    for word in words:
        if word == "|":
            commands.append([])
        else:
            commands[-1].append(word)
    return commands if _is_supported(commands) else []


def _is_supported(commands: list[list[str]]) -> bool:
    """Return whether the commands are an echo and an nc without further shell syntax, and any number of greps."""
    if len(commands) < 2 or not all(commands):
        return False
    echo_argv, nc_argv, *filters = commands
    if echo_argv[0] not in ("echo", "printf") or nc_argv[0] != "nc":
        return False
    if any(_SHELL_SYNTAX.intersection(word) for word in (*echo_argv, *nc_argv)):
        return False
    return all(command[0] == "grep" for command in filters)


async def run_pipeline(container: RunningContainer, commands: Sequence[Sequence[str]]) -> CommandResult:
    """Run the pipeline, and return the output and exit code of its last command."""
    echo_argv, nc_argv, *filters = commands
    args = list(nc_argv[1:])
    timeout = None
    while args and args[0].startswith("-"):
        option = args.pop(0)
        value = args.pop(0) if option[-1] in _NC_OPTIONS_WITH_VALUE and args else ""
        if option[-1] == "w" and value.isdigit():
            timeout = int(value) or None
    if len(args) != 2 or not args[1].isdigit():
        return CommandResult(stderr="nc: missing port number\n", exit_code=1)

    text = " ".join(word for word in echo_argv[1:] if word != "-n")
    result = await _run_nc(container, host=args[0], port=int(args[1]), text=text, timeout=timeout)
    for grep_argv in filters:
        result = _run_grep(result.stdout, grep_argv[1:])
    return result


async def _run_nc(container: RunningContainer, host: str, port: int, text: str, timeout: int | None) -> CommandResult:
    if host in LOCAL_HOSTS and refuses_localhost(container.pod, port):
        return CommandResult(exit_code=1)
    address = container.ip if host in LOCAL_HOSTS else _resolve_host(container, host)
    if address is None:
        return CommandResult(exit_code=1)

    try:
        async with asyncio.timeout(timeout):
            return CommandResult(await four_letter.send_command(address, port, text))
    except TimeoutError:
        return CommandResult()
    except OSError:
        return CommandResult(exit_code=1)


def _resolve_host(container: RunningContainer, host: str) -> str | None:
    """Resolve a host with the pod's hosts file. Return None for anything outside the demo's subnet."""
    subnet = container.ip.rsplit(".", 2)[0]
    if re.fullmatch(rf"{re.escape(subnet)}\.\d+\.\d+", host):
        return host
    for line in container.hosts_file.read_text().splitlines():
        address, *names = line.split()
        if host in names:
            return address if address.startswith(f"{subnet}.") else None
    return None


async def run_socket_test(container: RunningContainer, args: list[str]) -> CommandResult:
    """Emulate `timeout SECONDS bash -c 'exec 3<>"/dev/$0/$1/$2"' PROTOCOL HOST PORT`, within the demo's addresses."""
    match args:
        case [seconds, "bash", "-c", script, protocol, host, port] if (
            _SOCKET_SCRIPT in script and seconds.isdecimal() and port.isdecimal()
        ):
            pass
        case _:
            return CommandResult(stderr="timeout: the demo cluster supports only bash's /dev/tcp\n", exit_code=125)

    address = _resolve_host(container, host)
    path = f"{protocol}: line 1: /dev/{protocol}/{host}/{port}"
    if address is None:
        return CommandResult(
            stderr=f"{protocol}: {host}: Name or service not known\n{path}: Invalid argument\n", exit_code=1
        )

    try:
        if protocol == "tcp":
            _, writer = await asyncio.wait_for(asyncio.open_connection(address, int(port)), int(seconds))
            writer.close()
    except TimeoutError:
        return CommandResult(exit_code=124)
    except OSError, OverflowError:
        return CommandResult(
            stderr=f"{protocol}: connect: Connection refused\n{path}: Connection refused\n", exit_code=1
        )
    return CommandResult()


def _run_grep(text: str, args: Sequence[str]) -> CommandResult:
    options = "".join(arg[1:] for arg in args if arg.startswith("-"))
    patterns = [arg for arg in args if not arg.startswith("-")]
    if len(patterns) != 1:
        return CommandResult(stderr="grep: the demo cluster supports only one pattern\n", exit_code=2)

    pattern = patterns[0] if "E" in options else re.escape(patterns[0]).replace(r"\^", "^").replace(r"\$", "$")
    flags = re.IGNORECASE if "i" in options else re.NOFLAG
    try:
        regex = re.compile(pattern, flags)
    except re.error as error:
        return CommandResult(stderr=f"grep: {error}\n", exit_code=2)

    is_inverted = "v" in options
    matches = [line for line in text.splitlines() if bool(regex.search(line)) != is_inverted]
    if not matches:
        return CommandResult(exit_code=1)
    return CommandResult("" if "q" in options else "\n".join(matches) + "\n")
