"""The generator of docs/reference/stop-rules.md. `make docs` runs it."""

import sys
import textwrap

from zktui.safety.model.ways import Exemption, Rule, Way

INTRODUCTION = """\
# Rules for each way of stopping a member

Before zktui stops a member, one review asks whether it may be stopped now, in this way, and whether it will come back.
This page shows which rule applies to which way. `make docs` generates it from the table that the review uses.
[Safety rules](../maintenance.md) explains the rules themselves.

| Way | Used by |
|---|---|
| Drain | `zktui maintain` |
| Eviction | `zktui restart` |
| New revision | `zktui rollout restart` and `resume`, `zktui set-resources`, and an update by `zktui deploy` |
| Rollback | `zktui rollout undo`, and the resume of an undo |
| Signal | `zktui drill process` |
| Deleted volume | The [repair](../troubleshooting.md#repairs-that-zktui-offers) that deletes a member's PVC and pod |
| Deleted StatefulSet | `zktui drill storage`. If it keeps the pods, only the rules about the whole ensemble apply. |

## The table

| Cell | Meaning |
|---|---|
| yes | The rule applies. Some of its codes [can be acknowledged](planning.md#findings-that-need---acknowledge). |
| asks | The rule applies, and you can go on with `--acknowledge` and its code. |
| warns | The review only warns. |
| no | The rule does not apply. |
| yes\\* | The rule applies, except in the case that its [reasons](#codes-and-reasons) name. |
"""


def render_page() -> str:
    lines = [INTRODUCTION, _format_row("Rule", *(way.value for way in Way)), "|---" * (len(Way) + 1) + "|"]
    lines += [_format_row(rule.spec.requirement, *(_format_cell(rule, way) for way in Way)) for rule in Rule]

    lines += ["", "## Codes and reasons"]
    for rule in Rule:
        codes = ", ".join(f"`{code}`" for code in rule.spec.codes)
        lines += ["", _wrap(f"**{rule.spec.requirement}:** {codes}")]
        if rule.spec.exemptions:
            lines += ["", *(_wrap(_describe(exemption), "  ") for exemption in rule.spec.exemptions)]
    return "\n".join(lines) + "\n"


def _format_row(*cells: str) -> str:
    return f"| {' | '.join(cells)} |"


def _format_cell(rule: Rule, way: Way) -> str:
    exemption = next((exemption for exemption in rule.spec.exemptions if way in exemption.ways), None)
    if exemption is None:
        return "yes"
    return exemption.effect.value if exemption.case is None else "yes\\*"


def _describe(exemption: Exemption) -> str:
    ways = ", ".join(way.value for way in exemption.ways)
    case = f", if {exemption.case.value}" if exemption.case is not None else ""
    return f"- {ways}: **{exemption.effect.value}**{case}. {exemption.reason}"


def _wrap(text: str, indent: str = "") -> str:
    return textwrap.fill(text, width=120, subsequent_indent=indent, break_on_hyphens=False)


if __name__ == "__main__":
    sys.stdout.write(render_page())
