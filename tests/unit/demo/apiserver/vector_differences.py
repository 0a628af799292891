"""The only differences allowed between the demo API server and a real one, each with its reason."""

from fnmatch import fnmatchcase
from typing import NamedTuple

from tests.vectors.compare import Difference


class AllowedDifference(NamedTuple):
    """An allowed difference, given as fnmatch patterns for its case, exchange and path."""

    case: str
    exchange: str
    path: str
    reason: str

    def covers(self, difference: Difference) -> bool:
        pairs = zip(self[:3], difference[:3], strict=True)
        return all(fnmatchcase(text, pattern.replace("[", "[[]")) for pattern, text in pairs)


PARSER_MESSAGE_REASON = "the message starts the same, but ends with the parser's own error text"
ALLOWED_DIFFERENCES = (
    AllowedDifference("*", "*", "*columnDefinitions[*].description", "kubectl never shows column descriptions"),
    AllowedDifference("*", "no JSON", "body.message", PARSER_MESSAGE_REASON),
    AllowedDifference("malformed", "a list for a merge", "body.message", PARSER_MESSAGE_REASON),
    AllowedDifference("malformed", "an object for a JSON patch", "body.message", PARSER_MESSAGE_REASON),
    AllowedDifference("malformed", "another version", "body.message", f"{PARSER_MESSAGE_REASON} and a source location"),
    AllowedDifference("reading-pages", "no token", "body.message", PARSER_MESSAGE_REASON),
    AllowedDifference("reading-selectors", "a label selector that is none", "body.message", PARSER_MESSAGE_REASON),
    AllowedDifference("reading-objects", "not as XML", "body.message", "the demo serves and offers only JSON"),
    AllowedDifference(
        "watch-bookmarked-kinds",
        "of daemonsets",
        "events[0].object.metadata.annotations.deprecated.daemonset.template.generation",
        "a remnant of a deprecated field that no client reads",
    ),
    AllowedDifference("kubelet-started", "a closed port", "messages[2][1]", "a demo pod has no network namespace"),
    AllowedDifference(
        "cordons", "not a truth value", "body.*message", "the node is dumped with its fields in another order"
    ),
    AllowedDifference(
        "invalid", "a pod to be moved", "body.*message", "the real message ends with a Go dump of both pods"
    ),
)


def find_unexpected(differences: list[Difference]) -> list[Difference]:
    """Return the differences that no entry of `ALLOWED_DIFFERENCES` covers."""
    return [
        difference
        for difference in differences
        if not any(allowance.covers(difference) for allowance in ALLOWED_DIFFERENCES)
    ]


def find_used_allowances(differences: list[Difference]) -> set[AllowedDifference]:
    """Return the entries of `ALLOWED_DIFFERENCES` that cover at least one of the differences."""
    return {
        allowance for allowance in ALLOWED_DIFFERENCES for difference in differences if allowance.covers(difference)
    }
