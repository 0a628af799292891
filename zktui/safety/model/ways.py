"""The ways in which a member is stopped, and the table of the rules that apply to each.

Every rule applies to every way, unless one of its exemptions says otherwise. A finding whose code is in no rule applies
to every way. `make docs` generates docs/reference/stop-rules.md from this table.
"""

import enum

from msgspec import Struct


class Restart(enum.Enum):
    """The spec with which a stopped member starts again."""

    EVICTION = enum.auto()
    """The pod is recreated from the template that its owner has for it."""
    UPDATE = enum.auto()
    """The pod is recreated from the newest template, whatever the partition is now."""
    CONTAINER = enum.auto()
    """The pod stays, and keeps its volumes."""


class Way(enum.Enum):
    """How members are stopped. The values head the table's columns."""

    DRAIN = "Drain"
    EVICTION = "Eviction"
    REVISION = "New revision"
    ROLLBACK = "Rollback"
    SIGNAL = "Signal"
    VOLUME = "Deleted volume"
    STATEFULSET = "Deleted StatefulSet"

    @property
    def is_rollout(self) -> bool:
        return self in (Way.REVISION, Way.ROLLBACK)

    @property
    def can_wait(self) -> bool:
        """Whether the operation waits for another member that is down, because it can be resumed."""
        return self is Way.DRAIN or self.is_rollout

    @property
    def restart(self) -> Restart:
        if self is Way.SIGNAL:
            return Restart.CONTAINER
        return Restart.UPDATE if self.is_rollout or self is Way.STATEFULSET else Restart.EVICTION


class Effect(enum.Enum):
    """What an exemption leaves of a rule. The values fill the table's cells."""

    SKIP = "no"
    WARN = "warns"
    ACKNOWLEDGE = "asks"
    """The user can accept the risk with --acknowledge."""


class Case(enum.Enum):
    """A circumstance on which an exemption depends. `gates.cases` finds those that hold.

    Two concern only a drain: `gates.outlook` judges `KEPT_OFF_BY_CORDON`, and `gates.data_loss` `EMPTY_DIR_GIVEN_UP`.
    """

    NOT_SERVING = "the member does not report that it serves"
    DOWN = "the member is certainly not serving"
    DOWN_WITHOUT_QUORUM = "the member is certainly not serving, and `no-quorum` is acknowledged"
    NOT_EVICTED = "the strategy is `RollingUpdate` or the member is down"
    BLOCKS_UPDATE = "an update waits for this very pod"
    BLOCKS_LAST_STEP = "an update waits for this very pod, and no other pod is outdated"
    KEPT_OFF_BY_CORDON = "only the cordon keeps the member off its own node"
    EMPTY_DIR_GIVEN_UP = "the data is on an emptyDir outside a StatefulSet, and `--delete-emptydir-data` is given"


class Exemption(Struct, frozen=True):
    ways: tuple[Way, ...]
    effect: Effect
    reason: str
    case: Case | None = None


class RuleSpec(Struct, frozen=True):
    requirement: str
    codes: tuple[str, ...]
    """The codes of its findings, without a suffix that names a pod. The first also stands for a blocked gate."""
    exemptions: tuple[Exemption, ...] = ()
    """The first that matches counts."""


_ROLLOUTS = (Way.REVISION, Way.ROLLBACK)
_SINGLE = (Way.EVICTION, Way.SIGNAL)
_WITHOUT_EVICTION = (Way.SIGNAL, Way.VOLUME, Way.STATEFULSET)

_NO_SAY = "A PDB governs only evictions."
_CONTROLLER_DELETES = (
    "The controller deletes pods regardless of a PDB. If the PDB refuses the eviction of a member that is down, the "
    "rollout prints the command that deletes its pod, and waits."
)
_OTHER_TOOLS = "A PDB governs only evictions, but the lack of one leaves other tools free to evict."
_MAY_REPAIR = "The new template may be the repair. Each member must still pass the other rules."
_NO_QUORUM_TO_LOSE = "No quorum depends on the member, and its restart may restore one."
_GREATER_DANGER = "The template that it removes may be the greater danger."
_POD_STAYS = "The pod stays, and the kubelet restarts its container."
_APPLIES_CHANGES = "To apply a change is what a rollout is for."
_NO_OTHER_WAY_BACK = "The member is down, and cannot come back in another way."
_FREES_UPDATE = "Kubernetes replaces that pod only once it is deleted."
_ALL_STOP = "All members stop at once, which is an outage that must be accepted."

