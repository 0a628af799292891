"""Label and field selectors, as query strings and as `LabelSelector` objects."""

import re
from collections.abc import Callable, Mapping

from zktui.demo.storage.errors import new_bad_request
from zktui.demo.storage.unstructured import JsonObject, get_list, get_map

LabelPredicate = Callable[[Mapping[str, str]], bool]

_SET_PATTERN = re.compile(r"^(?P<key>[^\s!=(),]+)\s+(?P<op>in|notin)\s*\((?P<values>[^()]*)\)$")
_EQUALITY_PATTERN = re.compile(r"^(?P<key>[^\s!=(),]+)\s*(?P<op>==|=|!=)\s*(?P<value>[^\s!=(),]*)$")
_COMPARISON_PATTERN = re.compile(r"^(?P<key>[^\s!=(),<>]+)\s*(?P<op>[<>])\s*(?P<value>-?\d+)$")
_EXISTS_PATTERN = re.compile(r"^(?P<no>!?)\s*(?P<key>[^\s!=(),<>]+)$")


def _split_terms(text: str) -> list[str]:
    """Split the text at commas that are outside parentheses. Blank text has no terms."""
    if not text.strip():
        return []
    return [part.strip() for part in re.split(r",(?![^(]*\))", text)]


def _parse_label_term(term: str) -> LabelPredicate:
    if match := _SET_PATTERN.match(term):
        key = match["key"]
        values = {value.strip() for value in match["values"].split(",")}
        if match["op"] == "in":
            return lambda labels: labels.get(key) in values
        return lambda labels: labels.get(key) not in values

    if match := _EQUALITY_PATTERN.match(term):
        key = match["key"]
        value = match["value"]
        if match["op"] == "!=":
            return lambda labels: labels.get(key) != value
        return lambda labels: labels.get(key) == value

    if match := _COMPARISON_PATTERN.match(term):
        return _make_comparison(match["key"], match["op"], int(match["value"]))
    if match := _EXISTS_PATTERN.match(term):
        key = match["key"]
        absent = bool(match["no"])
        return lambda labels: (key in labels) != absent
    raise new_bad_request(f"unable to parse requirement: found {term!r}, expected an operator or a key")


def _make_comparison(key: str, op: str, bound: int) -> LabelPredicate:
    """Return a predicate for `>` or `<`. A label that is not an integer matches neither."""

    def matches(labels: Mapping[str, str]) -> bool:
        try:
            value = int(labels.get(key, ""))
        except ValueError:
            return False
        return value > bound if op == ">" else value < bound

    return matches


def parse_label_selector(text: str) -> LabelPredicate:
    """Parse a selector such as `app=zk,tier in (a, b),!legacy` into a predicate over labels.

    An empty selector matches everything. Raise a 400 for invalid text.
    """
    terms = [_parse_label_term(term) for term in _split_terms(text)]
    return lambda labels: all(term(labels) for term in terms)


def matches_selector(selector: JsonObject | None, labels: Mapping[str, str]) -> bool:
    """Return whether a `LabelSelector` object (matchLabels, matchExpressions) matches the labels.

    None matches nothing and `{}` matches everything, as in every API except NetworkPolicy.
    """
    if selector is None:
        return False
    if any(labels.get(key) != value for key, value in get_map(selector, "matchLabels").items()):
        return False
    return all(_matches_requirement(requirement, labels) for requirement in get_list(selector, "matchExpressions"))


def _matches_requirement(requirement: JsonObject, labels: Mapping[str, str]) -> bool:
    key = requirement["key"]
    values = get_list(requirement, "values")
    match requirement["operator"]:
        case "In":
            return labels.get(key) in values
        case "NotIn":
            return labels.get(key) not in values
        case "Exists":
            return key in labels
        case "DoesNotExist":
            return key not in labels
        case "Gt" if values:
            return _parse_operand(labels.get(key)) > _parse_operand(values[0])
        case "Lt" if values:
            return _parse_operand(labels.get(key)) < _parse_operand(values[0])
        case _:
            return False


def _parse_operand(text: str | None) -> float:
    """Parse an integer for a node selector's Gt or Lt. Anything else becomes NaN, which fails both comparisons."""
    try:
        return float(int(text or ""))
    except ValueError:
        return float("nan")


_FIELD_TERM_PATTERN = re.compile(r"^(?P<key>[\w.\-/]+)\s*(?P<op>==|=|!=)\s*(?P<value>.*)$")
COMMON_SELECTABLE_FIELDS = frozenset({"metadata.name", "metadata.namespace"})
SELECTABLE_FIELDS: dict[str, frozenset[str]] = {
    "pods": frozenset(
        {
            "spec.nodeName",
            "spec.restartPolicy",
            "spec.schedulerName",
            "spec.serviceAccountName",
            "spec.hostNetwork",
            "status.phase",
            "status.podIP",
            "status.nominatedNodeName",
        }
    ),
    "events": frozenset(
        {
            "involvedObject.kind",
            "involvedObject.namespace",
            "involvedObject.name",
            "involvedObject.uid",
            "involvedObject.apiVersion",
            "involvedObject.resourceVersion",
            "involvedObject.fieldPath",
            "reason",
            "reportingComponent",
            "source",
            "type",
        }
    ),
    "nodes": frozenset({"spec.unschedulable"}),
    "namespaces": frozenset({"status.phase"}),
    "secrets": frozenset({"type"}),
}


def _get_field_value(obj: JsonObject, path: str) -> str:
    *parents, last = ("source.component" if path == "source" else path).split(".")
    value = get_map(obj, *parents).get(last)
    if isinstance(value, bool):
        return "true" if value else "false"
    if value is None:
        return "false" if path in ("spec.unschedulable", "spec.hostNetwork") else ""
    return str(value)


def parse_field_selector(resource: str, text: str) -> Callable[[JsonObject], bool]:
    """Parse a selector such as `spec.nodeName=node-1,status.phase!=Failed` into a predicate over objects.

    An empty selector matches everything. As on a real server, an unsupported field raises a 400.
    """
    supported = COMMON_SELECTABLE_FIELDS | SELECTABLE_FIELDS.get(resource, frozenset())
    terms: list[tuple[str, bool, str]] = []
    for part in _split_terms(text):
        match = _FIELD_TERM_PATTERN.match(part)
        if match is None:
            raise new_bad_request(f"invalid selector: '{part}'; can't understand '{part}'")
        if match["key"] not in supported:
            raise new_bad_request(f"field label not supported: {match['key']}")
        terms.append((match["key"], match["op"] == "!=", match["value"].strip()))
    return lambda obj: all((_get_field_value(obj, path) == value) != negate for path, negate, value in terms)
