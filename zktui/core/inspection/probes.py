"""Determine what a ZooKeeper container's probe really tests, from its command and the script behind it.

Sources: core/v1 Probe, the Kubernetes tutorial, whose `zookeeper-ready` sends `ruok`, and the ZooKeeper Administrator's
Guide. A running server replies imok to `ruok` whether or not it is serving, and `srvr` has a Mode only while it is
serving. Anything that is not recognized is reported as unknown.
"""

import enum
import re
from collections.abc import Iterator, Mapping, Sequence

from msgspec import Struct

from zktui.core.discovery.cmdline import Program, iter_programs, to_word_set

MAX_SCRIPTS = 3
SERVING_ARGUMENT = "serving"
"""The argument that makes the script in zktui's manifest test for serving instead of any reply."""

# grep searches for these patterns too, so they must also be extended regular expressions.
_PIPE_TO_NC = r"""["']?\s*[|]\s*(timeout\s+(-\w\s+\w+\s+)?\S+\s+)?([a-z/]*/)?(nc|ncat|netcat)\b"""
_ECHO_TO_NC_PATTERN = re.compile(rf"""\becho\s+["']?(ruok|srvr|stat|mntr|conf|isro){_PIPE_TO_NC}""")
"""Matches a four-letter word that is sent with a trailing newline.

ZooKeeper does not read the newline, so its close resets the connection, and an nc that sees the error (OpenBSD's) drops
the reply. This happens mostly under load, and never with Netty, which reads the newline (see `netty`).
"""
_ACCEPTS_NO_QUORUM_PATTERN = re.compile(
    r"\bMode[: \\]*[|][A-Za-z ]*not currently serving|not currently serving[a-z \\]*[|]\^?Mode\b"
    rf"""|[|][|][ (]*(echo|echo -n|printf)\s+["']?ruok({_PIPE_TO_NC})?"""
)
"""Matches a test that also accepts the reply of a server without quorum, or that falls back to `ruok`."""
_STATUS_WORD_PATTERN = re.compile(r"\b(srvr|stat|mntr)\b")
_MODE_PATTERN = re.compile(r"\bMode\b|zk_server_state")
_FOLLOWER_COUNT_PATTERN = re.compile("synced_followers|zk_followers|zk_learners")
_STATUS_SCRIPT_PATTERN = re.compile(r"""zkServer\.sh["']?\s+(--config\s+\S+\s+|"?[$]\S+\s+)?["']?status\b""")
_RUOK_PATTERN = re.compile(r"\bruok\b")
_SERVING_ARGUMENT_PATTERN = re.compile(r"""=\s*["']?serving["']?\s*]""")
_PORT_TEST_PATTERN = re.compile(r"\bnc\s+(-\w+\s+)*-\w*z|/dev/tcp/")
_SCRIPT_PATTERNS = (
    _ACCEPTS_NO_QUORUM_PATTERN,
    _ECHO_TO_NC_PATTERN,
    _STATUS_WORD_PATTERN,
    _MODE_PATTERN,
    _FOLLOWER_COUNT_PATTERN,
    _STATUS_SCRIPT_PATTERN,
    _RUOK_PATTERN,
    _SERVING_ARGUMENT_PATTERN,
    _PORT_TEST_PATTERN,
)
"""All that the classification looks for in a script."""
_COMMENT_PATTERN = re.compile(r"(^|\s)#.*")

_TUTORIAL_PROBE_PATTERN = re.compile(r"(?:^|\s)(?:/usr/bin/|/opt/zookeeper/bin/)?zookeeper-ready\s+\d+$")
"""Matches the tutorial's script, which takes only the port. zktui's manifest has its own under another path."""
_LIVENESS_ARGUMENT_PATTERN = re.compile(r"(?:-*|.*=)(?:a?live|liveness|ruok)")
_SCRIPT_NAME_PATTERN = re.compile(r"(?!/dev/|/proc/)[\w./][\w./-]*")
"""Skips special files. Reading /proc/1/fd/1 would hang, and take lines out of the container's log."""
_INTERPRETER_PATTERN = re.compile(r"perl|python[\d.]*")
_JAVA_PROGRAM_PATTERN = re.compile(r".*\.jar|org\..*")
_COMMON_TOOLS = to_word_set(
    "awk cat cd curl cut echo egrep exit false getent grep head hostname jq mapfile nc ncat netcat printf read sed set "
    "sleep socat tail tee test tr true wc wget zkCli zkServer"
)

_SEARCH_SCRIPT = (
    'f=$(command -v "$1" || echo "$1"); test -f "$f" && { cat "$f" | head -c 4 | grep -q ELF || '
    """cat "$f" | head -c 262144 | sed -E -e "$2" | tr '\\n' ' ' | grep -a -o -E -e "$3"; true; }"""
)
"""Prints the matches of `$3` in the script `$1`, and none for a binary. It fails for anything but a regular file."""


