"""Asks the API server, with a dry run, whether it would admit a member's replacement pod.

The pod is built from the StatefulSet's template, because the live one has injected sidecars and old defaults. It has
the name of an existing member, so a pod that passes admission gets AlreadyExists, and none can be created.
"""

import asyncio
import enum
import re
from collections.abc import Sequence

from msgspec import Struct

from zktui.core.interfaces import DynamicClient, KubeClient, Rejection, Reply, Success, failure_reason
from zktui.core.kube.api_resources import (
    PODS,
    QUOTAS,
    STATEFULSETS,
)
from zktui.core.kube.objects import POD_NAME_LABEL
from zktui.core.kube.unstructured import Unstructured, get_mapping, get_objects, get_text
from zktui.core.zookeeper.types import Ensemble, parse_ordinal
from zktui.safety.snapshot.cluster_snapshot import gather_by_key
from zktui.safety.snapshot.quotas import QuotaForecast, forecast_quota, parse_exceeded_quota

ADMISSION_TIMEOUT = 15.0
"""The time limit in seconds. By default, the API server reports a webhook that does not answer after 10 s."""
MAX_REASON_LENGTH = 400
NO_PERMISSION_REASON = "needs create pods"

_SUBJECT_PATTERN = re.compile(r'(pods|Pod) "[^"]*" is (forbidden|invalid): \[?')
_BUILT_IN_REFUSAL_PATTERN = re.compile(
    r"(minimum|maximum) \S+ usage per |\S+ max limit to request ratio per "  # LimitRange
    r"|spec\.\w+\[\d+\]\.resources\."  # A LimitRange's default limit is below the request.
    r"|violates PodSecurity "
    r"|failed quota: \S+ must specify "
    r"|error looking up service account .* not found"
    r"|no PriorityClass with name "
)
"""Matches the start of the refusals that do not depend on who creates the pod."""
_WEBHOOK_PATTERN = re.compile(r'admission webhook "[^"]*" denied the request|failed calling webhook')


class AdmissionStatus(enum.Enum):
    ADMITTED = enum.auto()
    REFUSED = enum.auto()
    """The StatefulSet controller would get the same refusal."""
    DOUBTFUL = enum.auto()
    """The pod was denied, but perhaps only to this user."""
    NOT_ALLOWED = enum.auto()
    """zktui may not send the dry run."""
    UNKNOWN = enum.auto()


class Admission(Struct, frozen=True):
    status: AdmissionStatus
    reason: str = ""
    quotas: tuple[QuotaForecast, ...] = ()
    """The quotas that may still refuse an admitted pod, depending on which members are replaced."""

    def apply_quotas(self, pod_names: Sequence[str]) -> Admission:
        """Return the result of replacing these pods in this order."""
        for quota in self.quotas:
            if reason := quota.overrun_reason(pod_names):
                return Admission(AdmissionStatus.REFUSED, _shorten(reason))
        return Admission(self.status, self.reason)


class TemplateChange(Struct, frozen=True):
    """The change that a rollout is about to make to the pod template."""

    template: Unstructured | None = None
    """The whole new template, if it is known."""
    patch: Unstructured | None = None
    """The strategic merge patch of the StatefulSet, if the whole template is not known."""


NO_CHANGE = TemplateChange()


async def try_admission(
    cluster: KubeClient, objects: DynamicClient, group: Ensemble, pod_names: Sequence[str], change: TemplateChange
) -> Admission:
    """Test the replacement of these existing pods of a StatefulSet. Changes nothing, and never raises."""
    try:
        async with asyncio.timeout(ADMISSION_TIMEOUT):
            return await _try_admission(cluster, objects, group, pod_names, change)
    except TimeoutError:
        return Admission(AdmissionStatus.UNKNOWN, f"no response in {ADMISSION_TIMEOUT:g}s")


