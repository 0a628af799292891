import re

import pytest

from zktui.core.interfaces import DEMO_CONTEXTS
from zktui.demo.cluster import load_manifest, with_ensemble_name
from zktui.demo.name_schemes import CONTEXT_NAMES, NAME_SCHEMES


@pytest.mark.parametrize(
    ("scheme", "pattern"),
    [
        ("eks", r"ip-10-0-\d{1,3}-\d{1,3}\.eu-west-1\.compute\.internal"),
        ("gke", r"gke-prod-europe-west1-kafka-highmem-pool-7f3a9c1e-[a-z0-9]{4}"),
    ],
)
def test_node_names_never_repeat(scheme, pattern):
    names = {NAME_SCHEMES[scheme].format_node_name(number) for number in range(1, 10_001)}
    assert len(names) == 10_000
    assert all(re.fullmatch(pattern, name) for name in names)


def test_clients_recognize_exactly_the_contexts_of_the_demo():
    assert CONTEXT_NAMES == DEMO_CONTEXTS


def test_default_ensemble_name_leaves_the_manifest_unchanged():
    assert with_ensemble_name(load_manifest(), "zk") == load_manifest()
