"""Lists the mutants of the source files in the scope, except those that only change the text of a message."""

import ast
import re
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import parso
from cosmic_ray.ast import ast_nodes
from cosmic_ray.mutating import mutate_code
from parso.tree import NodeOrLeaf

from tests.mutants.operators import OPERATORS, Span, get_text
from tests.mutants.scope import DECIDING_DESCRIPTIONS

MAX_SHOWN = 70
"""The characters of source text in a mutant's name."""
_BARE_EXCEPTION_LIST = re.compile(r"^( *except )([\w.]+(?:, [\w.]+)+):", re.MULTILINE)
_WORDING_FUNCTION = re.compile(r"(\w+\.)?_?(describe|format|journal|report_|not_rejoined_reason|find_missing_members)")
_OUTPUT_CALL = re.compile(r"(ctx\.(note|record|set_message)|self\._(emit|warn))\(")
_TEXT_ASSIGNMENT = re.compile(
    r"(\w+_)?(author|cause|details?|held_by|hint|message|moment|mood|note|paused|reasons?|remedy|result|state"
    r"|success|suffix|summary|text|undo|verb)(, \w+)* \+?= .*(describe_|[\"'].*\w.*[\"'])"
)
_TEXT = re.compile(r"""f?["'](?P<first>.?)""")


@dataclass(frozen=True)
class Function:
    file: str
    name: str
    """The qualified name."""
    lines: range
    """From `def` to the end. Decorators stay as they are, so a property is a function like any other."""


@dataclass(frozen=True)
class Mutant:
    function: Function
    operator: str
    occurrence: int
    """How many places in the function the operator could change before this one."""
    name: str
    """Identifies the mutant in its file, even after other lines have changed."""
    lines: range
    """Those of the expression whose value changes."""
    statement_line: int

    def __str__(self) -> str:
        return f"zktui/{self.function.file}:{self.lines.start}: {self.name}"

    def apply(self, source: str) -> str:
        """Return the file's source with this change."""
        lines, span = source.splitlines(keepends=True), self.function.lines
        indent, code = _extract(lines, span)
        mutated = mutate_code(code, OPERATORS[self.operator], self.occurrence)
        return "".join((*lines[: span.start - 1], indent, mutated, *lines[span.stop - 1 :]))


def list_mutants(package: Path, file: str, functions: str) -> list[Mutant]:
    """Return the mutants of the file's functions whose qualified names match the pattern."""
    source = (package / file).read_text()
    lines = source.splitlines(keepends=True)
    return [
        mutant
        for function in _iter_functions(file, ast.parse(source).body)
        if re.match(functions, function.name)
        and (function.name in DECIDING_DESCRIPTIONS or not _WORDING_FUNCTION.match(function.name))
        for mutant in sorted(_iter_mutants(function, _extract(lines, function.lines)[1]), key=lambda m: m.lines.start)
    ]


def _iter_functions(file: str, body: list[ast.stmt], prefix: str = "") -> Iterator[Function]:
    for node in body:
        if isinstance(node, ast.ClassDef):
            yield from _iter_functions(file, node.body, f"{prefix}{node.name}.")
        elif isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            yield Function(file, prefix + node.name, range(node.lineno, (node.end_lineno or node.lineno) + 1))


def _extract(lines: list[str], span: range) -> tuple[str, str]:
    """Return the indentation of a function's first line, and the function without it."""
    text = "".join(lines[span.start - 1 : span.stop - 1])
    text = _BARE_EXCEPTION_LIST.sub(r"\1(\2):", text)  # parso knows only the form with parentheses
    return text[: len(text) - len(text.lstrip())], text.lstrip()


def _iter_mutants(function: Function, code: str) -> Iterator[Mutant]:
    nodes, offset, names = list(ast_nodes(parso.parse(code))), function.lines.start - 1, Counter[str]()
    for label, operator in OPERATORS.items():
        places = [(node, span) for node in nodes for span in operator.mutation_positions(node)]
        for occurrence, (node, span) in enumerate(places):
            target = _find_target(node, span)
            if _is_wording(target):
                continue
            is_shown_alone = label in ("never", "always", "drop", "remove") or target.parent.type.endswith("e_stmt")
            shown = target if is_shown_alone else target.parent
            name = f"{function.name}: {label}: {get_text(shown)[:MAX_SHOWN].strip()}"
            names[name] += 1
            statement = next(n for n in _iter_ancestors(target) if n.type.endswith(("_stmt", "error_node", "input")))
            unique_name = name if names[name] == 1 else f"{name} #{names[name]}"
            lines = range(offset + shown.start_pos[0], offset + shown.end_pos[0] + 1)
            yield Mutant(function, label, occurrence, unique_name, lines, offset + statement.start_pos[0])


def _find_target(node: NodeOrLeaf, span: Span) -> NodeOrLeaf:
    return next((child for child in getattr(node, "children", ()) if (child.start_pos, child.end_pos) == span), node)


def _iter_ancestors(node: NodeOrLeaf) -> Iterator[NodeOrLeaf]:
    while node is not None:
        yield node
        node = node.parent


def _is_wording(target: NodeOrLeaf) -> bool:
    """Return whether the node only chooses the words of a message, or is not part of a function's logic."""
    for node in _iter_ancestors(target):
        if node.type in ("fstring", "assert_stmt", "parameters") or _is_message(node):
            return True
        if node.type == "test" and _chooses_text(node):
            return True
        if node.type == "suite":
            return False
        if node.parent is not None and node.parent.type == "if_stmt" and _only_reports(node.parent):
            return True
    return False


def _is_message(node: NodeOrLeaf) -> bool:
    """Return whether the node shows a message, or assigns text to a variable that is named like part of one."""
    is_candidate = node.type in ("atom_expr", "simple_stmt")
    return is_candidate and any(pattern.match(get_text(node)) for pattern in (_OUTPUT_CALL, _TEXT_ASSIGNMENT))


def _chooses_text(conditional: NodeOrLeaf) -> bool:
    """Return whether both values are text. A choice between a sentence and "" is a decision: it names a reason."""
    texts = [_TEXT.match(get_text(value)) for value in conditional.children[::4]]
    starts = [text["first"].strip("\"'") for text in texts if text is not None]
    return len(starts) == 2 and (all(starts) or not re.match(r"[\w{]", "".join(starts)))


def _only_reports(if_statement: NodeOrLeaf) -> bool:
    statements = [s for suite in if_statement.children if suite.type == "suite" for s in suite.children[1:]]
    return all(map(_is_message, statements))
