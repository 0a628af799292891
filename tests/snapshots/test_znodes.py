"""The wording of znode changes, as the command line prints it and as the browser shows it at 80x23."""

import pytest

from tests.real_names import ENSEMBLE, GKE
from tests.snapshots.dialogs import read_dialog
from tests.ui.fakes import FakeWorld
from tests.ui.helpers import wait_for_paint, wait_until
from tests.unit.znodes.editing import ConfirmingUser
from tests.unit.znodes.fake_client import FakeZnodeClient
from zktui.cli.handlers.document import format_document
from zktui.core.interfaces import BrowserError
from zktui.core.interfaces.znodes import AclEntry, CreateMode
from zktui.tui.app import ZktuiApp
from zktui.tui.znodes.confirm import EditQuestion, PlanDialog
from zktui.znodes.acl import OPEN_ACL
from zktui.znodes.edit.backup import find_last_change
from zktui.znodes.edit.copy_move import build_copy_edit
from zktui.znodes.edit.delete import build_delete_edit
from zktui.znodes.edit.documents import build_plan_document, build_result_report, format_title
from zktui.znodes.edit.execute import WriteAccess, execute_edit
from zktui.znodes.edit.import_tree import ImportOptions, build_import_edit
from zktui.znodes.edit.operations import CreateZnode
from zktui.znodes.edit.single_znode import build_acl_edit, build_create_edit, build_set_edit
from zktui.znodes.edit.undo import build_undo_edit
from zktui.znodes.edit.writer import EditOutcome
from zktui.znodes.progress import Progress
from zktui.znodes.transfer.export_format import read_subtree


class Reader(ConfirmingUser):
    """Keeps the text of the plan, which can only be built while the plan is open."""

    def show_plan(self, plan):
        self.text = f"{format_title(plan.edit)}\n{format_document(build_plan_document(plan, 3))}"


@pytest.fixture
def client(monkeypatch):
    monkeypatch.setattr("zktui.znodes.edit.documents.format_time", lambda _: "12:00:00")
    client = FakeZnodeClient()
    for name in "abcd":
        client.put(f"/app/{name}", b"one")
    client.put("/locks/lock", b"", CreateMode.EPHEMERAL)
    return client


def format_result(plan, outcome):
    return format_document(build_result_report(plan, outcome, 3, undo_command="zktui znode undo ID").document)


def run(client, folder, edit):
    user = Reader()
    result = execute_edit(edit, client.reopen(), user, WriteAccess(client.reopen, folder))
    return f"{user.text}\n--- result\n{format_result(*result)}"


EDITS = {
    "set": lambda _: build_set_edit("/app/a", b"two"),
    "set_same": lambda _: build_set_edit("/app/a", b"one"),
    "create": lambda _: build_create_edit(CreateZnode("/new", b"x", OPEN_ACL)),
    "delete": lambda _: build_delete_edit("/app", recursive=True),
    "acl": lambda _: build_acl_edit("/app/a", (AclEntry(1, "world", "anyone"),), recursive=False),
    "copy": lambda _: build_copy_edit("/app", "/copy"),
    "move": lambda _: build_copy_edit("/app", "/moved", move=True),
    "import": lambda client: build_import_edit(
        "/copy", list(read_subtree(client, "/app", Progress())), ImportOptions(), lambda *_: None
    ),
}


@pytest.mark.parametrize("name", EDITS)
def test_plan_and_result(name, client, tmp_path, snapshot):
    assert run(client, tmp_path, EDITS[name](client)) == snapshot


def test_ephemeral_znode_is_deleted_and_not_restored(client, tmp_path, snapshot):
    assert run(client, tmp_path, build_delete_edit("/locks", recursive=True)) == snapshot(name="delete")
    undo = build_undo_edit(find_last_change(tmp_path, client.ensemble_id))
    assert run(client, tmp_path, undo) == snapshot(name="undo")


def test_failures(client, snapshot):
    plan = execute_edit(EDITS["delete"](client), client.reopen(), Reader(), None).plan
    error = BrowserError("Connection lost")
    outcomes = (
        EditOutcome(error=error),
        EditOutcome(applied=2, error=error, backup_id="ID"),
        EditOutcome(applied=2, unknown=3, error=error, backup_id="ID"),
    )
    assert [format_result(plan, outcome) for outcome in outcomes] == snapshot


class DeclinedTask:
    """A `ProgressTask` that keeps the dialog instead of showing it."""

    def start_phase(self, label, rate, total=0):
        return Progress(1e9)

    def ask(self, build_dialog):
        self.build_dialog = build_dialog
        return False


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize(
    ("root", "count"), [("/app/orders", 1), ("/kafka/brokers/ids", 1200), ("/very-long-name" * 30, 8)], ids=range(3)
)
async def test_delete_dialog_fits_the_smallest_screen(root, count, client, tmp_path, snapshot):
    for number in range(count):
        client.put(f"{root}/{number}", b"data", CreateMode.EPHEMERAL if count > 1 else CreateMode.PERSISTENT)
    task, access = DeclinedTask(), WriteAccess(client.reopen, tmp_path)
    dialog = PlanDialog(task, EditQuestion("delete", root, must_type_path=True))
    execute_edit(build_delete_edit(root, recursive=True), client.reopen(), dialog, access)
    world = FakeWorld(name=ENSEMBLE, context=GKE.context, node_names=GKE.nodes[:4])
    world.set_ensemble()
    async with ZktuiApp(world.make_session(tmp_path)).run_test(size=(80, 23)) as pilot:
        await wait_for_paint(pilot)
        pilot.app.push_screen(screen := task.build_dialog())
        await wait_until(pilot, lambda: pilot.app.screen is screen)
        await pilot.pause()
        assert read_dialog(pilot) == snapshot
