"""The lines of a timeline: what is folded, what stays apart, and what is left to --verbose."""

from tests.tables import for_each, row
from tests.unit.incident.helpers import BASE_TIME
from tests.unit.incident.scene import DIFF, FOLLOWS, FSYNC, LOST, NOT_SERVING, STARTED
from zktui.logs.timestamps import format_log_stamp

PULL_WARNING = "FailedToRetrieveImagePullSecret"


def report_node(scene, second, reason):
    node = {"kind": "Node", "name": "node-2"}
    scene.events.append(
        {"involvedObject": node, "reason": reason, "lastTimestamp": format_log_stamp(BASE_TIME + second)}
    )


async def test_each_ordinary_start_is_one_line(scene):
    scene.start()
    scene.report(0, "Scheduled", 1, message="Successfully assigned default/zk-0 to node-1")
    report_node(scene, 0, "NodeHasSufficientMemory")

    await scene.summarize()
    assert scene.list_lines() == [
        (0, "zk-0", "Started on node-1; joined as a follower after 9s"),
        (0, "zk-1", "Started; elected leader after 9s"),
        (0, "zk-2", "Started; joined as a follower after 9s"),
    ]


async def test_planned_move_is_one_line_beside_its_run_and_its_election(scene):
    scene.start()
    scene.drain_leader(720)

    await scene.summarize()
    assert [line for line in scene.list_lines() if line[0] > 700] == [
        (720, "", "Maintenance 20260921-140320-aaaa by ann"),
        (720, "zk-1", "Evicted from node-2; rejoined after 40s"),
        (722, "zk-2", "Elected leader, as planned"),
    ]
    assert not any(entry.is_problem for entry in scene.entries)


async def test_work_on_a_node_is_one_line_apart_from_a_failed_command(scene):
    node_steps = [
        (-5, "cordon", {}),
        (41, "exec-end", {"status": "failed"}),
        (45, "exec-end", {"status": "succeeded"}),
        (50, "work", {"outcome": "completed", "until": "rebooted"}),
        (51, "uncordon", {}),
    ]
    scene.drain_leader(720, node_steps=node_steps)
    report_node(scene, 725, "NodeNotSchedulable")

    await scene.summarize()
    assert [(second, text) for second, member, text in scene.list_lines() if not member] == [
        (715, "Maintenance 20260921-140320-aaaa by ann: 1 node"),
        (715, "node-2 cordoned for 56s, and rebooted"),
        (761, "exec-end"),
    ]


async def test_election_that_only_the_journal_has_is_counted_and_listed(scene):
    scene.start()
    scene.drain_leader(720, is_logged=False)

    assert await scene.summarize() == "Planned maintenance of node-2, with 1 leader election. No incident found."
    assert (722, "zk-2", "Leader changed") in scene.list_lines()


async def test_problem_during_a_start_or_a_move_keeps_its_line(scene):
    scene.start()
    scene.log(9, 0, FSYNC)
    scene.drain_leader(720)
    scene.log(730, 1, FSYNC)

    await scene.summarize()
    problems = [(entry.member, entry.event.kind) for entry in scene.entries if entry.is_problem]
    assert problems == [("zk-0", "fsync"), ("zk-1", "fsync")]


async def test_restart_is_not_folded_into_the_first_start(scene):
    scene.report(0, "Started", 5, 25)
    for second in (7, 27):
        scene.log(second, 0, STARTED)
        scene.log(second + 1, 0, FOLLOWS, DIFF)

    await scene.summarize()
    assert {event.count for event in scene.timeline} == {1}
    assert [second for second, _, _ in scene.list_lines()] == [5, 25]


@for_each(
    {
        "a probe that keeps failing": row(range(100, 400, 10), expected=[(100, 390, 30)]),
        "two episodes": row([100, 110, 120, 500, 510], expected=[(100, 100, 1), (510, 510, 1)]),
    }
)
async def test_kubernetes_event_is_split_between_episodes(scene, case, expected):
    scene.report(0, "Unhealthy", *case, message=NOT_SERVING)

    await scene.summarize()
    assert [(event.timestamp - BASE_TIME, event.until - BASE_TIME, event.count) for event in scene.timeline] == expected


async def test_member_that_keeps_joining_and_leaving_takes_two_lines(scene):
    for second in range(300):
        scene.log(second, 0, LOST)
        scene.log(second + 0.5, 0, FOLLOWS, DIFF)

    await scene.summarize()
    assert [(entry.event.kind, entry.event.count) for entry in scene.entries] == [
        ("leader-lost", 300),
        ("follows", 300),
    ]


async def test_single_expiry_is_listed_only_after_an_election(scene):
    expiry = "INFO Expiring session 0x1, timeout of 4000ms exceeded"
    scene.log(100, 1, expiry)
    scene.elect(720, 1, leader=2, follower=0)
    scene.log(730, 2, expiry)

    await scene.summarize()
    assert [second for second, _, text in scene.list_lines() if "Expired" in text] == [730]


async def test_cordon_from_another_machine_is_listed_once(scene):
    for second, reason in ((10, "ZktuiCordoned"), (15, "ZktuiDrained"), (18, "NodeNotSchedulable")):
        report_node(scene, second, reason)
    report_node(scene, 500, "NodeNotSchedulable")

    await scene.summarize()
    assert [(second, text) for second, _, text in scene.list_lines()] == [
        (10, "node-2: ZktuiCordoned"),
        (500, "node-2: NodeNotSchedulable"),
    ]


async def test_missing_pull_secret_of_a_running_pod_is_no_incident(scene):
    scene.report(0, PULL_WARNING, *range(10, 3000, 80))

    assert await scene.summarize() == "No incident found."
    assert scene.timeline
    assert not scene.entries


async def test_missing_pull_secret_is_a_problem_beside_a_failed_pull(scene):
    scene.report(0, PULL_WARNING, 10)
    scene.report(0, "Failed", 11, message="Failed to pull image")

    await scene.summarize()
    assert [entry.event.kind for entry in scene.entries if entry.is_problem] == [PULL_WARNING, "Failed"]


async def test_probe_that_fails_for_lack_of_a_quorum_is_not_named_as_its_cause(scene):
    scene.elect(720, 2, leader=2, follower=0)
    scene.report(0, "Unhealthy", 721, message=NOT_SERVING)

    assert await scene.summarize() == "Quorum was lost for about 2s. 1 leader election."
