"""`zktui incident`: what happened to an ensemble, as a timeline with the lines behind each entry."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Literal

from msgspec import Struct

from zktui.cli.handlers.output import say, say_json, warn
from zktui.cli.handlers.select_ensemble import chosen
from zktui.core.cache.view import EnsembleView
from zktui.logs.incident.collect import IncidentEvidence, IncidentSources, collect_evidence
from zktui.logs.incident.model import IncidentEvent
from zktui.logs.parser import parse_log_line
from zktui.logs.timestamps import StampFormatter, format_log_stamp, parse_time
from zktui.session import Session
from zktui.util.errors import EXIT_FAILED, EXIT_FORBIDDEN, EXIT_OK, UsageError
from zktui.util.text import format_count, sanitize

if TYPE_CHECKING:
    from zktui.maintenance.model.run import JsonValue

Output = Literal["text", "json"]


class IncidentRequest(Struct, frozen=True):
    """What the command line asked for."""

    since: str = "1h"
    lines: int = 2
    """Log lines shown behind each entry."""
    utc: bool = False
    output: Output = "text"


async def incident(session: Session, request: IncidentRequest) -> int:
    """Print the timeline. 0 when all could be read, 1 when not, 4 where a right is missing. Raises ZktuiError."""
    until = session.clock.timestamp()
    try:
        since = parse_time(request.since, until)
    except ValueError as error:
        raise UsageError(f"--since: {error}.") from None
    view = await chosen(session)
    sources = IncidentSources(session.logs, session.objects, session.settings.state_dir, session.context.server)
    evidence = await collect_evidence(sources, view, since, until)
    told = evidence.timeline
    if request.output == "json":
        say_json(_document(view, since, until, told, evidence), indent=2)
    else:
        say(_text(view, since, until, told, request))
    for what in evidence.missing:
        warn(f"Not everything is in it: {sanitize(what)}.")
    return EXIT_FORBIDDEN if evidence.denied else EXIT_FAILED if evidence.missing else EXIT_OK


def _text(
    view: EnsembleView, since: float, until: float, told: Sequence[IncidentEvent], request: IncidentRequest
) -> str:
    clock = StampFormatter(utc=request.utc)

    def at(wall: float) -> str:
        shown = clock.format(format_log_stamp(wall))
        return f"{shown[:10]} {shown[11:19]}{shown[23:]}"

    name = f"{sanitize(view.ensemble.namespace)}/{sanitize(view.ensemble.name)}"
    rows = [f"{name} from {at(since)} to {at(until)}: {format_count(len(told), 'event')}"]
    wide = max((len(sanitize(each.member)) for each in told), default=0)
    for each in told:
        often = f" ({each.count} times until {at(each.until)[11:19]})" if each.count > 1 else ""
        mark = "!" if each.severe else " "
        rows.append(f"{at(each.timestamp)} {mark} {sanitize(each.member):<{wide}}  {sanitize(each.text)}{often}")
        for line in each.lines[: request.lines]:
            seen = clock.format(line.stamp)[11:23]
            rows.append(f"{' ' * 11}{seen}  {sanitize(parse_log_line(line.text).message, 8)}")
        if request.lines and each.count > request.lines and each.lines:
            rows.append(f"{' ' * 11}… and {each.count - min(request.lines, len(each.lines))} more lines")
    return "\n".join(rows)


def _document(
    view: EnsembleView, since: float, until: float, told: Sequence[IncidentEvent], evidence: IncidentEvidence
) -> dict[str, JsonValue]:
    return {
        "apiVersion": "zktui/v1",
        "kind": "Incident",
        "namespace": view.ensemble.namespace,
        "name": view.ensemble.name,
        "since": format_log_stamp(since),
        "until": format_log_stamp(until),
        "events": [
            {
                "time": format_log_stamp(each.timestamp),
                "until": format_log_stamp(each.until),
                "kind": each.kind,
                "pod": each.member or None,
                "message": each.text,
                "grave": each.severe,
                "count": each.count,
                "source": each.source,
                "lines": [{"time": line.stamp, "pod": line.pod, "text": line.text} for line in each.lines],
            }
            for each in told
        ],
        "missing": [*evidence.missing],
    }