async def _try_admission(
    cluster: KubeClient, objects: DynamicClient, group: Ensemble, pod_names: Sequence[str], change: TemplateChange
) -> Admission:
    # A denied attempt to create a pod raises alarms.
    access = await cluster.check_access("create", "pods", group.namespace)
    if not isinstance(access, Success):
        return Admission(AdmissionStatus.UNKNOWN, failure_reason(access))
    if not access.value:
        return Admission(AdmissionStatus.NOT_ALLOWED, NO_PERMISSION_REASON)

    if change.patch and not change.template:
        owner = await objects.patch(STATEFULSETS, group.namespace, group.name, change.patch, dry_run=True)
    else:
        owner = await objects.read(STATEFULSETS, group.namespace, group.name)
    if not isinstance(owner, Success):
        return Admission(AdmissionStatus.UNKNOWN, failure_reason(owner))

    template = change.template or get_mapping(owner.value, "spec", "template")
    pod = build_replacement_pod(owner.value, template, pod_names[0])
    reply = await objects.create(PODS, pod, dry_run=True)

    # The quota is the last rule that is applied, so a pod that exceeds it has passed all others.
    exceeded = parse_exceeded_quota(_strip_subject(reply.message)) if isinstance(reply, Rejection) else None
    admission = classify_admission(reply)
    if exceeded is None and admission.status is not AdmissionStatus.ADMITTED:
        return admission

    # A quota with room for one more pod passes the dry run, but may have no room for the growth of all members.
    quotas = await _list_quotas(cluster, objects, group.namespace) if change != NO_CHANGE else ()
    if exceeded is None and not quotas:
        return admission

    old_specs: dict[str, Unstructured] = {}
    old_pods = await gather_by_key({name: objects.read(PODS, group.namespace, name) for name in pod_names})
    for name, old_pod in old_pods.items():
        if not isinstance(old_pod, Success):
            return Admission(AdmissionStatus.UNKNOWN, f"the quota usage of {name}: {failure_reason(old_pod)}")
        old_specs[name] = get_mapping(old_pod.value, "spec")

    forecasts = exceeded.forecast(old_specs) if exceeded is not None else []
    for quota in quotas:
        forecasts += forecast_quota(quota, old_specs, get_mapping(template, "spec"))
    return Admission(AdmissionStatus.ADMITTED, quotas=tuple(forecasts))


async def _list_quotas(cluster: KubeClient, objects: DynamicClient, namespace: str) -> tuple[Unstructured, ...]:
    """Return the namespace's ResourceQuotas, if the user may list them. zktui's roles do not allow it."""
    access = await cluster.check_access("list", "resourcequotas", namespace)
    if not isinstance(access, Success) or not access.value:
        return ()
    quotas = await objects.list(QUOTAS, namespace)
    return quotas.value if isinstance(quotas, Success) else ()


def build_replacement_pod(statefulset: Unstructured, template: Unstructured, name: str) -> Unstructured:
    """Return the pod that the controller would create, but without an owner, which takes further permissions."""
    volumes = {get_text(volume, "name"): volume for volume in get_objects(template, "spec", "volumes")}
    for claim_template in get_objects(statefulset, "spec", "volumeClaimTemplates"):
        claim = get_text(claim_template, "metadata", "name")
        volumes[claim] = {"name": claim, "persistentVolumeClaim": {"claimName": f"{claim}-{name}"}}

    labels = {
        **get_mapping(template, "metadata", "labels"),
        POD_NAME_LABEL: name,
        "apps.kubernetes.io/pod-index": str(parse_ordinal(name)),
    }
    metadata = {
        "name": name,
        "namespace": get_text(statefulset, "metadata", "namespace"),
        "labels": labels,
        "annotations": get_mapping(template, "metadata", "annotations"),
    }
    spec = {
        **get_mapping(template, "spec"),
        "hostname": name,
        "subdomain": get_text(statefulset, "spec", "serviceName"),
        "volumes": list(volumes.values()),
    }
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}


def classify_admission(reply: Reply[Unstructured]) -> Admission:
    """Interpret the reply to the dry run. The admission plugins identify themselves only in its message."""
    if isinstance(reply, Success):
        return Admission(AdmissionStatus.ADMITTED)
    if not isinstance(reply, Rejection):
        # The transport takes some 5xx replies to a write for an unknown outcome.
        is_webhook = _WEBHOOK_PATTERN.search(reply.error)
        return Admission(AdmissionStatus.DOUBTFUL if is_webhook else AdmissionStatus.UNKNOWN, _shorten(reply.error))
    if reply.reason == "AlreadyExists":
        return Admission(AdmissionStatus.ADMITTED)

    message = _strip_subject(reply.message)
    if _BUILT_IN_REFUSAL_PATTERN.match(message):
        return Admission(AdmissionStatus.REFUSED, _shorten(message))
    if _SUBJECT_PATTERN.match(reply.message) or _WEBHOOK_PATTERN.search(message):
        return Admission(AdmissionStatus.DOUBTFUL, _shorten(message))
    return Admission(AdmissionStatus.UNKNOWN, _shorten(message))


def _strip_subject(message: str) -> str:
    subject = _SUBJECT_PATTERN.match(message)
    if subject is None:
        return message
    reason = message[subject.end() :]
    return reason.removesuffix("]") if subject[0].endswith("[") else reason


def _shorten(message: str) -> str:
    line = " ".join(message.split()).rstrip(".")
    return line if len(line) <= MAX_REASON_LENGTH else f"{line[:MAX_REASON_LENGTH]}…"
