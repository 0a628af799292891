"""User overrides of ZooKeeper detection, from annotations or from configured rules.

An override is attached to each pod and StatefulSet when it is read, so detection needs no other source.
"""

from collections.abc import Callable, Mapping, Sequence
from fnmatch import fnmatchcase
from typing import NamedTuple

ANNOTATION_PREFIX = "zktui/"
"""The prefix of the pod template annotations that set the `OVERRIDE_KEYS`."""
OVERRIDE_KEYS = ("zookeeper", "container", "client-port", "ensemble")

_SHORT_KINDS = {"sts": "statefulset", "deploy": "deployment", "rs": "replicaset", "ds": "daemonset", "po": "pod"}
"""The short names that kubectl accepts for these kinds."""


class OverrideValue[T](NamedTuple):
    """One overridden value, with a description of where it was set."""

    value: T
    source: str


class Override(NamedTuple):
    """All overrides of one workload. zktui detects each setting that is None by itself."""

    zookeeper: OverrideValue[bool] | None = None
    """Whether the workload runs ZooKeeper servers."""
    container: OverrideValue[str] | None = None
    """The container that runs the server."""
    client_port: OverrideValue[int] | None = None
    ensemble: OverrideValue[str] | None = None
    """Workloads of one namespace that share this name are one ensemble."""
    errors: tuple[str, ...] = ()
    """A message for each invalid value, which includes what was expected."""

    def merge_over(self, base: Override) -> Override:
        """Return these overrides, with each unset field taken from `base`."""
        if base is NO_OVERRIDE:
            return self
        if self is NO_OVERRIDE:
            return base
        return Override(
            zookeeper=_merge_value(self.zookeeper, base.zookeeper),
            container=_merge_value(self.container, base.container),
            client_port=_merge_value(self.client_port, base.client_port),
            ensemble=_merge_value(self.ensemble, base.ensemble),
            errors=tuple(dict.fromkeys((*self.errors, *base.errors))),
        )

    @property
    def sources(self) -> tuple[str, ...]:
        """The source of each value that is set."""
        values = (self.zookeeper, self.container, self.client_port, self.ensemble)
        return tuple(value.source for value in values if value is not None)


NO_OVERRIDE = Override()


def _merge_value[T](preferred: OverrideValue[T] | None, base: OverrideValue[T] | None) -> OverrideValue[T] | None:
    if preferred is None or base is None:
        return preferred or base
    if preferred.value == base.value:
        return preferred
    return OverrideValue(preferred.value, f"{preferred.source}, over {base.source}")


def parse_override(settings: Mapping[str, object], describe_source: Callable[[str, object], str]) -> Override:
    """Parse the `OVERRIDE_KEYS` in `settings`, whose values need not be strings.

    `describe_source` formats where a key and its value were set. Never raises: an invalid value is ignored and reported
    in `errors`.
    """
    errors: list[str] = []

    def parse_key[T](key: str, parse: Callable[[object], T]) -> OverrideValue[T] | None:
        if key not in settings:
            return None
        value = settings[key]
        try:
            return OverrideValue(parse(value), describe_source(key, value))
        except ValueError as expected:
            errors.append(f"{describe_source(key, value)}: expected {expected}")
            return None

    zookeeper = parse_key("zookeeper", _parse_bool)
    container = parse_key("container", _parse_name)
    client_port = parse_key("client-port", _parse_port)
    ensemble = parse_key("ensemble", _parse_name)
    return Override(
        zookeeper=zookeeper, container=container, client_port=client_port, ensemble=ensemble, errors=tuple(errors)
    )


def parse_override_annotations(annotations: Mapping[str, str] | None) -> Override:
    """Return the overrides in the annotations of a pod or a pod template."""
    if not annotations:
        return NO_OVERRIDE
    settings = {
        key: annotations[ANNOTATION_PREFIX + key] for key in OVERRIDE_KEYS if ANNOTATION_PREFIX + key in annotations
    }
    if not settings:
        return NO_OVERRIDE
    return parse_override(settings, lambda key, value: f"annotation {ANNOTATION_PREFIX}{key}={value}")


def _parse_bool(value: object) -> bool:
    parsed = {"true": True, "false": False}.get(str(value).strip().lower())
    if parsed is None:
        raise ValueError("true or false")
    return parsed


def _parse_port(value: object) -> int:
    text = str(value).strip()
    is_short_number = text.isascii() and text.isdecimal() and len(text) < 6
    if not is_short_number or not 0 < int(text) < 65536:
        raise ValueError("a port from 1 to 65535")
    return int(text)


def _parse_name(value: object) -> str:
    if not isinstance(value, str) or not value.strip():
        raise ValueError("a name")
    return value.strip()


class OverrideRule(NamedTuple):
    """An override for every workload that the rule covers. In its patterns, `*` matches any characters."""

    names: tuple[str, ...]
    """Workload patterns in kubectl notation: `statefulset/zk`, or `zk` for any kind."""
    override: Override
    namespace: str = "*"
    context: str = "*"

    def matches_context(self, context: str) -> bool:
        return fnmatchcase(context, self.context)

    def covers(self, namespace: str, kind: str, name: str) -> bool:
        return fnmatchcase(namespace, self.namespace) and any(_matches_workload(kind, name, p) for p in self.names)


def _matches_workload(kind: str, name: str, pattern: str) -> bool:
    kind_part, slash, name_pattern = pattern.rpartition("/")
    if slash:
        # A plural and an API group are accepted too: strimzipodsets.core.strimzi.io/zk.
        pattern_kind = kind_part.lower().partition(".")[0]
        if _SHORT_KINDS.get(pattern_kind, pattern_kind).removesuffix("s") != kind.lower().removesuffix("s"):
            return False
    return fnmatchcase(name, name_pattern)


def apply_override_rules(rules: Sequence[OverrideRule], namespace: str, kind: str, name: str) -> Override:
    """Return the combined overrides of the rules that cover a workload. For each key, the last rule wins."""
    merged = NO_OVERRIDE
    for rule in rules:
        if rule.covers(namespace, kind, name):
            merged = rule.override.merge_over(merged)
    return merged
