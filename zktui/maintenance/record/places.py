"""Which cluster a journal is about: written into its first line, and read again by anyone who has only the journal."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from urllib.parse import urlsplit

from zktui.core.documents import get_string
from zktui.core.ports import Place
from zktui.core.shell import Reach
from zktui.maintenance.model.run import Event, JsonValue

PLACE = "place"
"""Key in the data of a journal's first line. Journals of zktui 0.1 have none."""


def to_json(place: Place) -> dict[str, JsonValue]:
    """Names alone, and never a credential, such as some write into the server's address."""
    found: dict[str, JsonValue] = {
        "context": place.context,
        "server": _bare(place.server),
        "namespace": place.namespace,
        "kubeconfig": place.kubeconfig,
        "demo": place.demo,
    }
    return {key: value for key, value in found.items() if value}


def place_of(events: Sequence[Event]) -> Place | None:
    """Where its newest part was written; None where no line says so."""
    return next((place for event in reversed(events) if (place := place_in(event.data)) is not None), None)


def place_in(data: Mapping[str, JsonValue]) -> Place | None:
    """What the data of one line says of it, if anything."""
    told = data.get(PLACE)
    if not isinstance(told, dict):
        return None
    context, server, namespace, kubeconfig = (
        get_string(told, key) for key in ("context", "server", "namespace", "kubeconfig")
    )
    return Place(context, "", server, "", namespace, kubeconfig, demo=told.get("demo") is True)


def reach_of(place: Place | None) -> Reach:
    """What a command line needs to lead there from any shell; where no journal says it, its reader has to."""
    return Reach("CONTEXT", namespace="") if place is None else Reach.lasting(place.context, place.kubeconfig)


def same_context(one: Place | None, other: Place | None) -> bool:
    """Whether both lead to the same server by the same name. The address alone does not tell: anyone who goes through
    tunnels may have one for several clusters."""
    if one is None or other is None or one.context != other.context:
        return False
    return _bare(one.server) == _bare(other.server)


def _bare(server: str) -> str:
    parts = urlsplit(server)
    return parts._replace(netloc=parts.netloc.rpartition("@")[2], query="", fragment="").geturl()
