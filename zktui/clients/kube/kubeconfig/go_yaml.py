"""Reads and writes YAML like kubectl, whose go-yaml recognizes different numbers and booleans than PyYAML."""

import base64
import math
import re
from datetime import datetime
from typing import Any, ClassVar

import yaml
from yaml.composer import Composer
from yaml.scanner import ScannerError

# libyaml, if available, is ten times faster, and allows tabs in the same places as go-yaml, which is a port of it.
_LOADER: Any = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
_DUMPER: Any = yaml.SafeDumper
_INT_PATTERN = r"[-+]?(?:0[xX][0-9a-fA-F_]+|0[bB][01_]+|0[oO][0-7_]+|[0-9][0-9_]*)"
_FLOAT_PATTERN = (
    r"[-+]?(?:\.[0-9][0-9_]*|[0-9][0-9_]*(?:\.[0-9_]*)?)(?:[eE][-+]?[0-9]+)?|[-+]?\.(?:inf|Inf|INF)|\.(?:nan|NaN|NAN)"
)
_TRUE_WORDS = ("y", "yes", "on", "true")
_BOOL_PATTERN = "|".join(
    form for word in (*_TRUE_WORDS, "n", "no", "off", "false") for form in (word, word.title(), word.upper())
)
_RESOLVERS = (
    ("bool", _BOOL_PATTERN, "yYnNtTfFoO"),
    ("int", _INT_PATTERN, "-+0123456789"),
    ("float", _FLOAT_PATTERN, "-+.0123456789"),
    ("merge", "<<", "<"),
    ("null", "~|null|Null|NULL|", ["~", "n", "N", ""]),
)
"""The implicit type resolvers. Dates, and times such as 12:30:45, remain strings."""


MAX_DEPTH = 100
"""The limit on nesting depth, after alias expansion."""
MAX_VALUES = 400_000
"""The limit on the number of keys and values, each of which takes far more time and memory than its few bytes."""
MAX_ALIASED_VALUES = 400_000
"""The limit on the number of values that aliases stand for, after alias expansion."""
_COMPOSER: Any = Composer


class UnsupportedYamlError(yaml.YAMLError):
    """A well-formed document that is rejected. The message never quotes the document."""


class _Composer(_COMPOSER):
    """Builds nodes from parser events while enforcing the limits.

    An anchor may be redefined, as happens in concatenated files.
    """

    def __init__(self, parser: Any) -> None:
        for name in ("check_event", "peek_event", "get_event", "resolve", "descend_resolver", "ascend_resolver"):
            setattr(self, name, getattr(parser, name))
        self._parser = parser
        self.anchors: dict[str, Any] = {}
        self._extents: dict[int, tuple[int, int]] = {}
        """The value count and the depth of each completed node, keyed by `id`."""
        self._aliased_values = 0

    def compose_node(self, parent: Any, index: Any) -> Any:
        event = self._parser.peek_event()
        if isinstance(event, yaml.AliasEvent):
            node = _COMPOSER.compose_node(self, parent, index)
            self._count_alias(node)
            return node

        self.anchors.pop(event.anchor, None)
        node = _COMPOSER.compose_node(self, parent, index)
        self._extents[id(node)] = self._measure_extent(node)
        if len(self._extents) > MAX_VALUES:
            raise UnsupportedYamlError(f"it has more than {MAX_VALUES:,} values")
        return node

    def _count_alias(self, target: Any) -> None:
        if id(target) not in self._extents:
            raise UnsupportedYamlError("an anchor contains itself")
        value_count, _ = self._extents[id(target)]
        self._aliased_values += value_count
        if self._aliased_values > MAX_ALIASED_VALUES:
            raise UnsupportedYamlError("aliases expand to too many values")

    def _measure_extent(self, node: Any) -> tuple[int, int]:
        """Return the node's value count and depth. Raises `RecursionError` beyond `MAX_DEPTH`."""
        if node.id == "scalar" or not node.value:
            return 1, 1
        children = node.value if node.id == "sequence" else [part for pair in node.value for part in pair]
        value_count = 1
        depth = 1
        for child in children:
            child_count, child_depth = self._extents[id(child)]
            value_count += child_count
            depth = max(depth, 1 + child_depth)
        if depth > MAX_DEPTH:
            raise RecursionError
        return value_count, depth


