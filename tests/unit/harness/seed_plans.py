"""Builds the JSON documents of `--plan`, with the keys that `tests.seeds` reads."""

EVICTION = {"action": "evict", "pod": "zk-0", "member": True}
RETURN = {**EVICTION, "action": "return"}


def make_finding(code, remedy=None, *, level="stop", acknowledge=False):
    return {"level": level, "code": code, "message": "", "unblock": remedy, "acknowledge": acknowledge}


def make_gate(name):
    return {"name": name, "standing": "waiting", "evidence": ""}


def make_plan(*findings, steps=(EVICTION, RETURN), gates=()):
    """Return the plan of a drain."""
    member = {"pod": "zk-0", "findings": list(findings), "gates": list(map(make_gate, gates))}
    node = {"name": "a", "findings": [], "members": [member], "others": []}
    codes = [finding["code"] for finding in findings if finding["acknowledge"]]
    return {"go": not findings, "findings": [], "nodes": [node], "unacknowledged": codes, "steps": steps}


def make_operation_plan(*risks, blocker=None, command=None, gates=()):
    """Return the plan of a restart, a rollout or a drill. `risks` are the unacknowledged codes."""
    blockers = [{"code": blocker, "message": "", "unblock": None, "command": command}] if blocker else []
    return {
        "go": not (risks or blockers or gates),
        "blockers": blockers,
        "unacknowledged": list(risks),
        "findings": [make_finding(code, acknowledge=True) for code in risks],
        "gates": list(map(make_gate, gates)),
    }