_ROLLBACK_WARNS = Exemption((Way.ROLLBACK,), Effect.WARN, _GREATER_DANGER)
_SIGNAL_SKIPS = Exemption((Way.SIGNAL,), Effect.SKIP, _POD_STAYS)


class Rule(enum.Enum):
    """The rows of the table."""

    BUDGET = RuleSpec(
        "The PDB allows a disruption",
        ("budget-closed", "budgets-unknown", "two-budgets", "always-allow"),
        (
            Exemption((Way.REVISION,), Effect.SKIP, _CONTROLLER_DELETES, Case.NOT_EVICTED),
            Exemption((Way.ROLLBACK,), Effect.SKIP, f"{_GREATER_DANGER} The API server still enforces the PDB."),
            Exemption(_WITHOUT_EVICTION, Effect.SKIP, _NO_SAY),
        ),
    )
    HAS_BUDGET = RuleSpec(
        "A PDB covers the members",
        ("no-budget",),
        (
            Exemption((Way.REVISION,), Effect.WARN, _OTHER_TOOLS, Case.NOT_EVICTED),
            _ROLLBACK_WARNS,
            Exemption(_WITHOUT_EVICTION, Effect.WARN, _OTHER_TOOLS),
        ),
    )
    ALL_UP = RuleSpec(
        "All members are up and Ready",
        ("degraded",),
        (
            Exemption((Way.DRAIN, *_SINGLE, Way.VOLUME), Effect.WARN, "The rule for the other voters decides."),
            Exemption(_ROLLOUTS, Effect.ACKNOWLEDGE, _MAY_REPAIR),
        ),
    )
    HAS_QUORUM = RuleSpec(
        "The ensemble has a quorum",
        ("no-quorum", "quorum-unknown", "ensemble-down"),
        (
            Exemption(_SINGLE, Effect.SKIP, "The rule for the other voters decides.", Case.NOT_SERVING),
            Exemption(_ROLLOUTS, Effect.ACKNOWLEDGE, _MAY_REPAIR),
        ),
    )
    OTHER_VOTERS = RuleSpec(
        "The other voters are a quorum, with the spare",
        ("too-few-voters", "silent-member"),
        (
            Exemption(_SINGLE, Effect.SKIP, _NO_QUORUM_TO_LOSE, Case.DOWN),
            Exemption(_ROLLOUTS, Effect.SKIP, _NO_QUORUM_TO_LOSE, Case.DOWN_WITHOUT_QUORUM),
            Exemption((Way.STATEFULSET,), Effect.SKIP, _ALL_STOP),
        ),
    )
    NO_OUTAGE = RuleSpec(
        "The healthy ensemble can do without the member",
        ("outage",),
        (
            Exemption(_SINGLE, Effect.SKIP, _NO_QUORUM_TO_LOSE, Case.DOWN),
            Exemption(_ROLLOUTS, Effect.SKIP, _NO_QUORUM_TO_LOSE, Case.DOWN_WITHOUT_QUORUM),
        ),
    )
    NO_SPLIT = RuleSpec("The voter lists allow only one leader", ("split-possible", "two-leaders"))
    CAN_ELECT = RuleSpec(
        "The voters can elect a leader again",
        (
            "data-differs",
            "disk-space",
            "disk-space-low",
            "peer-connections",
            "broken-path",
            "unchecked",
            "voter-list-assumed",
        ),
        (_ROLLBACK_WARNS,),
    )
    CERTIFICATES = RuleSpec("The quorum certificates are valid", ("expired-certificate",))
    CAN_START = RuleSpec(
        "The member has what it needs to start", ("missing-dependency", "unready-address"), (_ROLLBACK_WARNS,)
    )
    ADMISSION = RuleSpec("The API server admits the new pod", ("pod-rejected",), (_ROLLBACK_WARNS, _SIGNAL_SKIPS))
    SAME_CONFIG_MAP = RuleSpec(
        "No ConfigMap has an untried change",
        ("configmap-changed",),
        (Exemption(_ROLLOUTS, Effect.SKIP, _APPLIES_CHANGES),),
    )
    SAME_JAAS = RuleSpec(
        "No JAAS file has an untried change", ("jaas-changed",), (Exemption(_ROLLOUTS, Effect.WARN, _APPLIES_CHANGES),)
    )
    NODE_READY = RuleSpec("The member's node is Ready", ("not-ready",))
    NO_UPDATE = RuleSpec(
        "No rolling update is in progress",
        ("updating", "update-held"),
        (
            Exemption((Way.EVICTION,), Effect.SKIP, _FREES_UPDATE, Case.BLOCKS_LAST_STEP),
            Exemption((Way.EVICTION,), Effect.ACKNOWLEDGE, _FREES_UPDATE, Case.BLOCKS_UPDATE),
            Exemption(_ROLLOUTS, Effect.SKIP, "The update is its own. A new one still asks if another is unfinished."),
            Exemption((Way.VOLUME,), Effect.SKIP, _NO_OTHER_WAY_BACK),
        ),
    )
    RECREATION = RuleSpec(
        "The pod's owner recreates it", ("not-recreated", "lower-ordinal-not-ready", "strimzi"), (_SIGNAL_SKIPS,)
    )
    CONTAINER_RESTART = RuleSpec(
        "The kubelet restarts the container",
        ("restart-policy",),
        (Exemption(tuple(way for way in Way if way is not Way.SIGNAL), Effect.SKIP, "The whole pod is replaced."),),
    )
    SAME_REVISION = RuleSpec(
        "The new pod has the same revision",
        ("upgrade",),
        (
            Exemption((Way.EVICTION,), Effect.SKIP, _FREES_UPDATE, Case.BLOCKS_UPDATE),
            Exemption(_ROLLOUTS, Effect.SKIP, _APPLIES_CHANGES),
            _SIGNAL_SKIPS,
            Exemption((Way.VOLUME,), Effect.SKIP, _NO_OTHER_WAY_BACK),
        ),
    )
    ROOM = RuleSpec(
        "A node takes the new pod",
        ("no-return", "placement-unknown"),
        (
            Exemption(
                (Way.DRAIN,),
                Effect.WARN,
                "The cordon is part of the maintenance. The review says until when the member stays Pending.",
                Case.KEPT_OFF_BY_CORDON,
            ),
            _SIGNAL_SKIPS,
            Exemption((Way.VOLUME,), Effect.SKIP, _NO_OTHER_WAY_BACK),
        ),
    )
    ONLY_COPY = RuleSpec(
        "No data is lost for good",
        ("data-loss",),
        (Exemption((Way.DRAIN,), Effect.WARN, "That flag accepts this very loss.", Case.EMPTY_DIR_GIVEN_UP),),
    )
    RESYNC = RuleSpec(
        "The member keeps its data, or all others are up",
        ("resync-unsafe", "emptydir-data"),
        (
            Exemption((Way.VOLUME,), Effect.SKIP, "The loss is the purpose. The repair needs all other members up."),
            Exemption((Way.STATEFULSET,), Effect.SKIP, "Nobody is left to copy from, so the data must be on PVCs."),
        ),
    )
    SETTLED = RuleSpec("The previous member is in sync", ("not-settled",))
    ALONE = RuleSpec(
        "Nobody else disrupts the members",
        ("foreign-disruption",),
        (
            Exemption(
                (*_SINGLE, *_ROLLOUTS, Way.STATEFULSET),
                Effect.ACKNOWLEDGE,
                "Only a drain pauses until the disruption ends. The code accepts what the review showed, and no more.",
            ),
        ),
    )
    SESSIONS = RuleSpec(
        "Sessions outlast the move (a warning)",
        ("session-timeout",),
        (_SIGNAL_SKIPS, Exemption((Way.STATEFULSET,), Effect.SKIP, _ALL_STOP)),
    )

    @property
    def spec(self) -> RuleSpec:
        return self.value


_RULES_BY_CODE = {code: rule for rule in Rule for code in rule.spec.codes}


def find_rule(code: str) -> Rule | None:
    return _RULES_BY_CODE.get(code.partition(":")[0])