class _Loader(_LOADER):
    yaml_implicit_resolvers: ClassVar[dict[str, Any]] = {}
    yaml_constructors: ClassVar[dict[str, Any]] = {}


class _Dumper(_DUMPER):
    """A dumper that quotes any string that go-yaml would read as another type."""

    yaml_implicit_resolvers: ClassVar[dict[str, Any]] = {}


_RESOLVER_CLASSES: tuple[Any, ...] = (_Loader, _Dumper)
for _name, _pattern, _first_chars in _RESOLVERS:
    for _cls in _RESOLVER_CLASSES:
        _cls.add_implicit_resolver(f"tag:yaml.org,2002:{_name}", re.compile(f"^(?:{_pattern})$"), list(_first_chars))


def _construct_bool(loader: Any, node: Any) -> bool:
    text = loader.construct_scalar(node)
    if not re.fullmatch(_BOOL_PATTERN, text):
        raise ValueError
    return text.lower() in _TRUE_WORDS


def _construct_int(loader: Any, node: Any) -> int | float:
    text = loader.construct_scalar(node).replace("_", "")
    is_octal = re.match(r"[-+]?0[0-7]+$", text)
    try:
        return int(text, base=8 if is_octal else 0)
    except ValueError:
        return float(text)  # 0999 is not octal


def _construct_float(loader: Any, node: Any) -> float | str:
    """Construct a float. A value that overflows remains a string, such as the commit hash 12e4567."""
    text = loader.construct_scalar(node)
    if text.lower().endswith(("inf", "nan")):
        raise UnsupportedYamlError(".inf and .nan need quotes")
    value = float(text.replace("_", ""))
    return text if math.isinf(value) else value


def _construct_timestamp(loader: Any, node: Any) -> str:
    text = loader.construct_scalar(node)
    datetime.fromisoformat(text)  # Raises ValueError if the text is no timestamp.
    return text


def _construct_binary(loader: Any, node: Any) -> str:
    return base64.b64decode(loader.construct_scalar(node)).decode()


def _construct_untyped(loader: Any, _tag: str, node: Any) -> Any:
    """Construct a string, list or mapping, ignoring the node's tag."""
    if isinstance(node, yaml.ScalarNode):
        return loader.construct_scalar(node)
    return loader.construct_sequence(node) if isinstance(node, yaml.SequenceNode) else loader.construct_mapping(node)


_Loader.add_constructor("tag:yaml.org,2002:bool", _construct_bool)
_Loader.add_constructor("tag:yaml.org,2002:int", _construct_int)
_Loader.add_constructor("tag:yaml.org,2002:float", _construct_float)
_Loader.add_constructor("tag:yaml.org,2002:binary", _construct_binary)
_Loader.add_constructor("tag:yaml.org,2002:timestamp", _construct_timestamp)
_Loader.add_constructor("tag:yaml.org,2002:null", _LOADER.construct_yaml_null)
_Loader.add_multi_constructor("", _construct_untyped)


def load(data: bytes) -> Any:
    """Return the first document, or None if there is none. Raises `yaml.YAMLError`, which may quote the document."""
    loader: Any = _Loader(data)
    try:
        composer: Any = loader if _is_simple(data) else _Composer(loader)
        return loader.construct_document(composer.get_node()) if composer.check_node() else None
    except RecursionError:
        raise UnsupportedYamlError("nested too deeply") from None
    except ScannerError as error:
        # Newer builds of libyaml have a depth limit of their own, and reach it first.
        if "nesting depth" in (error.problem or ""):
            raise UnsupportedYamlError("nested too deeply") from None
        raise
    except ValueError, TypeError:
        raise UnsupportedYamlError("a value does not match its tag") from None
    finally:
        loader.dispose()


def _is_simple(data: bytes) -> bool:
    """Return whether libyaml's faster composer is safe: no anchors, and too few values to overflow the C stack."""
    if b"&" in data:
        return False
    indicator_count = sum(data.count(indicator) for indicator in b"[{-:?,")
    return indicator_count < 4000


def dump(document: Any) -> str:
    return yaml.dump(document, Dumper=_Dumper, sort_keys=False, allow_unicode=True)
