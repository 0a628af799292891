"""Tests for the result of a deploy that ended at its first object."""

from zktui.cli.handlers.document import format_document
from zktui.operations.rollout.apply import ApplyResult, ApplyStatus
from zktui.operations.rollout.deploy import DeployPlan, DeployResult
from zktui.operations.rollout.deploy_documents import build_deploy_result
from zktui.operations.rollout.manifest import DeploySpec


def test_failure_at_the_first_object(snapshot):
    plan = DeployPlan(DeploySpec("default"), results=(ApplyResult("service/zk-hs", {}, ApplyStatus.CREATED),))
    for status in (ApplyStatus.REFUSED, ApplyStatus.UNKNOWN):
        result = DeployResult((ApplyResult("service/zk-hs", {}, status, error="etcd is down"),))
        assert snapshot(name=status.value) == format_document(build_deploy_result(plan, result).document)
