"""How -n, -A, --ensemble and a StatefulSet's name combine into one target."""

import pytest

from zktui.config.settings import Settings, resolve_target
from zktui.core.interfaces import ClusterContext
from zktui.util.errors import UsageError


@pytest.mark.parametrize(
    ("settings", "name", "namespace", "statefulset"),
    [
        (Settings(), "", None, ""),
        (Settings(ensemble="zk"), "sts/zk", None, "zk"),
        (Settings(ensemble="a/zk"), "", "a", ""),
        (Settings(namespace="a", ensemble="a/zk"), "a/zk", "a", "zk"),
        (Settings(all_namespaces=True, ensemble="a/zk"), "statefulset.apps/zk", "a", "zk"),
        (Settings(all_namespaces=True), "a/zk", "a", "zk"),
    ],
)
def test_namespace_comes_from_any_argument(
    settings: Settings, name: str, namespace: str | None, statefulset: str
) -> None:
    resolved = resolve_target(settings, name)
    assert (resolved.namespace, resolved.statefulset) == (namespace, statefulset)


@pytest.mark.parametrize(
    ("settings", "name"),
    [
        (Settings(namespace="a", all_namespaces=True), ""),
        (Settings(namespace="a", ensemble="b/zk"), ""),
        (Settings(namespace="a"), "b/zk"),
        (Settings(all_namespaces=True, ensemble="a/zk"), "b/zk"),
        *((Settings(ensemble=value), "zk") for value in ("", "/zk", "a/", "a/b/zk")),
        (Settings(), "sts/"),
    ],
)
def test_conflict_or_malformed_name_is_usage_error(settings: Settings, name: str) -> None:
    with pytest.raises(UsageError, match="Nothing was changed"):
        resolve_target(settings, name)


def test_child_process_gets_the_flags_as_they_were_given() -> None:
    settings = resolve_target(Settings(all_namespaces=True, ensemble="a/zk"))
    context = ClusterContext(name="", cluster="", server="", user="", namespace="a")
    assert settings.to_flags(context) == ["--ensemble=a/zk", "--all-namespaces"]
