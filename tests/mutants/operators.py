"""The changes that make a mutant: a selection of Cosmic Ray's operators, and those that it lacks."""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

import parso
from cosmic_ray.operators.operator import Operator
from cosmic_ray.operators.provider import OperatorProvider
from parso.tree import NodeOrLeaf

Span = tuple[tuple[int, int], tuple[int, int]]
EMPTY_DEFAULT = re.compile(r'0|0\.0|b?""|\(\)|\{\}')
"""The last operand of `value or DEFAULT`, where it only stands in for None."""
GUARD_CALL = re.compile(
    r"(await )?([\w.]+\.)?_?(acquire|announce|check|fail|hold|on_|pause|raise|release|renew|require|sleep_or_stop"
    r"|start_wait_once|stop|sync|verify|wait|watch|begin_batch|end_batch|defer)\w*\("
)


def get_text(node: NodeOrLeaf) -> str:
    """Return the node's source on one line."""
    return " ".join(node.get_code(include_prefix=False).split())


def _is_type_error(condition: NodeOrLeaf, value: bool) -> bool:
    """Return whether fixing the condition at this value lets None be used as a value. `make lint` rejects that."""
    if EMPTY_DEFAULT.fullmatch(get_text(condition)):
        return True
    optional = re.fullmatch(rf"([\w.]+) is {'not ' * value}None", get_text(condition))
    if optional is None:
        return False
    rest = get_text(condition.parent).replace(get_text(condition), "") if condition.parent.type.endswith("test") else ""
    return f"{optional[1]}." in condition.get_root_node().get_code() or optional[1] in re.findall(r"[\w.]+", rest)


class _Replacement(Operator):
    """Replaces parts of a node with other source text, and keeps the line numbers."""

    def find_targets(self, node: NodeOrLeaf) -> Iterator[tuple[NodeOrLeaf, str]]:
        raise NotImplementedError

    def mutation_positions(self, node: NodeOrLeaf) -> Iterator[Span]:
        return ((target.start_pos, target.end_pos) for target, _ in self.find_targets(node))

    def mutate(self, node: NodeOrLeaf, index: int) -> NodeOrLeaf:
        target, text = list(self.find_targets(node))[index]
        if line_breaks := target.end_pos[0] - target.start_pos[0]:
            text = "(" + text + "\n" * line_breaks + ")"
        node.children[node.children.index(target)] = parso.parse(target.get_first_leaf().prefix + text)
        return node

    @classmethod
    def examples(cls) -> tuple[()]:
        return ()


@dataclass
class _FixCondition(_Replacement):
    value: bool

    def find_targets(self, node: NodeOrLeaf) -> Iterator[tuple[NodeOrLeaf, str]]:
        if node.type in ("if_stmt", "test", "comp_if"):
            keywords = (child for child in node.children if child.type == "keyword" and child.value in ("if", "elif"))
            conditions = (keyword.get_next_sibling() for keyword in keywords)
            yield from ((c, str(self.value)) for c in conditions if not _is_type_error(c, self.value))


class _DropOperand(_Replacement):
    def find_targets(self, node: NodeOrLeaf) -> Iterator[tuple[NodeOrLeaf, str]]:
        neutral = node.type == "and_test"
        for operand in node.children[::2] if node.type in ("and_test", "or_test") else ():
            if not _is_type_error(operand, neutral):
                yield operand, str(neutral)


class _RemoveGuardCall(_Replacement):
    def find_targets(self, node: NodeOrLeaf) -> Iterator[tuple[NodeOrLeaf, str]]:
        call = node.children[0] if node.type == "simple_stmt" else None
        if call is not None and call.type in ("atom_expr", "power") and GUARD_CALL.match(get_text(call)):
            yield call, "None"


@dataclass
class _Swap(_Replacement):
    parent_type: str
    replacements: Mapping[str, str]

    def find_targets(self, node: NodeOrLeaf) -> Iterator[tuple[NodeOrLeaf, str]]:
        for child in node.children if node.type == self.parent_type else ():
            if get_text(child) in self.replacements:
                yield child, self.replacements[get_text(child)]


_COSMIC_RAY_OPERATORS = {
    "< to <=": "ReplaceComparisonOperator_Lt_LtE",
    "<= to <": "ReplaceComparisonOperator_LtE_Lt",
    "> to >=": "ReplaceComparisonOperator_Gt_GtE",
    ">= to >": "ReplaceComparisonOperator_GtE_Gt",
    "== to !=": "ReplaceComparisonOperator_Eq_NotEq",
    "!= to ==": "ReplaceComparisonOperator_NotEq_Eq",
    "is to is not": "ReplaceComparisonOperator_Is_IsNot",
    "is not to is": "ReplaceComparisonOperator_IsNot_Is",
    "and to or": "ReplaceAndWithOr",
    "or to and": "ReplaceOrWithAnd",
    "True to False": "ReplaceTrueWithFalse",
    "False to True": "ReplaceFalseWithTrue",
    "drop not": "ReplaceUnaryOperator_Delete_Not",
    "break to continue": "ReplaceBreakWithContinue",
    "continue to break": "ReplaceContinueWithBreak",
}
OPERATORS: dict[str, Operator] = {
    **{label: OperatorProvider()[name]() for label, name in _COSMIC_RAY_OPERATORS.items()},
    "never": _FixCondition(False),
    "always": _FixCondition(True),
    "drop": _DropOperand(),
    "remove": _RemoveGuardCall(),
    "negate": _Swap("comparison", {"in": "not in", "not in": "in"}),
    "swap": _Swap("atom_expr", {"any": "all", "all": "any", "min": "max", "max": "min"}),
}
"""By the label that names a mutant."""
