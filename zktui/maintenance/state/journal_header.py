"""The plan as the journal keeps it, so that anyone who reads of the run needs nothing else.

Which cluster a journal is about: written into its first line, and read again by anyone who has only the journal.
"""

from __future__ import annotations

import shlex
from collections.abc import Mapping, Sequence
from urllib.parse import urlsplit

from zktui.core.command_hints import ConnectionFlags
from zktui.core.interfaces import ClusterContext
from zktui.core.kube.unstructured import get_string
from zktui.maintenance.model.options import BY_FIELD
from zktui.maintenance.model.run import Event, Finding, Hold, JsonValue, Options, Plan
from zktui.maintenance.state.run_state import State


def plan_data(state: State) -> dict[str, JsonValue]:
    """What is worth telling of a plan and of who began it; `nodes` in their order."""
    plan = state.run.plan
    return {
        "run": state.run.id,
        "who": state.holder,
        "nodes": [node.name for node in state.run.nodes],
        "ensembles": [f"{key.namespace}/{key.name}" for key in plan.ensembles],
        "members": [
            {
                "node": node.name,
                "namespace": member.pod.namespace,
                "pod": member.pod.name,
                "role": member.mode.value,
                "landing": [*member.landing.nodes],
            }
            for node in plan.nodes
            for member in node.members
        ],
        "evictions": plan.evictions,
        "elections": plan.elections,
        "reasons": [*plan.reasons],
        "saves": plan.saves,
        "gap": plan.gap,
        "options": options_data(plan.options),
        "findings": [_finding(finding) for finding in _worth(plan)],
    }


def options_data(options: Options) -> dict[str, JsonValue]:
    """Those that are not the default, by their names in the model."""
    found: dict[str, JsonValue] = {}
    for name in Options.__struct_fields__:
        value: JsonValue | Hold | frozenset[str] = getattr(options, name)
        if value == getattr(Options(), name):
            continue
        if isinstance(value, Hold):
            found[name] = f"{value.seconds:g} s" if value.kind.value == "seconds" else value.kind.value
        else:
            found[name] = [*sorted(value)] if isinstance(value, frozenset) else value
    return found


def typed(options: Mapping[str, JsonValue]) -> list[str]:
    """What `options_data` has told, as flags of `zktui maintain`."""
    words: list[str] = []
    for key, value in options.items():
        known = BY_FIELD.get(key)
        flag = known.flag if known is not None else f"--{key.replace('_', '-')}"  # one of another version
        if isinstance(value, bool):
            words.append(flag)
        else:
            given = value if isinstance(value, list) else [value]
            told = [f"{each:g}" if isinstance(each, float) else str(each) for each in given]
            told = [each.replace(" ", "") if key == "hold" else each for each in told]
            words += [f"{flag}={shlex.quote(each)}" for each in told]
    return words


def _worth(plan: Plan) -> tuple[Finding, ...]:
    """Each finding once: the same is often said of every member."""
    return tuple(dict.fromkeys(plan.every_finding()))


def _finding(finding: Finding) -> dict[str, JsonValue]:
    return {"level": finding.level.value, "code": finding.code, "text": finding.text}


PLACE = "place"
"""Key in the data of a journal's first line. Journals of zktui 0.1 have none."""


def to_json(place: ClusterContext) -> dict[str, JsonValue]:
    """Names alone, and never a credential, such as some write into the server's address."""
    found: dict[str, JsonValue] = {
        "context": place.context,
        "server": _bare(place.server),
        "namespace": place.namespace,
        "kubeconfig": place.kubeconfig,
        "demo": place.demo,
    }
    return {key: value for key, value in found.items() if value}


def place_of(events: Sequence[Event]) -> ClusterContext | None:
    """Where its newest part was written; None where no line says so."""
    return next((place for event in reversed(events) if (place := place_in(event.data)) is not None), None)


def place_in(data: Mapping[str, JsonValue]) -> ClusterContext | None:
    """What the data of one line says of it, if anything."""
    told = data.get(PLACE)
    if not isinstance(told, dict):
        return None
    context, server, namespace, kubeconfig = (
        get_string(told, key) for key in ("context", "server", "namespace", "kubeconfig")
    )
    return ClusterContext(context, "", server, "", namespace, kubeconfig, demo=told.get("demo") is True)


def reach_of(place: ClusterContext | None) -> ConnectionFlags:
    """What a command line needs to lead there from any shell; where no journal says it, its reader has to."""
    return (
        ConnectionFlags("CONTEXT", namespace="")
        if place is None
        else ConnectionFlags.for_any_shell(place.context, place.kubeconfig)
    )


def same_context(one: ClusterContext | None, other: ClusterContext | None) -> bool:
    """Whether both lead to the same server by the same name. The address alone does not tell: anyone who goes through
    tunnels may have one for several clusters."""
    if one is None or other is None or one.context != other.context:
        return False
    return _bare(one.server) == _bare(other.server)


def _bare(server: str) -> str:
    parts = urlsplit(server)
    return parts._replace(netloc=parts.netloc.rpartition("@")[2], query="", fragment="").geturl()
