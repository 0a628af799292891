"""The warning about an operator or a GitOps controller, in the preview of every kind of rollout."""

import json
import shlex

import pytest

from tests.unit.core.builders import make_storage
from tests.unit.operations.rollout.helpers import (
    DEPLOY_SPEC,
    FakeApplyClient,
    make_service,
    make_service_with_client,
)
from tests.unit.operations.rollout.other_writers import PRAVEGA, make_managed_simulator, owned_by
from tests.unit.operations.rollout.simulator import NEW_REVISION, RolloutSimulator
from zktui.cli.handlers.document import format_document
from zktui.cli.handlers.rollout_common import get_exit_code
from zktui.cli.handlers.stop_review import present_review
from zktui.core.advice.command_hints import ConnectionFlags, use_cluster
from zktui.core.kube import manager_profiles as profiles
from zktui.core.kube.held_partition import HELD_ANNOTATION
from zktui.core.kube.managers import Manager, describe_helm_upgrade, find_manager
from zktui.operations.rollout.documents import build_update_preview
from zktui.operations.rollout.manager_advice import HELM_CODE, MANAGED_CODE, check_manager
from zktui.operations.rollout.resources import ResourceRequirements
from zktui.operations.rollout.result import AbortCause
from zktui.operations.rollout.service import PAUSE_WATCH_SECONDS
from zktui.operations.rollout.update_plan import UpdateAction, UpdateRequest
from zktui.util.errors import EXIT_BLOCKED

FLUX = "kustomize.toolkit.fluxcd.io/"
FLUX_LABELS = {f"{FLUX}name": "apps", f"{FLUX}namespace": "flux-system"}
HELM_LABELS = {"app.kubernetes.io/managed-by": "Helm", "app.kubernetes.io/instance": "release"}


def written_by(*managers, field="f:updateStrategy"):
    return {"managedFields": [{"manager": manager, "fieldsV1": {"f:spec": {field: {}}}} for manager in managers]}


def make_document(metadata, pod_labels=None):
    template = {"metadata": {"labels": pod_labels or {}}}
    return {"metadata": {"name": "zk", "namespace": "ns", **metadata}, "spec": {"template": template}}


async def plan_update(sim, action):
    request = UpdateRequest(action, resources=ResourceRequirements({"cpu": "1"}))
    return await make_service(sim).plan_update(sim.make_ensemble(), request)


def get_warning(plan):
    (finding,) = (finding for finding in plan.review.findings if finding.code == MANAGED_CODE)
    return finding


@pytest.mark.parametrize(
    ("metadata", "manager"),
    [
        (PRAVEGA | {"labels": FLUX_LABELS}, Manager("ZookeeperCluster", "z", profiles.PRAVEGA)),
        (owned_by("example.org/v1", "Zoo"), Manager("Zoo", "z")),
        (
            {"annotations": {"argocd.argoproj.io/tracking-id": "app:apps/StatefulSet:ns/zk"}},
            Manager("Argo CD application", "app", profiles.ARGO_CD),
        ),
        ({"labels": {"argocd.argoproj.io/instance": "app"}}, Manager("Argo CD application", "app", profiles.ARGO_CD)),
        (
            written_by("argocd-controller") | {"labels": HELM_LABELS},
            Manager("Argo CD application", "release", profiles.ARGO_CD),
        ),
        (written_by("argocd-application-controller"), Manager("Argo CD", "", profiles.ARGO_CD)),
        ({"labels": FLUX_LABELS}, Manager("Flux Kustomization", "flux-system/apps", profiles.FLUX_KUSTOMIZE)),
        (written_by("helm-controller"), Manager("Flux HelmRelease", "", profiles.FLUX_HELM)),
        (
            written_by("kustomize-controller") | {"labels": {f"{FLUX}namespace": "flux-system"}},
            Manager("Flux Kustomization", "", profiles.FLUX_KUSTOMIZE),
        ),
        (written_by("helm", "fleetagent"), Manager("field manager fleetagent", "")),
        (owned_by("example.org/v1", controller=False), None),
        (written_by("helm", "kubectl", "kubectl-client-side-apply", "zktui") | {"labels": HELM_LABELS}, None),
        (written_by("kube-controller-manager", "Terraform"), None),
        (written_by("scale-controller", field="f:replicas"), None),
        (written_by("kustomize-controller") | {"labels": FLUX_LABELS | {f"{FLUX}reconcile": "disabled"}}, None),
        ({"labels": FLUX_LABELS, "annotations": {f"{FLUX}ssa": "IfNotPresent"}}, None),
        ({"labels": None, "managedFields": [None, {"fieldsV1": 1}], "ownerReferences": "x"}, None),
    ],
)
def test_manager_is_found(metadata, manager):
    document = make_document(metadata)
    assert find_manager(document) == manager
    warnings = [finding for finding in check_manager(document, 0.0) if finding.code == MANAGED_CODE]
    assert [str(manager) in finding.text for finding in warnings] == [True] * bool(manager)


