"""Describes an ensemble's PDBs, and how many more voters it can lose."""

from zktui.core.cache.view import ClusterView, EnsembleView, SourceState
from zktui.core.diagnosis.facts import Facts
from zktui.core.diagnosis.rules.topology import find_budget_problems
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.kube.objects import DisruptionBudget
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.status_line import StatusPart
from zktui.util.text import capitalize_first, join_names


def budgets_unknown_reason(view: ClusterView) -> str:
    """Return why nothing is known about PDBs, or "" once they have been listed."""
    freshness = view.sources.get(SourceKind.BUDGETS)
    if freshness is None or freshness.state is SourceState.STARTING:
        return "not read yet"
    if freshness.last_seen_at == float("-inf"):
        return freshness.error or "not read"
    return ""


def find_budget_problem(view: ClusterView, ensemble: EnsembleView) -> Span | None:
    """Return what the banner's counts do not show. A failed read is not shown as "no PDB"."""
    if not ensemble.budgets and (reason := budgets_unknown_reason(view)):
        return Span(f"? PDB unknown: {reason}", Tone.WAITING)
    if problem := next(find_budget_problems(Facts.from_view(view, ensemble)), None):
        return Span(f"⚠ {problem.message}.", Tone.BLOCKED)
    if outdated := [budget.name for budget in ensemble.budgets if not budget.is_current]:
        return Span(f"… PDB {join_names(outdated)}: status is stale", Tone.WAITING)
    return None


def build_allowed_part(budget: DisruptionBudget, stale: bool, name_priority: int) -> StatusPart:
    """Build the part with the allowed disruptions. The PDB's name is dropped at `name_priority`."""
    allowed = (Span(" allows ", Tone.DIM), build_allowed_span(budget, stale))
    label = Span("PDB", Tone.DIM)
    return StatusPart((label, Span(f" {budget.name}"), *allowed), name_priority, fallback=StatusPart((label, *allowed)))


def build_allowed_span(budget: DisruptionBudget, stale: bool) -> Span:
    """Format the number of disruptions that the PDB allows, in a tone that shows whether an eviction would pass."""
    text = str(budget.disruptions_allowed).rjust(len(str(budget.expected_pods)))
    if stale:
        return Span(text, Tone.STALE)
    return Span(text, Tone.SAFE if budget.allows_eviction else Tone.WAITING)


def build_tolerance_span(ensemble: EnsembleView) -> Span:
    """Format how many more voters can be lost, in a tone that warns if none can or the quorum is lost or unknown."""
    quorum = ensemble.quorum
    phrase = capitalize_first(quorum.describe())
    match quorum.health:
        case QuorumHealth.NO_QUORUM:
            return Span(f"✗ {phrase}", Tone.BLOCKED)
        case QuorumHealth.UNKNOWN:
            return Span(f"? {phrase}", Tone.WAITING)
        case QuorumHealth.QUORUM if quorum.failure_tolerance and ensemble.crowded_nodes:
            return Span("▲ Quorum depends on one node", Tone.WAITING)
        case QuorumHealth.QUORUM:
            return Span(f"● {phrase}", Tone.SAFE) if quorum.failure_tolerance else Span(f"▲ {phrase}", Tone.WAITING)
