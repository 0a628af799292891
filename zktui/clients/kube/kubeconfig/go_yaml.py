"""YAML as kubectl reads it: go-yaml takes other words for numbers and truth values than PyYAML does."""

from __future__ import annotations

import base64
import math
import re
from datetime import datetime
from typing import Any, ClassVar

import yaml
from yaml.composer import Composer
from yaml.scanner import ScannerError

# libyaml, where it is there, takes a tenth of the time, and allows tabs where go-yaml, its port, does.
_LOADER: Any = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
_DUMPER: Any = yaml.SafeDumper
_DIGITS = r"[-+]?(?:0[xX][0-9a-fA-F_]+|0[bB][01_]+|0[oO][0-7_]+|[0-9][0-9_]*)"
_FLOAT = (
    r"[-+]?(?:\.[0-9][0-9_]*|[0-9][0-9_]*(?:\.[0-9_]*)?)(?:[eE][-+]?[0-9]+)?|[-+]?\.(?:inf|Inf|INF)|\.(?:nan|NaN|NAN)"
)
_TRUE = ("y", "yes", "on", "true")
_WORDS = "|".join(form for word in (*_TRUE, "n", "no", "off", "false") for form in (word, word.title(), word.upper()))
_RESOLVERS = (
    ("bool", _WORDS, "yYnNtTfFoO"),
    ("int", _DIGITS, "-+0123456789"),
    ("float", _FLOAT, "-+.0123456789"),
    ("merge", "<<", "<"),
    ("null", "~|null|Null|NULL|", ["~", "n", "N", ""]),
)
"""Dates, and times such as 12:30:45, stay text."""


DEEPEST, MOST_ALIASED = 100, 400_000
"""Levels of nesting, and values that aliases may stand for. Both count with the aliases written out."""
_COMPOSER: Any = Composer


class Unusable(yaml.YAMLError):
    """Well-formed, but refused. Its text quotes nothing of the document."""


class _Composer(_COMPOSER):
    """Nodes from a parser's events, within limits. An anchor may be defined again, as in files pasted together."""

    def __init__(self, parser: Any) -> None:
        for name in ("check_event", "peek_event", "get_event", "resolve", "descend_resolver", "ascend_resolver"):
            setattr(self, name, getattr(parser, name))
        self._parser = parser
        self.anchors: dict[str, Any] = {}
        self._extents: dict[int, tuple[int, int]] = {}
        """Values and levels of each node that is complete, by its id."""
        self._aliased = 0

    def compose_node(self, parent: Any, index: Any) -> Any:
        event = self._parser.peek_event()
        alias = isinstance(event, yaml.AliasEvent)
        if not alias:
            self.anchors.pop(event.anchor, None)
        node = _COMPOSER.compose_node(self, parent, index)
        if not alias:
            self._extents[id(node)] = self._extent(node)
        elif id(node) not in self._extents:
            raise Unusable("an anchor contains itself")
        else:
            self._aliased += self._extents[id(node)][0]
            if self._aliased > MOST_ALIASED:
                raise Unusable("its aliases stand for too many values")
        return node

    def _extent(self, node: Any) -> tuple[int, int]:
        if node.id == "scalar" or not node.value:
            return 1, 1
        children = node.value if node.id == "sequence" else [half for pair in node.value for half in pair]
        values, levels = zip(*(self._extents[id(child)] for child in children), strict=True)
        if max(levels) >= DEEPEST:
            raise RecursionError
        return 1 + sum(values), 1 + max(levels)


class _Loader(_LOADER):
    yaml_implicit_resolvers: ClassVar[dict[str, Any]] = {}
    yaml_constructors: ClassVar[dict[str, Any]] = {}


class _Dumper(_DUMPER):
    """Quotes what go-yaml would take for something else than text."""

    yaml_implicit_resolvers: ClassVar[dict[str, Any]] = {}


_KINDS: tuple[Any, ...] = (_Loader, _Dumper)
for _name, _pattern, _first in _RESOLVERS:
    for _kind in _KINDS:
        _kind.add_implicit_resolver(f"tag:yaml.org,2002:{_name}", re.compile(f"^(?:{_pattern})$"), list(_first))


def _truth(loader: Any, node: Any) -> bool:
    text = loader.construct_scalar(node)
    if not re.fullmatch(_WORDS, text):
        raise ValueError
    return text.lower() in _TRUE


def _whole(loader: Any, node: Any) -> int | float:
    text = loader.construct_scalar(node).replace("_", "")
    try:
        return int(text, 8 if re.match(r"[-+]?0[0-7]+$", text) else 0)
    except ValueError:
        return float(text)  # 0999 is no octal number


def _fraction(loader: Any, node: Any) -> float | str:
    """What is too large for a number stays text: 12e4567, the hash of a commit."""
    text = loader.construct_scalar(node)
    if text.lower().endswith(("inf", "nan")):
        raise Unusable(".inf and .nan need quotes")
    value = float(text.replace("_", ""))
    return text if math.isinf(value) else value


def _moment(loader: Any, node: Any) -> str:
    text = loader.construct_scalar(node)
    datetime.fromisoformat(text)
    return text


def _binary(loader: Any, node: Any) -> str:
    return base64.b64decode(loader.construct_scalar(node)).decode()


def _text(loader: Any, _tag: str, node: Any) -> Any:
    """Text, a list or a mapping, whatever its tag."""
    if isinstance(node, yaml.ScalarNode):
        return loader.construct_scalar(node)
    return loader.construct_sequence(node) if isinstance(node, yaml.SequenceNode) else loader.construct_mapping(node)


_Loader.add_constructor("tag:yaml.org,2002:bool", _truth)
_Loader.add_constructor("tag:yaml.org,2002:int", _whole)
_Loader.add_constructor("tag:yaml.org,2002:float", _fraction)
_Loader.add_constructor("tag:yaml.org,2002:binary", _binary)
_Loader.add_constructor("tag:yaml.org,2002:timestamp", _moment)
_Loader.add_constructor("tag:yaml.org,2002:null", _LOADER.construct_yaml_null)
_Loader.add_multi_constructor("", _text)


def load(data: bytes) -> Any:
    """The first document; None where there is none. Raises yaml.YAMLError, whose text may quote the document."""
    loader: Any = _Loader(data)
    try:
        composer: Any = loader if _is_simple(data) else _Composer(loader)
        return loader.construct_document(composer.get_node()) if composer.check_node() else None
    except RecursionError:
        raise Unusable("it is nested too deeply") from None
    except ScannerError as error:
        # Newer builds of libyaml have a depth limit of their own, and reach it first.
        if "nesting depth" in (error.problem or ""):
            raise Unusable("it is nested too deeply") from None
        raise
    except (ValueError, TypeError):
        raise Unusable("a value does not fit its tag") from None
    finally:
        loader.dispose()


def _is_simple(data: bytes) -> bool:
    """Safe for libyaml's faster composer: no anchors, and too few openings to overflow the C stack."""
    return b"&" not in data and sum(map(data.count, b"[{-:?")) < 4000


def dump(tree: Any) -> str:
    return yaml.dump(tree, Dumper=_Dumper, sort_keys=False, allow_unicode=True)
