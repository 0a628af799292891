"""Tests that only one module uses a library's private API, and that the library's minor version is capped."""

import ast
import importlib
import importlib.metadata
import inspect
import re
import sys
import tomllib
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from types import ModuleType

import pytest
from packaging.requirements import Requirement
from packaging.version import Version

ROOT = Path(__file__).parents[2]
ADAPTERS = {
    "textual": "zktui.tui.support.textual_internals",
    "kazoo": "zktui.clients.zookeeper.protocol.kazoo_client",
    "textual_serve": "zktui.cli.web",
    "argparse": "zktui.cli.arguments",
}
LIBRARIES = (*ADAPTERS, "rich")
NAMED_TUPLE_API = {"_replace", "_asdict", "_fields", "_make"}

PRIVATE_NAME_REGEX = r"_{1,2}[a-zA-Z]\w*\b(?<!__)"
MEMBER_PATTERN = re.compile(rf"(?:\.|^ +(?:async )?def |^    (?=\w+ ?[:=]))({PRIVATE_NAME_REGEX})", re.MULTILINE)
"""Matches a private attribute access, method definition or class variable."""
OWN_MEMBER_PATTERN = re.compile(
    rf"(?:\b(?:self|cls|super\(\))\.|^    (?:(?:async )?def )?)({PRIVATE_NAME_REGEX})", re.MULTILINE
)
"""Matches the same in the body of a top-level class, but only accesses on the class's own instance."""


def is_private(name: str) -> bool:
    return re.fullmatch(PRIVATE_NAME_REGEX, name) is not None


def is_private_global(node: ast.Attribute, library: str) -> bool:
    return isinstance(node.value, ast.Name) and node.value.id == library and is_private(node.attr)


@cache
def find_library_members(library: str) -> frozenset[str]:
    """Return the private members of all the library's classes."""
    file = Path(inspect.getfile(importlib.import_module(library)))
    paths = file.parent.rglob("*.py") if file.name == "__init__.py" else [file]
    sources = (path.read_text() for path in paths if "tests" not in path.parts[-3:])
    return frozenset(name for source in sources for name in MEMBER_PATTERN.findall(source)) - NAMED_TUPLE_API


@cache
def find_class_members(cls: type) -> frozenset[str]:
    """Return the private members that the class defines, or uses on itself."""
    path = Path(inspect.getfile(cls))
    node = next(node for node in parse(path) if isinstance(node, ast.ClassDef) and node.name == cls.__name__)
    body = "\n".join(path.read_text().splitlines()[node.lineno : node.end_lineno])
    return frozenset(OWN_MEMBER_PATTERN.findall(body))


@cache
def parse(path: Path) -> list[ast.AST]:
    """Return the nodes that can name a private member."""
    kinds = (ast.Import, ast.ImportFrom, ast.Attribute, ast.Constant, ast.ClassDef)
    return [node for node in ast.walk(ast.parse(path.read_text())) if isinstance(node, kinds)]


def get_package(cls: type) -> str:
    return cls.__module__.partition(".")[0]


def list_own_classes(module: ModuleType) -> list[type]:
    return [cls for cls in vars(module).values() if inspect.isclass(cls) and cls.__module__ == module.__name__]


def find_imports(module: ModuleType, library: str) -> Iterator[str]:
    for node in parse(Path(inspect.getfile(module))):
        if isinstance(node, ast.Import | ast.ImportFrom):
            prefix = f"{node.module}." if isinstance(node, ast.ImportFrom) else ""
            for name in (prefix + alias.name for alias in node.names):
                if name.startswith(f"{library}.") and any(map(is_private, name.split("."))):
                    yield f"{module.__name__}:{node.lineno} imports {name}"


def find_accesses(module: ModuleType, library: str) -> Iterator[str]:
    """Find the library's private names on other objects, and in strings as `getattr` and `vars` take them.

    Types are unknown here, so this goes by name. `find_inherited` covers `self` and `super()`.
    """
    own_methods = {name for cls in list_own_classes(module) for name in vars(cls)}
    for node in parse(Path(inspect.getfile(module))):
        if (
            isinstance(node, ast.Attribute)
            and (node.attr in find_library_members(library) or is_private_global(node, library))
            and node.attr not in own_methods
        ):
            owner = ast.unparse(node.value)
            is_standard_module = owner in sys.stdlib_module_names and inspect.ismodule(vars(module).get(owner))
            if owner == library or (owner not in ("self", "cls", "super()") and not is_standard_module):
                yield f"{module.__name__}:{node.lineno} accesses {ast.unparse(node)}"
        elif isinstance(node, ast.Constant) and node.value in find_library_members(library):
            yield f"{module.__name__}:{node.lineno} names {node.value}"


def find_inherited(module: ModuleType, library: str) -> Iterator[str]:
    """Find overrides, uses and accidental reuse of a base class's private members, also in mixins."""
    for cls in list_own_classes(module):
        inherited = {name for base in cls.__mro__ if get_package(base) == library for name in find_class_members(base)}
        for base in cls.__mro__:
            if inherited and get_package(base) == "zktui" and base.__module__ != ADAPTERS.get(library):
                for name in find_class_members(base) & inherited:
                    yield f"{base.__module__}.{base.__name__} overrides or uses {name}"


@pytest.fixture(scope="module")
def modules() -> Iterator[list[ModuleType]]:
    paths = (path.relative_to(ROOT).with_suffix("") for path in ROOT.glob("zktui/**/*.py"))
    yield [importlib.import_module(".".join(path.parts).removesuffix(".__init__")) for path in paths]
    parse.cache_clear()


@pytest.mark.slow  # parses all of zktui
@pytest.mark.parametrize("library", LIBRARIES)
def test_only_adapter_uses_private_apis(modules: list[ModuleType], library: str) -> None:
    uses = {
        use
        for module in modules
        if module.__name__ != ADAPTERS.get(library)
        for find in (find_imports, find_accesses, find_inherited)
        for use in find(module, library)
    }
    assert not uses, "\n".join([f"Private parts of {library}:", *sorted(uses)])


@pytest.mark.parametrize("library", sorted(ADAPTERS.keys() - sys.stdlib_module_names))
def test_version_cap_excludes_newer_minor_versions(library: str) -> None:
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    requirements = map(Requirement, [*project["dependencies"], *project["optional-dependencies"]["web"]])
    requirement = next(requirement for requirement in requirements if requirement.name == library.replace("_", "-"))
    installed = Version(importlib.metadata.version(requirement.name))
    assert installed in requirement.specifier
    caps = [Version(specifier.version) for specifier in requirement.specifier if specifier.operator == "<"]
    assert caps == [Version(f"{installed.major}.{installed.minor + 1}")]