class ProbeTarget(enum.StrEnum):
    """The condition that a probe tests. The values are shown to the user."""

    NOTHING = "no probe"
    PORT = "checks only that the port is open"
    ALIVE = "checks that the process responds, even without quorum"
    SERVING = "checks that the server is in a quorum"
    UNKNOWN = "unrecognized probe"


class ProbeBehavior(Struct, frozen=True):
    target: ProbeTarget
    uses_echo: bool = False
    """Whether the probe uses `echo WORD | nc`, which can lose the reply."""
    counts_followers: bool = False


def classify_command(argv: Sequence[str], scripts: Mapping[str, str]) -> ProbeBehavior:
    """Classify an exec probe.

    `scripts` maps each script that could be read to its text, or to the output of `build_search_command`.
    """
    command = " ".join(_COMMENT_PATTERN.sub("", word) for word in argv).strip()
    texts = [text for path, text in scripts.items() if path in command and "\0" not in text]
    if not texts and _TUTORIAL_PROBE_PATTERN.search(command):
        return ProbeBehavior(ProbeTarget.ALIVE, uses_echo=True)

    script = _COMMENT_PATTERN.sub("", "\n".join(texts))
    source = f"{command}\n{script}"
    if accepts_serving_argument(script):
        target = ProbeTarget.SERVING if SERVING_ARGUMENT in command.split() else ProbeTarget.ALIVE
    elif _find_target(script) is ProbeTarget.SERVING and _selects_test(argv):
        target = _find_target(command)  # The script's test for serving may be only for the readiness probe.
    else:
        target = _find_target(source)
    return ProbeBehavior(
        target,
        uses_echo=_ECHO_TO_NC_PATTERN.search(source) is not None,
        counts_followers=target is ProbeTarget.SERVING and _FOLLOWER_COUNT_PATTERN.search(source) is not None,
    )


def classify_http_path(path: str) -> ProbeTarget:
    # The responses to AdminServer's other commands on a server that is not serving differ between versions.
    return ProbeTarget.ALIVE if path.rstrip("/").endswith("/ruok") else ProbeTarget.UNKNOWN


def list_scripts(argv: Sequence[str]) -> list[str]:
    """Return the scripts that a probe may run, by path or by name on the PATH. Its data files are left out."""
    paths = dict.fromkeys(program.path for program in _iter_candidates(argv) if _may_be_script(program))
    return list(paths)[:MAX_SCRIPTS]


def build_search_command(path: str) -> tuple[str, ...]:
    """Return a command that prints only what `classify_command` needs from a script, which may hold passwords."""
    patterns = "|".join(pattern.pattern for pattern in _SCRIPT_PATTERNS)
    return ("sh", "-c", _SEARCH_SCRIPT, "zktui", path, f"s/{_COMMENT_PATTERN.pattern}//", patterns)


def accepts_serving_argument(script: str) -> bool:
    """Return whether the script tests for serving on request, like the one in zktui's manifest."""
    return _SERVING_ARGUMENT_PATTERN.search(script) is not None


def _find_target(source: str) -> ProbeTarget:
    if _FOLLOWER_COUNT_PATTERN.search(source):
        return ProbeTarget.SERVING
    if _ACCEPTS_NO_QUORUM_PATTERN.search(source):
        return ProbeTarget.ALIVE

    sends_status_word = _STATUS_WORD_PATTERN.search(source)
    reads_mode = sends_status_word and _MODE_PATTERN.search(source)
    if reads_mode or _STATUS_SCRIPT_PATTERN.search(source):
        return ProbeTarget.SERVING
    if sends_status_word or _RUOK_PATTERN.search(source):
        return ProbeTarget.ALIVE
    return ProbeTarget.PORT if _PORT_TEST_PATTERN.search(source) else ProbeTarget.UNKNOWN


def _selects_test(argv: Sequence[str]) -> bool:
    """Return whether the command asks a script for one of its tests, as in `probe.sh liveness`."""
    arguments = (word for program in iter_programs(argv) if _may_be_script(program) for word in program.arguments)
    return any(_LIVENESS_ARGUMENT_PATTERN.fullmatch(word) for word in arguments)


def _iter_candidates(argv: Sequence[str]) -> Iterator[Program]:
    """Yield the programs of a command, and those of their arguments that they may run."""
    for program in iter_programs(argv):
        if _INTERPRETER_PATTERN.fullmatch(program.name):
            operands = (word for word in program.arguments if not word.startswith("-"))
            yield Program(next(operands, ""))
            continue

        yield program
        for word in program.arguments:
            if word.startswith("$("):  # a command substitution in quotes
                yield from iter_programs(("sh", "-c", word))
            elif _may_be_script(program) and word.endswith((".sh", ".py", ".pl")):
                yield Program(word)


def _may_be_script(program: Program) -> bool:
    is_tool = program.name in _COMMON_TOOLS or _JAVA_PROGRAM_PATTERN.fullmatch(program.name)
    return not is_tool and _SCRIPT_NAME_PATTERN.fullmatch(program.path) is not None
