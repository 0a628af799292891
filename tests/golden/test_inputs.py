"""Pins the names that users type and that zktui reads: flags, settings, keys and the fields of foreign formats."""

import argparse
import ast
import importlib
import pkgutil
import re
from pathlib import Path

import msgspec.inspect
import pytest
from textual.binding import Binding

import zktui
from tests.golden.compare import assert_golden
from zktui.cli.handlers.check import parse_chapters
from zktui.cli.parser import build_parser
from zktui.clients.kube.api.dynamic_client import _ListPage
from zktui.clients.kube.api.resources import BUDGETS, CLAIMS, CSI_NODES, LEASES, NODES, PODS, STATEFULSETS, VOLUMES
from zktui.clients.kube.auth.exec_plugin import _ExecCredential
from zktui.clients.kube.codec.structs import AccessReview, ApiResourceList, ListPage, Status, VersionInfo, WatchEvent
from zktui.clients.kube.kubeconfig.schema import _Config
from zktui.clients.zookeeper.membership.data_dirs import _AdminConfiguration
from zktui.config.loader import read_config
from zktui.core.zookeeper.ensemble_health import HealthFault
from zktui.demo.__main__ import build_parser as build_demo_parser
from zktui.operations.checks.model import Chapter
from zktui.safety.model.finding import Finding
from zktui.tui.ensemble.members import EnsemblePane
from zktui.tui.support.theme import THEMES
from zktui.tui.znodes.forms import CREATE_MODES
from zktui.util.errors import UsageError

LITERALS = {
    "environment variable": r"(ZKTUI|XDG|KUBERNETES)_[A-Z_]+|KUBECONFIG|POD_NAMESPACE|NO_COLOR|VISUAL|EDITOR|\w+_HOME",
    "annotation, label or format": r"zktui(\.demo)?/[a-z0-9/-]*",
    "Event reason": r"Zktui[A-Z][a-z]+ed",
    "check code": r"(configuration|deploy|discovery|identity|logging|maintenance|nodes|process|process-failure|sanity"
    r"|storage)\.[a-z-]+[a-z]",
}


def list_arguments(command, command_parser):
    """Yield the arguments of a command and its subcommands. The common flags are listed for each that takes them."""
    arguments = []
    for action in command_parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            for name, subparser in action.choices.items():
                yield from list_arguments(f"{command} {name}", subparser)
        else:
            name = "/".join(action.option_strings) or action.metavar or action.dest
            choices = f"={{{','.join(map(str, action.choices))}}}" if action.choices else ""
            arguments.append(name + (choices or "=" * bool(action.option_strings and action.nargs != 0)))
    yield f"{command}: {' '.join(sorted(arguments))}"


def test_commands_and_flags():
    assert_golden(
        "flags", [*list_arguments("zktui", build_parser()), *list_arguments("demo server", build_demo_parser())]
    )


def list_suggestions(warnings):
    """Return the names that a warning about an unknown name offers instead."""
    (warning,) = warnings
    return re.search(r"\(known: (.*?)\)", warning)[1].split(", ")


def test_settings(tmp_path):
    file = tmp_path / "config.toml"
    lines = [f"theme: {theme.name}" for theme in THEMES] + [f"znode mode: {mode}" for mode in CREATE_MODES]
    lines += [f"column: {name}" for name in list_suggestions(EnsemblePane(("?",)).warnings)]
    for section in ("", "[screen]", "[[context]]", "[[workload]]"):
        file.write_text(f"{section}\nqqq = 1\n" + 'name = "a"\n' * section.startswith("[["))
        lines += [f"{section or 'section'}: {key}" for key in list_suggestions(read_config(file).warnings)]
    with pytest.raises(UsageError) as refusal:
        parse_chapters(["?"])
    chapters = re.findall(r"\d+ [a-z-]+", refusal.value.hint)
    assert len(chapters) == len(Chapter)
    assert_golden("settings", lines + [f"chapter: {chapter}" for chapter in chapters])


def read_constants(module):
    """Return the module-level names to which a literal is assigned, with their values."""
    return {
        target.id: node.value.value
        for node in module.body
        if isinstance(node, ast.Assign) and isinstance(node.value, ast.Constant)
        for target in node.targets
        if isinstance(target, ast.Name)
    }


