"""The findings about whether the API server would admit a member's replacement pod."""

from collections.abc import Sequence

from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.safety.model.ways import Restart
from zktui.safety.snapshot.admission import Admission, AdmissionStatus
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.safety.snapshot.dependencies import gets_newest_template
from zktui.safety.snapshot.restart_facts import RestartFacts

POD_REJECTED_CODE = "pod-rejected"


def list_admissions(
    snapshot: ClusterSnapshot, ensemble: Ensemble, facts: RestartFacts, pods: Sequence[Pod], restart: Restart
) -> list[Admission]:
    """Return the distinct results of the dry runs that concern these pods, if they are replaced in order."""
    replaced: list[str] = []
    admissions: list[Admission] = []
    for pod in pods:
        group = ensemble.get_owner_group(pod)
        if group.key not in facts.admissions:
            continue
        if gets_newest_template(snapshot, group, pod, restart):
            replaced.append(pod.name)
            admissions.append(facts.admissions[group.key].apply_quotas(replaced))
        else:
            admissions.append(Admission(AdmissionStatus.UNKNOWN, "a partition holds the member at an older template"))
    return list(dict.fromkeys(admissions))


def find_admission_stop(ensemble: Ensemble, admissions: Sequence[Admission]) -> Finding | None:
    reasons = _join_reasons(admissions, AdmissionStatus.REFUSED)
    if not reasons:
        return None
    text = f"{ensemble.namespace}/{ensemble.name}: the API server would refuse a member's replacement pod: {reasons}"
    remedy = "Make the pod template and the namespace's rules agree"
    if ".resources." in reasons:  # The message does not say where the limit comes from.
        remedy = "Set limits in the pod template, or change the default of the namespace's LimitRange"
    elif reasons.endswith(("not found", "was found")):
        remedy = "Restore it"
    return Finding(FindingLevel.STOP, text, remedy, POD_REJECTED_CODE)


def find_admission_warning(ensemble: Ensemble, admissions: Sequence[Admission]) -> Finding | None:
    reasons = _join_reasons(admissions, AdmissionStatus.DOUBTFUL)
    if not reasons:
        return None
    text = f"{ensemble.namespace}/{ensemble.name}: a dry run of a member's replacement pod was denied: {reasons}"
    remedy = "Check that this does not apply to the StatefulSet controller, or the member will not come back"
    return Finding(FindingLevel.WARN, text, remedy, POD_REJECTED_CODE)


def _join_reasons(admissions: Sequence[Admission], status: AdmissionStatus) -> str:
    return "; ".join(admission.reason for admission in admissions if admission.status is status)
