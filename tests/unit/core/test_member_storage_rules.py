"""What an inspection concludes from the replies of a container's programs."""

from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.core.builders import make_members
from tests.unit.core.containers import make_member
from zktui.core.inspection.member_storage import find_data_size
from zktui.core.interfaces import ExecResult, NoResponse, Rejection, Success
from zktui.core.zookeeper.types import DataDirs, MemberDetail, MemberStorage, ServerMode
from zktui.readers.containers.storage import read_storage

OUTPUTS = {"df": "/dev/sdb 9 4 5 45% /data", "cat": "8 1 0:9 / / rw\n9 8 8:1 / /data rw"}
LOG, SNAPSHOT = (f"4 -rw-r--r-- 1 zk zk 9 Jan 1 00:00 /data/version-2/{kind}.a" for kind in ("log", "snapshot"))


class ScriptedContainer:
    """Replies by the program's name. It has no symbolic links, and a whole file system at /data."""

    def __init__(self, replies):
        self.replies = OUTPUTS | replies

    async def run(self, pod, container, command, **_):
        reply = self.replies.get(command[0], command[-1])
        return Success(ExecResult(reply), 0.0) if isinstance(reply, str) else reply


@for_each(
    {
        "log in dataDir is no second disk": row(expected={"log": None, "error": ""}),
        "separate dataLogDir has its own mount": row(
            dirs=DataDirs("/data", "/log"), expected={"mounts": {"/data": "/data", "/log": "/"}}
        ),
        "relative dataDir prevents the inspection": row(dirs=DataDirs("data", "/log"), expected={"disks": ()}),
        "relative dataLogDir prevents the inspection": row(dirs=DataDirs("/data", "log"), expected={"disks": ()}),
        "relative mountPath leaves the mounts unknown": row(mount_path="data", expected={"mounts": {}}),
        "partly read mountinfo leaves the mounts unknown": row(
            replies={"cat": Success(ExecResult("8 1 0:9 / / rw", "", 1), 0.0)}, expected={"mounts": {}}
        ),
        "timeout is no denial": row(replies={"df": NoResponse("timed out", 0.0)}, expected={"denied": False}),
        "server error is no denial": row(replies={"df": Rejection(500, "", "no", 0.0)}, expected={"denied": False}),
        "older log with the snapshot's zxid is no growth": row(
            replies={"sh": f"{SNAPSHOT}\n{LOG}"}, expected={"snapshot_bytes": 9, "later_log_bytes": 0}
        ),
        "older snapshot with a higher zxid is no growth": row(
            replies={"sh": f"{SNAPSHOT}\n{SNAPSHOT}0"}, expected={"later_log_bytes": 0}
        ),
        "compression is not assumed without a snapshot": row(replies={"sh": LOG}, expected={"is_compressed": False}),
    },
    dirs=DataDirs("/data"),
    mount_path="/data",
    replies={},
)
async def test_inspection(dirs, mount_path, replies, expected):
    storage = await read_storage(ScriptedContainer(replies), make_member(mount_path), "zookeeper", dirs, 0.0)
    assert {field: getattr(storage, field) for field in expected} == expected


def test_data_size_is_the_largest_that_is_known():
    silent = make_members(ServerMode.LEADER)[0].report
    reports = (silent, replace(silent, detail=MemberDetail(data_bytes=7)))
    assert find_data_size(reports, (MemberStorage(0.0), MemberStorage(0.0, data_bytes=5))) == 7
