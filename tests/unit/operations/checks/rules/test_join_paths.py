"""`check` tries the paths of a looking member."""

from tests.tables import for_each, row
from tests.ui.fakes import FOLLOWER
from tests.unit.monitoring.troubled_cluster import NO_SUCH_NAME, OPEN, TroubledCluster
from zktui.core.zookeeper.types import ServerMode
from zktui.operations.checks.inventory.containers import ContainerInspector
from zktui.operations.checks.inventory.model import Inventory, Lookup
from zktui.operations.checks.model import CheckResult
from zktui.operations.checks.rules.join_paths import check_join_paths


@for_each(
    {
        "a cut path": row(targets=[1, 2], expected=[[(CheckResult.FAIL, "is cut")]]),
        "an unknown name": row(lookup=NO_SUCH_NAME, expected=[[(CheckResult.FAIL, "cannot resolve")]]),
        "open paths": row(expected=[[(CheckResult.PASS, "reaches")]]),
        "a container without bash": row(lookup="127 ", targets=[1, 2], expected=[[]]),
        "a member that serves": row(mode=FOLLOWER, targets=[1, 2], expected=[]),
    },
    mode=ServerMode.LOOKING,
    targets=(),
    lookup=OPEN,
)
async def test_result(tmp_path, mode, targets, lookup, expected):
    cluster = TroubledCluster(tmp_path)
    cluster.modes[0] = mode
    cluster.block([0], targets)
    cluster.lookup_answers["zk-0"] = lookup
    (view,) = cluster.poll().ensembles
    inspector = ContainerInspector(view.ensemble, cluster, cluster.world.clock)
    paths = await inspector.try_paths(view.members, view.config, among_serving=False)
    inventory = Inventory(
        ensemble=view.ensemble, timestamp=0.0, members=view.members, config=Lookup(view.config, ""), paths=paths
    )

    for check, rows in zip(check_join_paths(inventory), expected, strict=True):
        for evidence, (result, text) in zip(check.evidence, rows, strict=True):
            assert (evidence.member, evidence.result) == ("zk-0", result)
            assert text in evidence.text
