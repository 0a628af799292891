"""Which parts of a pod template require a ConfigMap or a Secret."""

from tests.tables import for_each
from zktui.core.kube.required_objects import iter_required_objects


@for_each(
    {
        "volume requires its Secret": ({"volumes": [{"secret": {"secretName": "tls"}}]}, ["Secret tls"]),
        "variable requires its ConfigMap": ({"valueFrom": {"configMapKeyRef": {"name": "env"}}}, ["ConfigMap env"]),
        "optional reference requires nothing": ({"configMap": {"name": "env", "optional": True}}, []),
        "reference without a name requires nothing": ({"configMap": {}}, []),
        "label called secret is no reference": ({"labels": {"secret": "tls"}}, []),
    }
)
def test_required_objects(case, expected):
    assert list(map(str, iter_required_objects(case))) == expected