FINDING_PACKAGES = ("safety/", "maintenance/model/", "maintenance/planner/", "maintenance/rules/")
CODE_POSITIONS = {Finding.__name__: 3, Finding.to_acknowledge.__qualname__: 3, Finding.to_block.__qualname__: 0}


def list_finding_codes(call, constants):
    """Yield the code, as `--acknowledge` takes it, if a call constructs a finding from a literal or a constant."""
    if (position := CODE_POSITIONS.get(ast.unparse(call.func))) is not None:
        keywords = (keyword.value for keyword in call.keywords if keyword.arg == "code")
        arguments = [*call.args[position : position + 1], *keywords]
        for argument in arguments:
            if isinstance(argument, ast.Constant):
                yield argument.value
            elif isinstance(argument, ast.Name) and argument.id in constants:
                yield constants[argument.id]


@pytest.mark.slow
def test_literals():
    """No small sample shows all of these names, so they are collected from the source."""
    strings = set()
    lines = {f"finding code: {fault}" for fault in HealthFault}
    root = Path(zktui.__file__).parent
    for file in root.rglob("*.py"):
        module = ast.parse(file.read_bytes())
        constants = read_constants(module)
        if file.relative_to(root).as_posix().startswith(FINDING_PACKAGES):
            codes = (code for name, code in constants.items() if name.endswith("_CODE") and isinstance(code, str))
            lines.update(f"finding code: {code}" for code in codes)
        for node in ast.walk(module):
            if isinstance(node, ast.Constant) and isinstance(node.value, str):
                strings.add(node.value)
            elif isinstance(node, ast.Call):
                lines.update(f"finding code: {code}" for code in list_finding_codes(node, constants))
    for label, pattern in LITERALS.items():
        lines.update(f"{label}: {string}" for string in filter(re.compile(pattern).fullmatch, strings))
    assert_golden("literals", lines)


def test_key_bindings():
    """Each line holds the keys of one widget or screen."""
    names = [module.name for module in pkgutil.walk_packages(zktui.__path__, "zktui.")]
    widgets = {
        value
        for name in names
        if "demo" not in name
        for value in vars(importlib.import_module(name)).values()
        if isinstance(value, type) and value.__module__ == name and vars(value).get("BINDINGS")
    }
    keys = [sorted(binding.key for binding in Binding.make_bindings(widget.BINDINGS)) for widget in widgets]
    assert_golden("key-bindings", map(" ".join, keys))


def list_decoded_keys(info, path=""):
    """Yield, for each object that msgspec decodes into a Struct, its path and the keys that are read."""
    if isinstance(info, msgspec.inspect.StructType):
        yield f"{path or '.'} {' '.join(sorted(field.encode_name for field in info.fields))}"
        for field in info.fields:
            yield from list_decoded_keys(field.type, f"{path}.{field.encode_name}")
    elif isinstance(info, msgspec.inspect.UnionType):
        for member in info.types:
            yield from list_decoded_keys(member, path)
    elif isinstance(info, msgspec.inspect.CollectionType):
        yield from list_decoded_keys(info.item_type, f"{path}[]")
    elif isinstance(info, msgspec.inspect.DictType):
        yield from list_decoded_keys(info.value_type, f"{path}.*")


def test_fields_of_foreign_formats():
    """These keys are derived from field names, and a renamed field would silently keep its default."""
    resources = (BUDGETS, CLAIMS, CSI_NODES, LEASES, NODES, PODS, STATEFULSETS, VOLUMES)
    formats = {resource.api.plural: resource.wire_type for resource in resources} | {
        "access review": AccessReview,
        "admin server configuration": _AdminConfiguration,
        "api status": Status,
        "api version": VersionInfo,
        "discovery": ApiResourceList,
        "exec credential": _ExecCredential,
        "kubeconfig": _Config,
        "typed list": ListPage[int],
        "untyped list": _ListPage,
        "watch event": WatchEvent,
    }
    infos = {label: msgspec.inspect.type_info(struct) for label, struct in formats.items()}
    assert_golden("decoded", [f"{label}: {line}" for label, info in infos.items() for line in list_decoded_keys(info)])
