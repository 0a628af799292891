"""Find command lines that lack connection flags, and would therefore use the shell's current context."""

import re

_KUBECTL_COMMANDS = (
    "annotate|apply|cordon|create|delete|describe|drain|exec|get|label|logs(?! has| shows|;)|patch|rollout|scale|set|"
    "taint|top|uncordon|wait"
)
_ZKTUI_COMMANDS = "abort|check|deploy|drill|maintain|probe|restart|resume|rollout|set-resources|status|where"
"""The commands that connect to a cluster. `runs` and `demo` do not."""
_BARE_COMMAND_PATTERN = re.compile(
    rf"\b(?:kubectl (?:-n \S+ )?(?:{_KUBECTL_COMMANDS})|zktui (?:-n \S+ )?(?:{_ZKTUI_COMMANDS}))\b[^\n]*"
)


def find_bare_commands(text: str) -> list[str]:
    """Return each command without connection flags, from its first word to the end of its line."""
    return _BARE_COMMAND_PATTERN.findall(text)