@pytest.mark.parametrize(
    ("metadata", "pod_labels", "start", "setting"),
    [
        (PRAVEGA, {}, "patch zookeeperclusters.zookeeper.pravega.io/z", "triggerRollingRestart"),
        (PRAVEGA, {"solr-cloud": "search"}, "patch solrclouds.solr.apache.org/search", "zookeeperRef"),
        ({}, {"strimzi.io/cluster": "kafka"}, "annotate statefulset/zk", ""),
        (owned_by("zookeeper.stackable.tech/v1alpha1"), {}, "rollout restart", ""),
        (owned_by("platform.confluent.io/v1beta1", "Zookeeper"), {}, "rollout restart", ""),
    ],
)
async def test_restart_command_targets_the_operator_in_this_cluster(metadata, pod_labels, start, setting):
    plan = await plan_update(make_managed_simulator(), UpdateAction.RESTART)
    with use_cluster(ConnectionFlags("prod", "/my config")):
        (finding,) = check_manager(make_document(metadata, pod_labels), 0.0, plan)
    words = shlex.split(finding.command)
    assert words[:9] == ["kubectl", "--kubeconfig", "/my config", "--context", "prod", "-n", "ns", *start.split()]
    assert not setting or setting in json.loads(words[-1])["spec"]


@pytest.mark.parametrize("action", UpdateAction)
async def test_every_update_warns_and_can_start(action, capsys):
    sim = make_managed_simulator()
    if action is UpdateAction.RESUME:
        sim.update_revision = NEW_REVISION
    preview = build_update_preview(await plan_update(sim, action))
    command = get_warning(preview).command
    assert (preview.can_start, preview.review.problems, sim.patches) == (True, (), [])
    assert ("triggerRollingRestart" in command) is (action is UpdateAction.RESTART)
    assert bool(command) is (action in (UpdateAction.RESTART, UpdateAction.SET_RESOURCES))
    if command:
        assert f"$ {command}\n" in format_document(preview.document)
        present_review(preview, plan_only=False, print_json=lambda _: None)  # JSON output has no preview.
        assert f"{command}\n" in capsys.readouterr().err


@pytest.mark.parametrize("metadata", [PRAVEGA, {"labels": FLUX_LABELS}])
@pytest.mark.parametrize("fault", ["member down", "no disk space"])
async def test_restart_that_can_lose_quorum_is_not_offered(metadata, fault):
    sim = make_managed_simulator(metadata)
    if fault == "member down":
        sim.servers["zk-0"].broken = True
    else:
        sim.storage = dict.fromkeys(sim.servers, make_storage(0))
    warning = get_warning(await plan_update(sim, UpdateAction.RESTART))
    assert (warning.command, "To restart" in warning.text, "can lose quorum" in warning.text) == ("", False, True)


async def test_resources_are_changed_in_the_custom_resource_after_the_cost_is_stated():
    sim = make_managed_simulator()
    sim.servers["zk-0"].broken = True
    warning = get_warning(await plan_update(sim, UpdateAction.SET_RESOURCES))
    assert json.loads(shlex.split(warning.command)[-1]) == {"spec": {"pod": {"resources": {"requests": {"cpu": "1"}}}}}
    assert warning.text.endswith("can lose quorum")


async def test_unknown_operator_gets_no_command():
    for action in UpdateAction.RESTART, UpdateAction.SET_RESOURCES:
        assert get_warning(await plan_update(make_managed_simulator(owned_by("example.org/v1")), action)).command == ""


async def pause(sim, should_stop=lambda: False):
    plan = await plan_update(sim, UpdateAction.PAUSE)
    assert "until you resume" not in build_update_preview(plan).summary
    return await make_service(sim).execute_update(plan, lambda _: None, should_stop)


@pytest.mark.parametrize("delay", [0, 2, PAUSE_WATCH_SECONDS - 1])
async def test_pause_that_the_manager_resets_is_blocked(delay):
    sim = make_managed_simulator()
    reset_at = sim.time + delay
    sim.hooks.append(lambda sim: sim.time >= reset_at and setattr(sim, "partition", None))
    assert get_exit_code(await pause(sim)) == EXIT_BLOCKED
    assert HELD_ANNOTATION not in sim.annotations


async def test_pause_that_holds_is_done_after_the_watch():
    sim = make_managed_simulator()
    started_at = sim.time
    assert (get_exit_code(await pause(sim)), sim.partition, sim.time - started_at) == (0, 3, PAUSE_WATCH_SECONDS)


async def test_interrupted_watch_leaves_the_pause_unverified():
    assert (await pause(make_managed_simulator(), lambda: True)).cause is AbortCause.OUTCOME_UNKNOWN


@pytest.mark.parametrize(
    "metadata",
    [
        {"annotations": {"meta.helm.sh/release-name": "release"}},
        {"labels": HELM_LABELS},
        {"labels": {"heritage": "Tiller", "release": "release"}},
    ],
)
async def test_helm_release_is_named_only_for_a_lasting_change(metadata):
    for action, count in ((UpdateAction.SET_RESOURCES, 1), (UpdateAction.RESTART, 0), (UpdateAction.PAUSE, 0)):
        findings = (await plan_update(make_managed_simulator(metadata), action)).review.findings
        assert ["Helm release release " in f.text for f in findings if f.code == HELM_CODE] == [True] * count


def test_instance_label_alone_names_no_helm_release():
    assert describe_helm_upgrade(make_document({"labels": {"app.kubernetes.io/instance": "release"}})) == ""


async def test_deploy_that_replaces_members_warns():
    sim = RolloutSimulator(metadata={"labels": FLUX_LABELS})
    plan = await make_service_with_client(sim, FakeApplyClient(sim)).plan_deploy(DEPLOY_SPEC)
    assert MANAGED_CODE in [finding.code for finding in plan.review.findings] and not plan.review.problems
