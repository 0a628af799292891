"""Lists a plan's findings with their remedies, and counts those that repeat for many nodes or pods."""

import re
from collections.abc import Iterable, Iterator

from msgspec import Struct

from zktui.maintenance.model.plan import Plan
from zktui.safety.model.finding import Action, ActionKind, Finding, FindingLevel
from zktui.safety.model.unknown_servers import get_confirmation
from zktui.util.document import BULLET, FAILED, PASSED, WARNING, Block, Command, Hint, Paragraph, Styled, TextStyle
from zktui.util.text import format_count, summarize_names, to_sentence

ACKNOWLEDGE_KEY = "k"
FIX_KEY = "f"
MAX_REPEATS = 2
"""The most findings of one code that are all shown. Of more, only the first is shown."""
_MARKS = {FindingLevel.STOP: FAILED, FindingLevel.WARN: WARNING, FindingLevel.INFO: BULLET}
_FIXES = {
    ActionKind.CREATE_BUDGET: "create the PDB",
    ActionKind.OUT_OF_SERVICE: "mark the node out of service",
    ActionKind.IN_SERVICE: "remove the out-of-service taint",
    ActionKind.DISCARD_MEMBER: "delete the pod and its PVCs",
}


class PlanFinding(Struct, frozen=True):
    """A finding with the node or pod that it is about. A finding about the whole plan has no subject."""

    finding: Finding
    subject: str = ""
    noun: str = ""
    """The kind of subject: node, member or pod."""

    @property
    def sentence(self) -> str:
        """The finding's text, after its subject unless it names that itself."""
        text = to_sentence(self.finding.text)
        if not self.subject:
            return text
        # A text may name a pod without its namespace.
        namespace, slash, name = self.subject.rpartition("/")
        pattern = rf"(?<![\w/-])({re.escape(namespace + slash)})?{re.escape(name)}(?![\w-])"
        named, count = re.subn(pattern, lambda _: self.subject, text, count=1)
        return named if count else f"{self.subject}: {text}"


def list_findings(plan: Plan, level: FindingLevel) -> list[PlanFinding]:
    """Return the distinct findings of one level. Those that await an acknowledgment or delay the run come first."""
    items = [PlanFinding(finding) for finding in plan.findings]
    for node in plan.nodes:
        items += [PlanFinding(finding, node.name, "node") for finding in node.findings]
        for member in node.members:
            items += [PlanFinding(finding, plan.name_pod(member.pod), "member") for finding in member.findings]
        for other in node.others:
            name = f"{other.pod.namespace}/{other.pod.name}"
            items += [PlanFinding(finding, name, "pod") for finding in other.findings]

    urgent = {finding.code for finding in (*plan.unacknowledged, plan.closed_gate) if finding is not None}
    distinct = dict.fromkeys(item for item in items if item.finding.level is level)
    return sorted(distinct, key=lambda item: item.finding.code not in urgent)


def group_findings(items: Iterable[PlanFinding]) -> list[list[PlanFinding]]:
    """Group the findings that have the same code for different nodes or pods. Each group is one problem."""
    groups: dict[object, list[PlanFinding]] = {}
    for item in items:
        can_repeat = item.subject and item.finding.code
        key = (item.noun, item.finding.code) if can_repeat else item
        groups.setdefault(key, []).append(item)
    return list(groups.values())


def find_remediation(plan: Plan) -> Action | None:
    """Return the action that `FIX_KEY` takes: the first that a finding offers, starting with the blockers."""
    findings = (*plan.stops, *plan.unacknowledged, *plan.list_findings())
    return next((finding.action for finding in findings if finding.action is not None), None)


def find_finding_to_acknowledge(plan: Plan) -> PlanFinding | None:
    """Return the finding that `ACKNOWLEDGE_KEY` accepts: a blocking one, or else any other if the plan can start."""
    codes = {finding.code for finding in plan.unacknowledged}
    levels = (FindingLevel.WARN, FindingLevel.INFO) if plan.can_start else (FindingLevel.STOP,)
    for level in levels:
        for item in list_findings(plan, level):
            if item.finding.needs_acknowledgment and item.finding.code in codes:
                return item
    return None


def build_finding_blocks(plan: Plan, items: Iterable[PlanFinding], *, complete: bool) -> Iterator[Block]:
    """Yield each finding and its remedy. Unless `complete` is set, repeated findings are only counted."""
    to_acknowledge = find_finding_to_acknowledge(plan)
    remediation = find_remediation(plan)
    for group in group_findings(items):
        shown = group if complete or len(group) <= MAX_REPEATS else group[:1]
        hidden = list(dict.fromkeys(other.subject for other in group[len(shown) :]))
        for item, following in zip(shown, [*shown[1:], None], strict=True):
            finding = item.finding
            yield Paragraph(item.sentence, _MARKS[finding.level])
            if hidden:
                count = format_count(len(hidden), f"more {item.noun}")
                text = f"Similar for {count}: {summarize_names(hidden, limit=2)}."
                yield Paragraph(Styled(text, TextStyle.MUTED), indent=1)

            is_last_with_remedy = following is None or following.finding.remedy != finding.remedy
            if is_last_with_remedy:
                yield from _build_remedy(finding)
                if finding.needs_acknowledgment:
                    yield _build_acknowledgment(plan, finding, is_next=to_acknowledge in group)
            if finding.action is not None and finding.action is remediation:
                yield Hint(_FIXES.get(finding.action.kind, "fix this"), FIX_KEY, indent=1)


def get_remedy(finding: Finding) -> str:
    """Return the remedy without its `--acknowledge`, which each front end offers in its own way."""
    flag = re.escape(f"--acknowledge {finding.code}")
    offer = rf"(or |to [\w ]+, )?(use )?{flag}"
    return re.sub(rf"(?i)(^|[;.] ){offer}\.?$|^{offer}\. ", "", finding.remedy)


def _build_remedy(finding: Finding) -> Iterator[Block]:
    remedy = get_remedy(finding)
    if advice := remedy.removesuffix(finding.command).rstrip():
        text = Styled(advice, TextStyle.STRONG) if finding.level is FindingLevel.STOP else advice
        yield Paragraph(text, "→", indent=1)
    if finding.command and remedy.endswith(finding.command):  # A paragraph would wrap it.
        yield Command(finding.command, indent=1)


def _build_acknowledgment(plan: Plan, finding: Finding, *, is_next: bool) -> Block:
    if finding.code in plan.options.acknowledged:
        return Paragraph(Styled("Acknowledged.", TextStyle.GOOD), PASSED, indent=1)
    name = get_confirmation(finding.code)
    action = f"evict {name} anyway" if name else "continue anyway"
    return Hint(action, ACKNOWLEDGE_KEY if is_next else "", f"--acknowledge {finding.code}", indent=1)
