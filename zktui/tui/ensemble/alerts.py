"""What is wrong, the worst first: in a sentence, with since when, and the key that helps."""

from __future__ import annotations

from collections.abc import Collection, Hashable, Iterator, Mapping, Sequence

from msgspec import Struct

from zktui.core.cache.view import ClusterView, EnsembleView, SourceState
from zktui.core.deltas import SourceKind
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.separate_data import describe_separate_data, describe_separate_servers
from zktui.core.zookeeper.types import ServerMode
from zktui.maintenance.model.run import Run
from zktui.tui.ensemble.bell import taken_by
from zktui.tui.support.member_problems import COUNTS, SEPARATE_DATA, Help, Missing, Onsets, missing, told
from zktui.util.text import join_names

PATIENCE = 3.0
"""Seconds for which something must last that is not grave: a single lost answer moves no line."""
SERVER = (
    SourceKind.STATEFULSETS,
    SourceKind.PODS,
    SourceKind.NODES,
    SourceKind.BUDGETS,
    SourceKind.CLAIMS,
    SourceKind.VOLUMES,
    SourceKind.OTHER_PODS,
)
"""What the API server tells."""


class Trouble(Struct, frozen=True):
    """`about` are the subjects whose onsets say since when it is so: the latest of them."""

    what: str
    about: tuple[Hashable, ...]
    grave: bool = True
    help: Help | None = None
    whole: bool = False
    """To be read to its end: a login's plugin tells there where to log in again."""


class Helpers(Struct, frozen=True):
    """Runs that may have members out: the one under way here, and members that unfinished ones have moved."""

    run: Run | None = None
    left: Collection[str] = ()


def worst(view: ClusterView, shown: EnsembleView, helpers: Helpers, onsets: Onsets) -> tuple[Trouble, str] | None:
    """The worst trouble that is more than a moment old, and since when; None when all is well."""
    for trouble in troubles(view, shown, helpers):
        since = [onset for subject in trouble.about if (onset := onsets.of(subject)) is not None]
        if since:
            latest = max(since, key=lambda onset: onset.at)
            if trouble.grave or view.at - latest.at >= PATIENCE:
                return trouble, latest.told(view.timestamp)
    return None


def old_logs(view: ClusterView, onsets: Onsets) -> str:
    """Since when no log can go on, for want of the API server that hands them on; empty while they can."""
    cut, silent = _cut(view)
    return _since(cut, view, onsets) if silent else ""


def old_znodes(view: ClusterView, shown: EnsembleView, onsets: Onsets) -> str:
    """Since when no znode can be read again: there is no way to the members, or no quorum; empty while they can."""
    lost = (shown.key,) if shown.quorum.health is QuorumHealth.NO_QUORUM else ()
    return _since(lost, view, onsets) or old_logs(view, onsets)


def silences(view: ClusterView, shown: EnsembleView | None, onsets: Onsets) -> Mapping[str, str]:
    """Since when members do not answer, by their names; where none does, once, behind the last."""
    if shown is None:
        return {}
    silent = [member.pod.name for member in shown.members if member.role is ServerMode.UNREACHABLE]
    if len(silent) == len(shown.members) > 1:
        return {silent[-1]: _since([(shown.key, name) for name in silent], view, onsets)}
    return {name: _since([(shown.key, name)], view, onsets) for name in silent}


def _since(subjects: Sequence[Hashable], view: ClusterView, onsets: Onsets) -> str:
    found = [onset for subject in subjects if (onset := onsets.of(subject)) is not None]
    return max(found, key=lambda onset: onset.at).told(view.timestamp) if found else ""


