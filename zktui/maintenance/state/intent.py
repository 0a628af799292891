"""The change that a run announces in its Lease before it sends it."""

import enum
from typing import NamedTuple


class IntentVerb(enum.StrEnum):
    """The kinds of change. The values are stored in the Lease."""

    CORDON = "cordon"
    UNCORDON = "uncordon"
    EVICT = "evict"
    EXEC = "exec"
    """Start the --exec command."""
    ANNOTATE = "annotate"
    """Begin or end a node's protection from autoscalers."""
    REMEDIATE = "act"


class Intent(NamedTuple):
    """A change that is about to be sent."""

    verb: IntentVerb
    target: str
    """The pod's UID for `EVICT`, a description of the change for `REMEDIATE`, and otherwise the node's name."""
