"""Finds the command lines inside a sentence, which must be neither shortened nor wrapped.

They are recognized by their look, because sentences also come as plain text from Leases and journals.
"""

_KUBECTL_VERBS = (
    "annotate|apply|auth|config|cordon|create|delete|describe|drain|edit|exec|get|label|logs|patch|rollout|scale|set"
    "|taint|uncordon"
)
_ZKTUI_COMMANDS = (
    "abort|check|completion|demo|deploy|drill|incident|logs|maintain|man|probe|rbac|report-fault|restart|resume"
    "|rollout|runs|serve|set-resources|status|where|znode"
)

COMMAND_START = (
    r"\b(?:(?:env '?)?KUBECONFIG="
    rf"|kubectl (?=-|(?:{_KUBECTL_VERBS})\b)"
    rf"|zktui (?=-|(?:{_ZKTUI_COMMANDS})\b))"
)
"""A regular expression for the start of a command."""
QUOTED_ARGUMENT = r"'[^']*'" + r'|"[^"]*"'
WHOLE_COMMAND = rf"{COMMAND_START}(?:{QUOTED_ARGUMENT}|(?![.,;:)] ).)*"
"""A regular expression for a command up to the end of its clause."""
