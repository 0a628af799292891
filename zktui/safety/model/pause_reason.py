"""A condition that holds up an operation."""

from dataclasses import dataclass, field


@dataclass(frozen=True, slots=True)
class PauseReason:
    """A condition for which a run pauses once, or which it reports once. Equality ignores `text`."""

    code: str
    subject: str
    """The subject that distinguishes reasons with the same code, such as a node name or a pod UID."""
    text: str = field(compare=False)
