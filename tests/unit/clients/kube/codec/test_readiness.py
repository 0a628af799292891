"""Tests for the times of a pod's Ready condition."""

import json

import pytest

from zktui.clients.kube.codec import structs
from zktui.clients.kube.codec.decode import decode_pod


@pytest.mark.parametrize(("status", "unready_since"), [("True", None), ("False", 60.0), ("Unknown", 60.0)])
def test_loss_of_readiness_has_a_time(status, unready_since):
    condition = {"type": "Ready", "status": status, "lastTransitionTime": "1970-01-01T00:01:00Z"}
    document = json.dumps({"metadata": {"name": "zk-0"}, "status": {"conditions": [condition]}})
    assert decode_pod(structs.get_decoder(structs.Pod).decode(document)).unready_since == unready_since
