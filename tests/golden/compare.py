"""Reduces JSON documents to their names, and compares names with a golden file."""

import difflib
import json
import os
from pathlib import Path

NAMES = Path(__file__).parent / "names"
PINNED_VALUES = frozenset({"apiVersion", "code", "do", "format", "kind", "outcome", "reason", "result", "status", "v"})
"""Keys whose values identify something for a program. `enums.txt` lists the values of the other enumerated keys."""


def parse_documents(output):
    """Return the JSON documents in a text, whether they are indented or one on each line."""
    documents, decoder = [], json.JSONDecoder()
    while output := output.lstrip():
        document, end = decoder.raw_decode(output)
        documents.append(document)
        output = output[end:]
    assert documents, "no JSON was written"
    return documents


def list_key_paths(value, path=""):
    """Yield the path of every leaf as jq writes it, with the value if it is pinned."""
    if isinstance(value, dict) and value:
        for key, child in value.items():
            if key in PINNED_VALUES and isinstance(child, str | int):
                yield f"{path}.{key} = {child}"
            else:
                yield from list_key_paths(child, f"{path}.{key}")
    elif isinstance(value, list) and any(isinstance(item, dict) for item in value):
        for item in value:
            yield from list_key_paths(item, f"{path}[]")
    else:
        yield path


def describe_documents(label, documents):
    """Return the key paths of all documents, each prefixed by the label and the kind of its document."""
    lines = set()
    for document in json.loads(json.dumps(documents)):
        prefix = f"{label} {document.pop('kind', '')}".strip()
        lines.update(f"{prefix}: {path}" for path in list_key_paths(document))
    assert lines, f"{label} has no documents"
    return lines


def assert_golden(name, lines):
    """Compare lines, in any order, with `names/NAME.txt`. With UPDATE_GOLDEN=1, write that file first."""
    file, actual = NAMES / f"{name}.txt", sorted(lines)
    if os.environ.get("UPDATE_GOLDEN") == "1":
        file.write_text("".join(f"{line}\n" for line in actual), "utf-8")
    difference = list(difflib.unified_diff(file.read_text("utf-8").splitlines(), actual, n=0, lineterm=""))
    assert not difference, "\n".join([f"Public names differ from {file.name}:", *difference[2:]])
