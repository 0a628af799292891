"""The line that says which color is which member."""

from collections.abc import Mapping

from textual.content import Content

from zktui.core.cache.view import ClusterView, EnsembleView
from zktui.core.zookeeper.types import Member
from zktui.tui.dashboard.plot import MARK_SIGNS
from zktui.tui.support.text import sanitize
from zktui.tui.support.theme import Tone
from zktui.util.short_names import ShortNames
from zktui.util.text import format_age, format_count

_GAP = Content("  ")
_MIN_NAME_WIDTH = 4


def build_legend(
    view: ClusterView,
    ensemble: EnsembleView,
    *,
    colors: Mapping[str, str],
    is_alone: bool,
    names: ShortNames,
    width: int,
) -> Content:
    """List the members with as many of their facts as fit, followed by the signs of the charts.

    `is_alone` says that the user has chosen to see only the member in `colors`.
    """
    prefix = Content.styled("Only " if is_alone else "", Tone.WAITING.value)
    signs = Content.styled("  ".join(f"{sign} {kind}" for kind, sign in MARK_SIGNS.items()), Tone.DIM.value)
    room = width - prefix.cell_length - signs.cell_length - _GAP.cell_length
    name_width = max(_MIN_NAME_WIDTH, room // max(1, len(colors)) - len("━   "))
    facts = {member.pod.name: _list_facts(view, ensemble, member) for member in ensemble.members}

    def list_members(fact_count: int) -> Content:
        entries: list[Content] = []
        for name, color in colors.items():
            label = f"━ {sanitize(names.shorten(name, name_width))}"
            text = ", ".join(facts.get(name, ["no pod"])[:fact_count])
            entries.append(Content.assemble((label, f"bold {color}"), (f" {text}".rstrip(), Tone.DIM.value)))
        return _GAP.join(entries)

    members = Content()
    for fact_count in (3, 2, 1, 0):
        members = list_members(fact_count)
        if members.cell_length <= room:
            break
    return prefix + members.pad_right(max(0, room - members.cell_length)) + _GAP + signs


def _list_facts(view: ClusterView, ensemble_view: EnsembleView, member: Member) -> list[str]:
    pod = member.pod
    facts = [member.role.label]
    started = pod.get_start_time(ensemble_view.ensemble.get_owner_group(pod).container)
    if started is not None:
        facts.append(f"up {format_age(view.timestamp - started)}")
    if pod.restarts:
        facts.append(format_count(pod.restarts, "restart"))
    return facts
