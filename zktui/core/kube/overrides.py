"""What people say of a workload, where zktui's own judgement is wrong: by annotations, or by rules of their own.

It is part of each pod and StatefulSet from the moment it is read, so that whatever judges one needs no other source.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from fnmatch import fnmatchcase
from typing import Generic, NamedTuple, TypeVar

T = TypeVar("T")

PREFIX = "zktui/"
"""Of the annotations on a pod template that say the words below."""
WORDS = ("zookeeper", "container", "client-port", "ensemble")

_SHORT_KINDS = {"sts": "statefulset", "deploy": "deployment", "rs": "replicaset", "ds": "daemonset", "po": "pod"}
"""As kubectl abbreviates them."""


class Word(NamedTuple, Generic[T]):
    """One thing that was said, and as it stands where it was written."""

    value: T
    source: str


class Override(NamedTuple):
    """All that was said of one workload. Of what is None nothing was said, and zktui judges by itself."""

    zookeeper: Word[bool] | None = None
    """Whether it runs ZooKeeper servers."""
    container: Word[str] | None = None
    """The container that does."""
    client_port: Word[int] | None = None
    ensemble: Word[str] | None = None
    """Workloads of one namespace that share this name are one ensemble."""
    wrong: tuple[str, ...] = ()
    """What can't be followed, and what was expected."""

    def over(self, weaker: Override) -> Override:
        """What is said here counts, word by word; what is not, as `weaker` says."""
        if weaker is SILENT or self is SILENT:
            return self if weaker is SILENT else weaker
        return Override(
            _stronger(self.zookeeper, weaker.zookeeper),
            _stronger(self.container, weaker.container),
            _stronger(self.client_port, weaker.client_port),
            _stronger(self.ensemble, weaker.ensemble),
            tuple(dict.fromkeys((*self.wrong, *weaker.wrong))),
        )

    @property
    def sources(self) -> tuple[str, ...]:
        """Every word that counts, as it was written."""
        words = (self.zookeeper, self.container, self.client_port, self.ensemble)
        return tuple(word.source for word in words if word is not None)


SILENT = Override()


def _stronger(mine: Word[T] | None, weaker: Word[T] | None) -> Word[T] | None:
    if mine is None or weaker is None:
        return mine or weaker
    return mine if mine.value == weaker.value else Word(mine.value, f"{mine.source}, over {weaker.source}")


def override(said: Mapping[str, object], source: Callable[[str, object], str]) -> Override:
    """Read the words among `said`, text or not. `source` tells people where a word with its value stands.

    Never raises: a word that can't be followed is named in `wrong`, and says nothing.
    """
    wrong: list[str] = []

    def word(key: str, read: Callable[[object], T]) -> Word[T] | None:
        if key not in said:
            return None
        value = said[key]
        try:
            return Word(read(value), source(key, value))
        except ValueError as expected:
            wrong.append(f"{source(key, value)}: expected {expected}")
            return None

    words = word("zookeeper", _yes_or_no), word("container", _name), word("client-port", _port), word("ensemble", _name)
    return Override(*words, tuple(wrong))


def annotated(annotations: Mapping[str, str] | None) -> Override:
    """What the annotations of a pod or of its template say."""
    if not annotations:
        return SILENT
    said = {word: annotations[PREFIX + word] for word in WORDS if PREFIX + word in annotations}
    return override(said, lambda word, value: f"annotation {PREFIX}{word}={value}") if said else SILENT


def _yes_or_no(value: object) -> bool:
    found = {"true": True, "false": False}.get(str(value).strip().lower())
    if found is None:
        raise ValueError("true or false")
    return found


def _port(value: object) -> int:
    text = str(value).strip()
    if not (text.isascii() and text.isdecimal() and len(text) < 6 and 0 < int(text) < 65536):
        raise ValueError("a port from 1 to 65535")
    return int(text)


def _name(value: object) -> str:
    if not isinstance(value, str) or not value.strip():
        raise ValueError("a name")
    return value.strip()


class Rule(NamedTuple):
    """What is said of every workload that it covers. In its patterns `*` stands for any characters."""

    names: tuple[str, ...]
    """As kubectl has them: `statefulset/zk`, or `zk` for any kind."""
    override: Override
    namespace: str = "*"
    context: str = "*"

    def holds_in(self, context: str) -> bool:
        return fnmatchcase(context, self.context)

    def covers(self, namespace: str, kind: str, name: str) -> bool:
        return fnmatchcase(namespace, self.namespace) and any(_is_named(kind, name, each) for each in self.names)


def _is_named(kind: str, name: str, pattern: str) -> bool:
    given, slash, wanted = pattern.rpartition("/")
    if slash:
        # A plural and an API group are said as well: strimzipodsets.core.strimzi.io/zk.
        told = given.lower().partition(".")[0]
        if _SHORT_KINDS.get(told, told).removesuffix("s") != kind.lower().removesuffix("s"):
            return False
    return fnmatchcase(name, wanted)


def ruled(rules: Sequence[Rule], namespace: str, kind: str, name: str) -> Override:
    """What the rules say of one workload. The last one that says a word decides it."""
    found = SILENT
    for rule in rules:
        if rule.covers(namespace, kind, name):
            found = rule.override.over(found) if found is not SILENT else rule.override
    return found
