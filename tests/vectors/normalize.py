"""Replaces the values that vary between runs with constants of the same form, so that clients can still parse them."""

import re
from typing import Any, cast

FIXED_TIME, FIXED_MICRO_TIME = "2026-01-01T00:00:00Z", "2026-01-01T00:00:00.000000Z"
FIXED_VERSION, FIXED_TOKEN, FIXED_AGE, FIXED_CLUSTER_IP = "1000", "token", "1s", "10.96.0.10"

_UID_PATTERN = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")
_TIME_PATTERN = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ")
_MICRO_TIME_PATTERN = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3,9}Z")
_AGE_PATTERN = re.compile(r"(?:\d+[smhdy])+")
_REPLACEMENTS = (
    (
        re.compile(r"too old resource version: \d+ \(\d+\)"),
        f"too old resource version: {FIXED_VERSION} ({FIXED_VERSION})",
    ),
    (re.compile(r"(Too large resource version: )\d+(, current: )\d+"), rf"\g<1>{FIXED_VERSION}\g<2>{FIXED_VERSION}"),
    (re.compile(r"(ResourceVersion in (?:the precondition|record) \()\d+\)"), rf"\g<1>{FIXED_VERSION})"),
    (re.compile(r"([?&]resourceVersion=)\d{2,}"), rf"\g<1>{FIXED_VERSION}"),
    (re.compile(r'(\\*"resourceVersion\\*":\\*")\d+'), rf"\g<1>{FIXED_VERSION}"),
    # The kubelet's IDs for a pod's sandbox and its network namespace.
    (re.compile(r"\b[0-9a-f]{64}\b"), "0" * 64),
    (re.compile(r"/netns/cni-[0-9a-f-]+"), "/netns/cni-0"),
)


class Normalizer:
    """Normalizes the exchanges of one case. Equal UIDs stay equal, and different UIDs stay different."""

    def __init__(self) -> None:
        self._uids: dict[str, str] = {}
        self._tokens: set[str] = set()

    def collect_tokens(self, reply: Any) -> None:
        """Remember the continue tokens in a reply, because later requests contain them."""
        for key, value in _list_pairs(reply):
            if key == "continue" and isinstance(value, str) and value:
                self._tokens.add(value)

    def normalize(self, value: Any, key: str = "") -> Any:
        """Return a copy in which the values that vary between runs are replaced."""
        if isinstance(value, dict):
            mapping = cast("dict[str, Any]", value)
            # Nothing here reads managedFields, and it is longer than all the other fields together.
            normalized = {
                name: self.normalize(child, name) for name, child in mapping.items() if name != "managedFields"
            }
            return _normalize_ages(normalized) if normalized.get("kind") == "Table" else normalized
        if isinstance(value, list):
            return [self.normalize(child, key) for child in cast("list[Any]", value)]
        return self._normalize_text(value, key) if isinstance(value, str) else value

    def _normalize_text(self, text: str, key: str) -> str:
        if key in ("clusterIP", "clusterIPs") and text != "None":
            return FIXED_CLUSTER_IP
        if key == "resourceVersion" and text not in ("", "0"):
            return FIXED_VERSION
        if text in self._tokens:
            return FIXED_TOKEN
        if _MICRO_TIME_PATTERN.fullmatch(text):
            return FIXED_MICRO_TIME
        text = _TIME_PATTERN.sub(FIXED_TIME, text)
        for token in self._tokens:
            text = text.replace(token, FIXED_TOKEN)
        for pattern, replacement in _REPLACEMENTS:
            text = pattern.sub(replacement, text)
        return _UID_PATTERN.sub(lambda match: self._normalize_uid(match[0]), text)

    def _normalize_uid(self, uid: str) -> str:
        return self._uids.setdefault(uid, f"00000000-0000-4000-8000-{len(self._uids) + 1:012}")


def _normalize_ages(table: dict[str, Any]) -> dict[str, Any]:
    rows: list[dict[str, list[Any]]] = table.get("rows") or []
    for row in rows:
        row["cells"] = [
            FIXED_AGE if isinstance(cell, str) and _AGE_PATTERN.fullmatch(cell) else cell for cell in row["cells"]
        ]
    return table


def _list_pairs(value: Any) -> list[tuple[str, Any]]:
    if isinstance(value, dict):
        mapping = cast("dict[str, Any]", value)
        return [*mapping.items(), *(pair for child in mapping.values() for pair in _list_pairs(child))]
    if isinstance(value, list):
        return [pair for child in cast("list[Any]", value) for pair in _list_pairs(child)]
    return []
