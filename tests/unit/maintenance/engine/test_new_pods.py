"""Tests for a pod that arrives on a node after the review."""

from tests.unit.maintenance.engine.helpers import start_run, wait_for_run_end
from tests.unit.maintenance.sim.fakes import make_harness
from tests.unit.maintenance.sim.journals import find_events
from tests.unit.maintenance.sim.servers import SimPod


async def test_new_pod_is_journaled_with_its_uid_before_its_eviction(tmp_path):
    harness = make_harness(tmp_path)
    engine = await start_run(harness, ("node-2",))
    harness.world.add_pod(SimPod("web-9", "pod-999", "node-2", is_member=False, running_at=-99))
    await wait_for_run_end(harness)
    (note,) = find_events(engine.journal.events, "note", "new-pod")
    assert (note.pod, note.uid) == ("web-9", "pod-999")
    assert note.seq < find_events(engine.journal.events, "evict", uid="pod-999")[0].seq
