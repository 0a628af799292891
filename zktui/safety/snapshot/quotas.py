"""Predicts whether a ResourceQuota has room for the members' replacement pods, once their old pods are gone."""

import re
from collections.abc import Iterable, Mapping
from decimal import Decimal

from msgspec import Struct

from zktui.core.kube.quantity import canonicalize_quantity, parse_quantity
from zktui.core.kube.unstructured import Unstructured, get_mapping, get_nested, get_objects, get_text

_EXCEEDED_PATTERN = re.compile(
    r"exceeded quota: (?P<name>\S+), requested: (?P<requested>\S+), used: (?P<used>\S+), limited: (?P<limited>\S+)"
)
_POD_COUNTS = ("pods", "count/pods")
_SECTIONS = ("requests", "limits")
_ZERO = Decimal(0)


class QuotaForecast(Struct, frozen=True):
    """How the replacements change the usage of one resource of a quota."""

    quota: str
    resource: str
    used: Decimal
    limit: Decimal
    growth: Mapping[str, Decimal]
    """The usage of the new pod less that of the old one, by pod name."""

    def overrun_reason(self, pod_names: Iterable[str]) -> str | None:
        """Return why the quota refuses one of these pods, if they are replaced in this order."""
        total = self.used
        for name in pod_names:
            if name not in self.growth:
                continue
            total += self.growth[name]
            if total > self.limit:
                return (
                    f"quota {self.quota} limits {self.resource} to {self._format(self.limit)}, "
                    f"and the replacement of {name} would bring the usage to {self._format(total)}"
                )
        return None

    def _format(self, amount: Decimal) -> str:
        is_binary = amount % 1024**2 == 0
        return canonicalize_quantity(f"{amount / 1024:f}Ki" if is_binary else f"{amount:f}")


class ExceededQuota(Struct, frozen=True):
    """The figures with which a quota refused a dry run. They count the old pod as well as the new one."""

    name: str
    requested: Mapping[str, Decimal]
    used: Mapping[str, Decimal]
    limits: Mapping[str, Decimal]

    def forecast(self, old_specs: Mapping[str, Unstructured]) -> list[QuotaForecast]:
        forecasts: list[QuotaForecast] = []
        for resource, limit in self.limits.items():
            used = self.used.get(resource, _ZERO)
            growth: dict[str, Decimal] = {}
            for name, spec in old_specs.items():
                freed = min(used, compute_usage(spec, resource))  # The old pod may be outside the quota's scope.
                growth[name] = self.requested.get(resource, _ZERO) - freed
            forecasts.append(QuotaForecast(self.name, resource, used=used, limit=limit, growth=growth))
        return forecasts


def parse_exceeded_quota(message: str) -> ExceededQuota | None:
    match = _EXCEEDED_PATTERN.match(message)
    if match is None:
        return None
    return ExceededQuota(
        name=match["name"],
        requested=_parse_amounts(match["requested"]),
        used=_parse_amounts(match["used"]),
        limits=_parse_amounts(match["limited"]),
    )


def _parse_amounts(text: str) -> dict[str, Decimal]:
    pairs = re.findall(r"([^,=]{1,400})=([^,]+)", text)
    return {resource: parse_quantity(amount) or _ZERO for resource, amount in pairs}


def forecast_quota(
    quota: Unstructured, old_specs: Mapping[str, Unstructured], template_spec: Unstructured
) -> list[QuotaForecast]:
    """Return a forecast for each resource of a ResourceQuota of which the template needs more than a pod has."""
    if get_nested(quota, "spec", "scopes") or get_nested(quota, "spec", "scopeSelector"):
        return []

    new_specs = {name: _apply_template(spec, template_spec) for name, spec in old_specs.items()}
    forecasts: list[QuotaForecast] = []
    for resource in get_mapping(quota, "status", "hard"):
        growth = {
            name: compute_usage(new_specs[name], resource) - compute_usage(spec, resource)
            for name, spec in old_specs.items()
        }
        if any(amount > 0 for amount in growth.values()):
            forecast = QuotaForecast(
                quota=get_text(quota, "metadata", "name"),
                resource=resource,
                used=_get_amount(quota, "status", "used", resource),
                limit=_get_amount(quota, "status", "hard", resource),
                growth=growth,
            )
            forecasts.append(forecast)
    return forecasts


def _apply_template(spec: Unstructured, template_spec: Unstructured) -> Unstructured:
    """Return the pod's spec with the template's resources. Injected containers and defaults stay as they are."""
    result = {**spec, "resources": _merge_resources(spec, template_spec)}
    for key in ("containers", "initContainers"):
        containers = {get_text(container, "name"): container for container in get_objects(spec, key)}
        for container in get_objects(template_spec, key):
            name = get_text(container, "name")
            containers[name] = {**container, "resources": _merge_resources(containers.get(name, {}), container)}
        result[key] = list(containers.values())
    return result


def _merge_resources(old: Unstructured, new: Unstructured) -> Unstructured:
    limits = get_mapping(new, "resources", "limits")
    requests = {**limits, **get_mapping(new, "resources", "requests")}  # A request defaults to its limit.
    return {
        "requests": {**get_mapping(old, "resources", "requests"), **requests},
        "limits": {**get_mapping(old, "resources", "limits"), **limits},
    }


def compute_usage(spec: Unstructured, resource: str) -> Decimal:
    """Return what a pod counts toward a quota's resource, such as `pods`, `cpu` or `limits.memory`."""
    if resource in _POD_COUNTS:
        return Decimal(1)
    section, _, name = resource.partition(".")
    if section not in _SECTIONS:
        section = "requests"
        name = resource
    path = ("resources", section, name)

    sidecars = _ZERO
    init_peak = _ZERO
    for container in get_objects(spec, "initContainers"):
        amount = _get_amount(container, *path)
        init_peak = max(init_peak, sidecars + amount)
        if get_text(container, "restartPolicy") == "Always":
            sidecars += amount

    running = sidecars + sum(_get_amount(container, *path) for container in get_objects(spec, "containers"))
    pod_level = _get_amount(spec, *path)
    return (pod_level or max(running, init_peak)) + _get_amount(spec, "overhead", name)


def _get_amount(document: Unstructured, *path: str) -> Decimal:
    return parse_quantity(get_text(document, *path)) or _ZERO