def troubles(view: ClusterView, shown: EnsembleView, helpers: Helpers) -> Iterator[Trouble]:
    """Everything that is wrong, the worst first. What the ensemble on the screen lacks comes before all others'."""
    others = [each for each in view.ensembles if each.key != shown.key]
    yield from _without_quorum(view, shown, others, helpers)
    yield from _of_sources(view)
    for each in (shown, *others):
        if warning := describe_separate_data(each.members):
            whose = "" if each is shown else f"{label(each, view)}: "
            yield Trouble(
                whose + warning, ((each.key, SEPARATE_DATA),), help=Help.LOGS if each is shown else Help.ENSEMBLES
            )
    unknown = [each for each in (shown, *others) if each.quorum.health is QuorumHealth.UNKNOWN]
    unknown = [each for each in unknown if not describe_separate_servers(each.members)]
    for each in unknown:
        why = f": {each.quorum.reason}" if each.quorum.reason else ""
        help_ = Help.LOGS if each is shown else Help.ENSEMBLES
        whose = "Quorum" if each is shown else f"The quorum of {label(each, view)}"
        yield Trouble(f"{whose} is not known{why}", (each.key,), grave=False, help=help_)
    for each in (shown, *others):
        if each.quorum.health is QuorumHealth.QUORUM and (out := _out(each, view, helpers)):
            about = tuple((each.key, one.name) for one in out)
            what = f"{told(out, len(each.members))}: {label(each, view)} {each.quorum.describe()}"
            yield Trouble(what, about, grave=False, help=_help(out) if each is shown else Help.ENSEMBLES)
    for each in (shown, *others):
        if each.voter_conflicts:
            what = f"Members of {label(each, view)} count different voters: {'; '.join(each.voter_conflicts)}"
            help_ = Help.MAINTENANCE if each is shown else Help.ENSEMBLES
            yield Trouble(what, ((each.key, COUNTS),), grave=False, help=help_)


def label(ensemble: EnsembleView, view: ClusterView) -> str:
    """The ensemble's name, with its namespace where the view has ensembles of several."""
    several = len({each.ensemble.namespace for each in view.ensembles}) > 1
    return f"{ensemble.ensemble.namespace}/{ensemble.ensemble.name}" if several else ensemble.ensemble.name


def _without_quorum(
    view: ClusterView, shown: EnsembleView, others: Sequence[EnsembleView], helpers: Helpers
) -> Iterator[Trouble]:
    def lacks(one: EnsembleView, out: Sequence[Missing]) -> str:
        words = [told(out, len(one.members))] if out else []
        if not out or (one.quorum.voters and one.quorum.has_enough_voters):
            words = [one.quorum.reason, *words]  # enough of them answer: it takes more to say why
        subject = "No quorum" if one is shown else f"{label(one, view)} has no quorum"
        return f"{subject}: {', '.join(words)}"

    if shown.quorum.health is QuorumHealth.NO_QUORUM:
        out = _out(shown, view, helpers)
        yield Trouble(lacks(shown, out), (shown.key,), help=_help(out))
    lost = [each for each in others if each.quorum.health is QuorumHealth.NO_QUORUM]
    if len(lost) == 1:
        yield Trouble(lacks(lost[0], _out(lost[0], view, helpers)), (lost[0].key,), help=Help.ENSEMBLES)
    elif lost:
        names = join_names(label(each, view) for each in lost)
        yield Trouble(f"{names} have no quorum", tuple(each.key for each in lost), help=Help.ENSEMBLES)


def _cut(view: ClusterView) -> tuple[tuple[SourceKind, ...], bool]:
    """What the API server does not tell any more, and whether it shows nothing at all."""
    known = {kind: view.sources[kind].state for kind in SERVER if kind in view.sources}
    cut = tuple(kind for kind, state in known.items() if state is SourceState.STALE)
    return cut, bool(cut) and SourceState.LIVE not in known.values()


def _of_sources(view: ClusterView) -> Iterator[Trouble]:
    """The API server, single lists of it, and the way to the members."""
    cut, silent = _cut(view)
    why = view.sources[cut[0]].error if cut else ""
    if silent:
        yield Trouble(f"The API server is unavailable: pods and nodes are old ({why})", cut, whole=True)
    elif cut:
        what = f"The {'list' if len(cut) == 1 else 'lists'} of {join_names(cut)} can't be renewed: {why}"
        yield Trouble(what, cut, grave=False, whole=True)
    asked = view.sources.get(SourceKind.MEMBERS)
    if asked is not None and asked.state is SourceState.STALE:
        yield Trouble(f"No member can be reached: {asked.error}", (SourceKind.MEMBERS,), grave=False, whole=True)


def _out(ensemble: EnsembleView, view: ClusterView, helpers: Helpers) -> tuple[Missing, ...]:
    run = helpers.run
    taken = (
        {pod.pod.name for pod in taken_by(run, ensemble.key)} if run is not None and not run.status.has_ended else ()
    )
    return missing(ensemble, view, taken, helpers.left)


def _help(out: Sequence[Missing]) -> Help:
    """A run that has members out says most; then whatever keeps the pods from running."""
    wanted = {each.help for each in out}
    return next((each for each in (Help.MAINTENANCE, Help.UNFINISHED, Help.NODES) if each in wanted), Help.LOGS)
