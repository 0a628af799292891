"""The plan and the cluster context as recorded in a journal, so that a reader needs nothing but the journal.

The cluster context is written into the first line.
"""

import shlex
from collections.abc import Mapping, Sequence

from zktui.core.advice.command_hints import ConnectionFlags
from zktui.core.interfaces import ClusterContext
from zktui.core.kube.unstructured import get_string, get_strings
from zktui.maintenance.model.options import (
    BUDGET_NEVER_CODE,
    ELECTIONS_CODE,
    OPTION_SPECS_BY_FIELD,
    ExecCommand,
    Hold,
    HoldKind,
    OptionKind,
    Options,
    Until,
)
from zktui.maintenance.state.run_state import MachineState
from zktui.safety.journal.context import CONTEXT_KEY, strip_credentials
from zktui.safety.journal.event import JournalEvent, JsonValue
from zktui.safety.model.client_impact import ClientImpact
from zktui.safety.model.finding import NO_LANDING_CODE

_IMPLIED_BY_YES = frozenset({ELECTIONS_CODE, BUDGET_NEVER_CODE, NO_LANDING_CODE})


def plan_to_json(state: MachineState) -> dict[str, JsonValue]:
    """Return the journal's summary of the plan and of who started it. `nodes` is in drain order."""
    plan = state.run.plan
    findings = dict.fromkeys(plan.list_findings())  # the same finding often applies to every member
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
                "landing": [*member.placement.nodes],
            }
            for node in plan.nodes
            for member in node.members
        ],
        "evictions": plan.evictions,
        "elections": plan.elections,
        "reasons": [*plan.order_reasons],
        "saves": plan.savings,
        "gap": plan.expected_gap,
        "clients": client_impact_to_json(plan.client_impact),
        "options": options_to_json(plan.options),
        "findings": [{"level": f.level.value, "code": f.code, "text": f.text} for f in findings],
    }


def client_impact_to_json(impact: ClientImpact | None) -> JsonValue:
    """Encode what clients can expect, for the journal and for `--plan -o json`."""
    if impact is None:
        return None
    return {
        "linger": impact.coverage.value,
        "lingering": [*impact.lingering],
        "notLingering": [{"pod": name, "message": reason} for name, reason in impact.not_lingering],
        "message": impact.describe(),
        "gapMessage": impact.describe_gap(),
    }


def options_to_json(options: Options) -> dict[str, JsonValue]:
    """Return the options that differ from their defaults, keyed by field name. The --exec command is left out."""
    defaults = Options()
    changed: dict[str, JsonValue] = {}
    for name in Options.__struct_fields__:
        value = getattr(options, name)
        if value != getattr(defaults, name):
            changed[name] = _option_to_json(value)
    return changed


def _option_to_json(value: JsonValue | Hold | ExecCommand | frozenset[str]) -> JsonValue:
    if isinstance(value, Hold):
        return f"{value.seconds:g} s" if value.kind is HoldKind.SECONDS else value.kind.value
    if isinstance(value, ExecCommand):
        return True
    if isinstance(value, Until):
        return value.value
    if isinstance(value, frozenset):
        return [*sorted(value)]
    return value


def format_option_flags(options: Mapping[str, JsonValue]) -> list[str]:
    """Convert the result of `options_to_json` to flags of `zktui maintain`."""
    flags: list[str] = []
    for key, value in options.items():
        spec = OPTION_SPECS_BY_FIELD.get(key)
        flag = spec.flag if spec is not None else f"--{key.replace('_', '-')}"
        if value is False and spec is not None and spec.kind is OptionKind.OVERRIDE:
            flags.append(f"--no-{spec.name}")
        elif isinstance(value, bool):
            flags.append(flag)
        else:
            values = value if isinstance(value, list) else [value]
            flags += [f"{flag}={_format_flag_value(key, item)}" for item in values]
    return flags


def _format_flag_value(key: str, value: JsonValue) -> str:
    text = f"{value:g}" if isinstance(value, float) else str(value)
    if key == "hold":
        text = text.replace(" ", "")
    return shlex.quote(text)


def format_given_flags(options: Mapping[str, JsonValue]) -> list[str]:
    """Convert the result of `options_to_json` to flags, without --exec, --until and what other flags imply."""
    given: dict[str, JsonValue] = {key: value for key, value in options.items() if key not in ("exec", "until")}
    is_yes = options.get("yes") is True
    if is_yes:
        codes = get_strings(options, "acknowledged")
        given["acknowledged"] = [code for code in codes if code not in _IMPLIED_BY_YES]
        given = {"yes": True, **given}

    implies_no_hold = is_yes or "exec" in options or "until" in options
    if implies_no_hold:
        hold = given.pop("hold", HoldKind.ASK.value)
        if hold != "0 s":
            given["hold"] = hold
    return format_option_flags(given)


def find_context(events: Sequence[JournalEvent]) -> ClusterContext | None:
    """Return the cluster context of the journal's newest part, or None if no event records one."""
    for event in reversed(events):
        context = parse_context(event.data)
        if context is not None:
            return context
    return None


def parse_context(data: Mapping[str, JsonValue]) -> ClusterContext | None:
    """Return the cluster context in one event's data, if it has one."""
    fields = data.get(CONTEXT_KEY)
    if not isinstance(fields, dict):
        return None
    return ClusterContext(
        name=get_string(fields, "context"),
        cluster="",
        server=get_string(fields, "server"),
        user="",
        namespace=get_string(fields, "namespace"),
        kubeconfig=get_string(fields, "kubeconfig"),
        demo=fields.get("demo") is True,
    )


def to_connection_flags(context: ClusterContext | None) -> ConnectionFlags:
    """Return the flags that reach this cluster from any shell. An unknown context yields a placeholder."""
    if context is None:
        return ConnectionFlags("CONTEXT", namespace="")
    return ConnectionFlags.for_any_shell(context.name, context.kubeconfig)


def is_same_context(first: ClusterContext | None, second: ClusterContext | None) -> bool:
    """Return whether both have the same context name and server.

    The address alone is not enough, because a user with tunnels may reach several clusters at one address.
    """
    if first is None or second is None or first.name != second.name:
        return False
    return strip_credentials(first.server) == strip_credentials(second.server)
