"""``python -m tests.e2e.types``: regenerate zktui/demo/storage/types.txt from a real API server's OpenAPI v3.

``--check`` compares with the file instead. ``--documents FOLDER`` needs no server, and reads the documents from a
directory that names them as the Kubernetes sources do (``api/openapi-spec/v3``). The file format is described in
zktui.demo.storage.schema.

Exit codes: 0 success, or no difference; 1 differences or failure; 75 skipped because of a missing requirement.
"""

import argparse
import json
import sys
import tempfile
import textwrap
from collections.abc import Callable
from pathlib import Path
from typing import Any, cast

from tests.e2e import requirements
from tests.e2e.__main__ import EXIT_SKIPPED, build, log_progress, print_stderr, print_stdout
from tests.e2e.cluster import KWOK
from tests.e2e.record import run_api_server
from zktui.demo.storage import schema
from zktui.demo.storage.resources import Resource, group_resources

JsonObject = dict[str, Any]
DocumentReader = Callable[[str], JsonObject]
"""A function that returns the OpenAPI document for a path such as ``apis/apps/v1``."""

TYPES_PATH = Path(schema.__file__).with_name("types.txt")
RENAMED_TYPES = {"discovery.v1.EndpointPort": "SliceEndpointPort"}
"""New names for the types of other groups that clash with a type of the core group."""

SCALARS = {
    "FieldsV1": "any",
    "IntOrString": "intstr",
    "MicroTime": "time",
    "Quantity": "quantity",
    "RawExtension": "any",
    "Time": "time",
}
LINE_WIDTH = 118


class TypeTable:
    """The definition lines of all types that the served kinds use, by type name."""

    def __init__(self) -> None:
        self.lines: dict[str, str] = {}

    def add(self, document: JsonObject, resources: list[Resource]) -> None:
        schemas = cast("JsonObject", document["components"]["schemas"])
        kinds = {resource.kind for resource in resources}
        kinds |= {sub.kind for resource in resources for sub in resource.subresources}
        reviews = {resource.kind for resource in resources if resource.verbs == ("create",)}
        for full_name, definition in schemas.items():
            gvks = definition.get("x-kubernetes-group-version-kind", [])
            # Connection options are sent as query parameters.
            if any(gvk["kind"] in kinds - reviews and not gvk["kind"].endswith("Options") for gvk in gvks):
                self._add_type(full_name, schemas)

    def _add_type(self, full_name: str, schemas: JsonObject) -> str:
        """Add an object type and every type that it uses, and return its name."""
        short_name = full_name.rpartition(".")[2]
        name = next((new_name for suffix, new_name in RENAMED_TYPES.items() if full_name.endswith(suffix)), short_name)
        if short_name in SCALARS:
            return SCALARS[short_name]
        if name not in self.lines:
            self.lines[name] = ""  # the type may be recursive
            definition = schemas[full_name]
            required = set(definition.get("required", []))
            fields = [
                f"{key}:{self._format_field(field, schemas)}{'!' if key in required else ''}"
                for key, field in sorted(definition.get("properties", {}).items())
            ]
            self.lines[name] = f"{name}{_format_atomic_marker(definition)} = {' '.join(fields)}"
        return name

    def _format_field(self, field: JsonObject, schemas: JsonObject) -> str:
        if "allOf" in field:
            field = {**field, **field["allOf"][0]}
        if "$ref" in field:
            replaced = "^" if field.get("x-kubernetes-patch-strategy") == "replace" else ""
            return self._add_type(field["$ref"].rpartition("/")[2], schemas) + replaced
        if field.get("type") == "array":
            return f"[{self._format_field(field['items'], schemas)}]{_format_list_marker(field)}"
        if "additionalProperties" in field:
            return f"{{{self._format_field(field['additionalProperties'], schemas)}}}{_format_atomic_marker(field)}"
        return {"integer": field.get("format", "int64")}.get(field.get("type", ""), field.get("type", "any"))


def _format_atomic_marker(field: JsonObject) -> str:
    return "~" if field.get("x-kubernetes-map-type") == "atomic" else ""


def _format_list_marker(field: JsonObject) -> str:
    """Return the suffix that says how a list's items are identified.

    A strategic merge may have a key that server-side apply lacks.
    """
    list_type, patch_strategy = field.get("x-kubernetes-list-type"), field.get("x-kubernetes-patch-strategy", "")
    keys = field.get("x-kubernetes-list-map-keys") or [*filter(None, [field.get("x-kubernetes-patch-merge-key")])]
    if "merge" in patch_strategy:
        return f"/{','.join(keys)}" + ("~" if list_type == "atomic" else "")
    return f"/{','.join(keys) if list_type == 'map' else ''}?" if list_type in ("map", "set") else ""


def render_types(read: DocumentReader) -> str:
    """Return the full text of types.txt."""
    table = TypeTable()
    for (group, version), resources in group_resources().items():
        table.add(read(f"apis/{group}/{version}" if group else f"api/{version}"), resources)
    wrapper = textwrap.TextWrapper(
        width=LINE_WIDTH, subsequent_indent="  ", break_long_words=False, break_on_hyphens=False
    )
    return "".join(f"{wrapper.fill(table.lines[name])}\n" for name in sorted(table.lines))


def make_folder_reader(folder: Path) -> DocumentReader:
    return lambda path: json.loads((folder / f"{path.replace('/', '__')}_openapi.json").read_text())


def main(argv: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.e2e.types", description=__doc__)
    parser.add_argument("--check", action="store_true", help="compare with the file instead of writing it")
    parser.add_argument("--documents", type=Path, metavar="FOLDER", help="read the documents from FOLDER, not a server")
    args = parser.parse_args(argv)
    if args.documents:
        text = render_types(make_folder_reader(args.documents))
    else:
        requirement = requirements.check_kwok()
        if requirement.missing:
            print_stdout(f"SKIPPED: {requirement.name}: this machine lacks {'; '.join(requirement.missing)}")
            return EXIT_SKIPPED
        build(KWOK)
        with tempfile.TemporaryDirectory(prefix="zktui-types-") as folder, run_api_server(Path(folder)) as plane:
            text = render_types(lambda path: json.loads(plane.kubectl("get", "--raw", f"/openapi/v3/{path}")))
    if not args.check:
        TYPES_PATH.write_text(text, encoding="ascii")
        log_progress(f"{len(text.splitlines())} lines in {TYPES_PATH.name}")
        return 0
    old_lines, new_lines = (set(content.splitlines()) for content in (TYPES_PATH.read_text(encoding="ascii"), text))
    diff_lines = sorted(
        [f"- {line}" for line in old_lines - new_lines] + [f"+ {line}" for line in new_lines - old_lines]
    )
    print_stderr("\n".join(diff_lines) or "no difference")
    return 1 if old_lines != new_lines else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
