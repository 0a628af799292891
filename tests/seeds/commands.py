"""Finds the commands that zktui prints as the way on, and judges the replies to them. Does no I/O."""

import re
import shlex
from dataclasses import dataclass

from zktui.util.command_text import WHOLE_COMMAND
from zktui.util.errors import EXIT_FORBIDDEN, EXIT_OK, EXIT_USAGE

PROGRESS_LINE = re.compile(r"^\d\d:\d\d:\d\d  .*$", re.MULTILINE)
REFUSAL_TEXTS = ("Nothing was changed", "To accept these risks")
"""Exit code 3 alone does not tell a refusal from a run that began and then stopped."""
CRASH_TEXT = "zktui: internal error"
CONNECTION_OPTIONS = ("--kubeconfig", "--context", "-n")

PLANNING_VERBS = (
    "deploy",
    "drill process",
    "drill storage",
    "maintain",
    "restart",
    "rollout pause",
    "rollout restart",
    "rollout resume",
    "rollout undo",
    "set-resources",
)
CHANGING_VERBS = (*PLANNING_VERBS, "abort", "resume")
KUBECTL_READING_VERBS = ("auth", "describe", "exec", "get", "logs", "rollout history", "rollout status")


@dataclass(frozen=True)
class PrintedCommand:
    text: str

    @property
    def argv(self) -> list[str]:
        return shlex.split(self.text)

    @property
    def is_zktui(self) -> bool:
        return self.argv[0] == "zktui"

    @property
    def verb(self) -> str:
        """The subcommand, such as `status` or `rollout undo`."""
        words = self.argv[1:]
        while words[0].startswith("-"):
            words = words[2:] if words[0] in CONNECTION_OPTIONS else words[1:]
        return " ".join(words[:2]) if words[0] in ("rollout", "drill") else words[0]

    @property
    def needs_person(self) -> bool:
        """Whether it opens an editor, or has a placeholder such as COMMAND."""
        return self.verb == "edit" or any(re.fullmatch(r"[A-Z]{2,}", word) for word in self.argv)

    @property
    def is_change(self) -> bool:
        if self.is_zktui:
            return self.verb in CHANGING_VERBS and "--plan" not in self.argv
        return self.verb not in KUBECTL_READING_VERBS

    @property
    def confirmed_argv(self) -> list[str]:
        """The command as printed. If it would ask at a terminal, --yes stands for the answer."""
        would_ask = self.is_zktui and self.is_change and "--yes" not in self.argv
        return [*self.argv, "--yes"] if would_ask else self.argv

    @property
    def dry_argv(self) -> list[str] | None:
        """The form of a change that only shows whether it would be accepted, or None if there is none."""
        if not self.is_zktui:
            return None if self.verb == "rollout restart" else [*self.argv, "--dry-run=server"]
        if self.verb not in PLANNING_VERBS:
            return None
        return [*self.confirmed_argv, "--plan", "-o", "jsonl" if self.verb.startswith("drill") else "json"]

    def is_refusal(self, exit_code: int | None, output: str) -> bool:
        """Return whether this reply is a refusal, a usage error or a crash. None means that it was still running."""
        if exit_code in (None, EXIT_OK):
            return False
        if not self.is_zktui or exit_code in (EXIT_USAGE, EXIT_FORBIDDEN) or CRASH_TEXT in output:
            return True
        return self.is_change and any(text in output for text in REFUSAL_TEXTS)


@dataclass(frozen=True)
class Trial:
    """What became of one printed command."""

    argv: tuple[str, ...]
    is_accepted: bool
    output: str = ""

    def summarize(self) -> str:
        return f"{'accepted' if self.is_accepted else 'refused'}: {shlex.join(self.argv)}"


def find_commands(text: str) -> list[PrintedCommand]:
    """Parentheses only name a command, as in "Back up the data (zktui znode export)"."""
    return [PrintedCommand(match.rstrip(" .")) for match in re.findall(rf"(?<!\(){WHOLE_COMMAND}", text)]


def get_ending(output: str) -> str:
    """Return what an operation printed after its last step, or everything if it took none."""
    return PROGRESS_LINE.split(output)[-1]
