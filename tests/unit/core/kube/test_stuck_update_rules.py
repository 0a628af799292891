"""Which pod a StatefulSet's controller waits for, and never replaces."""

from tests.tables import for_each, row
from zktui.core.kube.objects import REVISION_LABEL, ContainerExit, ContainerWait, InitContainer, Pod, StatefulSet
from zktui.core.kube.stuck_update import find_stuck_pod
from zktui.util.structs import replace

ROLLED_BACK = StatefulSet(
    "default", "zk", "uid", replicas=3, generation=3, observed_generation=3, current_revision="a", update_revision="a"
)
UPDATING = {"update_revision": "c"}

READY = {"phase": "Running", "ready": True}
UNSCHEDULABLE = {"phase": "Pending", "reason": "Unschedulable"}
NO_IMAGE = {"phase": "Pending", "waits": (ContainerWait("zk", "ImagePullBackOff"),)}
CREATING = {"phase": "Pending", "waits": (ContainerWait("zk", "ContainerCreating"),)}
UNREADY = {"phase": "Running", "unready_since": 100.0}
NEVER_READY = UNREADY | {"start_times": (("zk", 101.0),)}
ELECTING = UNREADY | {"start_times": (("zk", 10.0),), "exits": (ContainerExit("zk", 1, 5.0, 6.0),), "restarts": 5}
CRASHED_ONCE = UNREADY | {
    "exits": (ContainerExit("zk", 1, 10.0, 100.0),),
    "waits": (ContainerWait("zk", "CrashLoopBackOff"),),
}
RESTARTED_ONCE = CRASHED_ONCE | {"start_times": (("zk", 110.0),), "waits": ()}
CRASH_LOOP = CRASHED_ONCE | {"exits": (ContainerExit("zk", 1, 110.0, 111.0),)}
BAD_COMMAND = CRASHED_ONCE | {"exits": (ContainerExit("zk", 128, 0.0, 111.0, "StartError"),)}
INIT_FAILS = UNREADY | {"init_container": InitContainer("init", 1, last_exit=ContainerExit("init", 1, 101.0, 102.0))}


def with_last(revision, state):
    """Return the revision and the state of each pod, by ordinal."""
    return {0: ("a", READY), 1: ("a", READY), 2: (revision, state)}


@for_each(
    {
        "an unschedulable pod after a rollback": row(with_last("b", UNSCHEDULABLE), expected="zk-2"),
        "a missing image after a correction": row(with_last("b", NO_IMAGE), changes=UPDATING, expected="zk-2"),
        "a pod that never became Ready, after a rollback": row(with_last("b", NEVER_READY), expected="zk-2"),
        "a pod that never started, after a rollback": row(with_last("b", CREATING), expected="zk-2"),
        "a crash loop of the current revision": row(with_last("a", CRASH_LOOP), changes=UPDATING, expected="zk-2"),
        "a bad command in the current revision": row(with_last("a", BAD_COMMAND), changes=UPDATING, expected="zk-2"),
        "an init container of the current revision fails": row(
            with_last("a", INIT_FAILS), changes=UPDATING, expected="zk-2"
        ),
        "the first pod of a corrected deployment": row({0: ("a", NO_IMAGE)}, changes=UPDATING, expected="zk-0"),
        "the lowest of two stuck pods": row(with_last("b", NO_IMAGE) | {1: ("b", NO_IMAGE)}, expected="zk-1"),
        "ordinals that start at 5": row({5: ("b", NO_IMAGE)}, changes={"first_ordinal": 5}, expected="zk-5"),
        "below the partition, a pod would get the current revision": row(
            with_last("c", NO_IMAGE), changes=UPDATING | {"partition": 3}, expected="zk-2"
        ),
        "below the partition, a pod of the current revision stays as it is": row(
            with_last("a", NO_IMAGE), changes=UPDATING | {"partition": 3}
        ),
        "at the partition, a pod would get the newest revision": row(
            with_last("a", NO_IMAGE), changes=UPDATING | {"partition": 2}, expected="zk-2"
        ),
        "the bad template is still the newest": row(with_last("c", UNSCHEDULABLE), changes=UPDATING),
        "an outdated pod is Ready": row(with_last("b", READY)),
        "an election during an update": row(with_last("a", ELECTING), changes=UPDATING),
        "an election during a rollback": row(with_last("b", ELECTING)),
        "one crash during an update": row(with_last("a", CRASHED_ONCE), changes=UPDATING),
        "one crash during a rollback": row(with_last("b", CRASHED_ONCE)),
        "a restart during an update": row(with_last("a", RESTARTED_ONCE), changes=UPDATING),
        "a pod was being created when the update began": row(with_last("a", CREATING), changes=UPDATING),
        "the controller waits for a lower pod": row(with_last("b", NO_IMAGE) | {0: ("a", NO_IMAGE)}),
        "a lower pod is missing": row({1: ("a", READY), 2: ("b", NO_IMAGE)}),
        "the pod is terminating": row(with_last("b", NO_IMAGE | {"deleting_since": 1.0})),
        "the controller replaces a failed pod": row(with_last("b", CRASH_LOOP | {"phase": "Failed"})),
        "the controller deletes a surplus pod": row(with_last("b", NO_IMAGE), changes={"replicas": 2}),
        "the pod has no revision": row(with_last("", NO_IMAGE)),
        "the StatefulSet has no revision": row(with_last("b", NO_IMAGE), changes={"update_revision": ""}),
        "the controller has not seen the template": row(with_last("b", NO_IMAGE), changes={"generation": 4}),
        "Parallel": row(with_last("b", NO_IMAGE), changes={"pod_management": "Parallel"}),
        "OnDelete": row(with_last("b", NO_IMAGE), changes={"update_strategy": "OnDelete"}),
    },
    changes={},
    expected=None,
)
def test_stuck_pod(case, changes, expected):
    pods = [
        Pod("default", f"zk-{ordinal}", f"uid-{ordinal}", labels={REVISION_LABEL: revision}, **state)
        for ordinal, (revision, state) in case.items()
    ]
    stuck = find_stuck_pod(replace(ROLLED_BACK, **changes), pods)
    assert (stuck and stuck.name) == expected
