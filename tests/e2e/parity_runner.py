"""One case of the comparison on one cluster: both programs on the same contents, and what they must have done."""

from __future__ import annotations

from contextlib import nullcontext

from tests.e2e.gobuild import KUBERNETES
from tests.e2e.parity import Case, End, Fate, Owner
from tests.e2e.parity_rig import Rig, Seen
from tests.scenarios.cluster import eventually

PROGRAMS = ("kubectl", "zktui")


def hold_both_to(rig: Rig, case: Case) -> None:
    """Fails where one of them did otherwise than the case says."""
    orphan = any(content.owner is Owner.ABSENT_DAEMONSET for content in case.contents)
    with rig.without_garbage_collector() if orphan else nullcontext():
        seen = played(rig, case, programs_for(rig, case))

    for program in seen:
        end, fates = case.expected(program)
        assert (seen[program].end, seen[program].fates) == (end, fates), seen[program].said
    if not case.purpose and "kubectl" in seen:
        assert seen["kubectl"].fates == seen["zktui"].fates
    for program, one in seen.items():
        for phrase in case.kubectl_says if program == "kubectl" else case.zktui_says:
            assert phrase in one.said
    if case.grace is not None:
        for program in seen:
            went = [key for key, fate in seen[program].fates.items() if fate is Fate.GONE]
            assert {seen[program].graces[key] for key in went} == {case.grace}, program


def programs_for(rig: Rig, case: Case) -> tuple[str, ...]:
    """An older kubectl knows a DaemonSet by its kind alone, so only the pinned one is held to that of another group."""
    foreign = any(content.owner is Owner.FOREIGN_DAEMONSET for content in case.contents)
    return ("zktui",) if foreign and KUBERNETES not in rig.must("version", "--client") else PROGRAMS


def played(rig: Rig, case: Case, programs: tuple[str, ...]) -> dict[str, Seen]:
    """Both programs on the same contents, laid afresh unless the first has left them as they were."""
    seen: dict[str, Seen] = {}
    for program in programs:
        node = follower_node(rig) if case.with_member else rig.spare()
        try:
            if rig.laid != case:
                rig.lay(case, node)
            seen[program] = rig.drain(program, case, node)
            cordoned = rig.cordoned(node)
        finally:
            rig.tidy(node, last=program == PROGRAMS[-1])
        assert cordoned == leaves_cordoned(case, program, seen[program].end), (
            f"{program} left {node}'s cordon otherwise"
        )
        if case.with_member:
            eventually("the ensemble to be whole again", lambda: whole(rig), every=1.0)
    return seen


def leaves_cordoned(case: Case, program: str, end: End) -> bool:
    """kubectl cordons before it looks; zktui changes nothing that it reviewed as a no-go."""
    if case.dry:
        return False
    return case.cordoned_before or program == "kubectl" or end is not End.REFUSED


def follower_node(rig: Rig) -> str:
    return str(rig.stage.member("follower")["node"])


def whole(rig: Rig) -> bool:
    ensemble = rig.stage.status()
    return ensemble["quorum"]["serving"] == 3 and all(member["ready"] for member in ensemble["members"])
