"""A problem of an ensemble, as every front end shows it. Its texts are raw, and each renderer escapes them."""

import enum

from msgspec import Struct

from zktui.core.zookeeper.log_quote import LogQuote


class Severity(enum.StrEnum):
    """The severities, worst first."""

    CRITICAL = "critical"
    WARNING = "warning"
    INFO = "info"

    @property
    def rank(self) -> int:
        return list(Severity).index(self)


class SubjectKind(enum.StrEnum):
    ENSEMBLE = "ensemble"
    MEMBER = "member"
    NODE = "node"
    RUN = "run"
    STATEFULSET = "statefulset"


class Place(enum.Enum):
    """Where an interactive front end shows more. Without one, the problem's own details say most."""

    RUN = enum.auto()
    NODES = enum.auto()
    LOGS = enum.auto()
    DASHBOARD = enum.auto()


class Cause(Struct, frozen=True):
    """Why a member fails, according to Kubernetes, its log or a test."""

    reason: str
    """One stable word, such as OOMKilled, LivenessProbe or FailedMount."""
    text: str
    """A phrase that starts with what matters most, and stays the same while a failure repeats."""
    evidence: tuple[str, ...] = ()
    next_step: str | None = None
    command: str | None = None
    is_symptom: bool = False
    """Whether it only says how a container ended, so that an error in its log is the better explanation."""


class Problem(Struct, frozen=True, kw_only=True):
    code: str
    """The kind of problem. It appears in JSON, and never changes."""
    severity: Severity
    kind: SubjectKind
    subject: str
    """The name of the ensemble, member or other `kind` of object that has the problem."""
    summary: str
    """A sentence without its period. That of a member starts with the member's name."""
    figure: str | None = None
    """What was measured. Unlike the summary, it changes while the problem lasts."""
    next_step: str
    """What to do, in words that follow "Next:"."""
    command: str | None = None
    caution: str | None = None
    """A sentence on what not to do, or not to rely on."""
    cause: Cause | None = None
    evidence: tuple[str, ...] = ()
    quote: LogQuote | None = None
    place: Place | None = None
    is_repetition: bool = False
    """Whether a worse problem already says all of this, so that text for people leaves it out."""

    @property
    def message(self) -> str:
        return self.stable_message if self.figure is None else f"{self.stable_message}: {self.figure}"

    @property
    def stable_message(self) -> str:
        """The message without its figure."""
        return self.summary if self.cause is None else f"{self.summary}: {self.cause.text}"

    @property
    def explanation(self) -> str | None:
        """The cause and then the quote as one line, or None if there is neither."""
        parts: list[str] = []
        if self.cause is not None:
            parts.append(self.cause.text)
        if self.quote is not None:
            parts.append(self.quote.describe())
        return "; ".join(parts) or None
