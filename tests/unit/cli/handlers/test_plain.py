"""`zktui --plain` answers `?` itself."""

from tests.ui.fakes import FakeWorld
from tests.unit.core.diagnosis.faults import back_off, make_world
from zktui.cli.handlers import plain
from zktui.core.health.model import Health, MemberHealth, Signal, SignalLevel
from zktui.readers.health.monitor import HealthMonitor


async def test_question_mark_lists_commands_without_running_one(tmp_path, monkeypatch, capsys, snapshot):
    lines = iter([" ? ", "quit"])

    async def read_line():
        return next(lines)

    monkeypatch.setattr(plain, "read_line", read_line)
    monkeypatch.delattr(plain.PlainShell, "_run_command")
    world = FakeWorld()
    world.set_ensemble()
    assert await plain.PlainShell(world.make_session(tmp_path)).run() == 0
    out = capsys.readouterr().out
    assert plain.HELP_TEXT in out
    assert out == snapshot


async def test_problem_is_printed_once_it_has_lasted_and_again_when_it_clears(tmp_path, capsys):
    world = make_world()
    shell = plain.PlainShell(world.make_session(tmp_path))

    def print_after(seconds, change):
        world.clock.advance(seconds)
        change(world)
        shell._print_changes(prefix="")
        return capsys.readouterr().out

    print_after(0, FakeWorld.set_ensemble)
    assert "OOMKilled" not in print_after(1, back_off)
    assert "OOMKilled" in print_after(plain.PROBLEM_DELAY, back_off)
    assert print_after(60, back_off) == ""
    assert "cleared" in print_after(1, FakeWorld.set_ensemble)
    assert print_after(1, FakeWorld.set_ensemble) == ""
    await shell._diagnosis.close()


async def test_new_measurement_does_not_print_a_problem_again(tmp_path, monkeypatch, capsys):
    world = make_world()
    shell = plain.PlainShell(world.make_session(tmp_path))

    def print_with(figure):
        health = Health(members={"zk-0": MemberHealth(fsync_time=Signal(SignalLevel.HIGH, figure))})
        monkeypatch.setattr(HealthMonitor, "update", lambda *_: {world.key: health})
        world.clock.advance(plain.PROBLEM_DELAY)
        world.set_ensemble()
        shell._print_changes(prefix="")
        return capsys.readouterr().out

    assert "300 ms" in print_with("300 ms")
    assert print_with("310 ms") == print_with("320 ms") == ""
    await shell._diagnosis.close()
