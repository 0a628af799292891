import pytest

from scripts import check_core


@pytest.mark.parametrize(
    ("body", "construct"),
    [
        ("await clock.now()", "await"),
        ("async with lock: pass", "async with"),
        ("async for line in lines: pass", "async for"),
        ("return [line async for line in lines]", "async for"),
        ("open(path)", "open()"),
        ("path.read_text()", "read_text()"),
        ("time.sleep(1)", "sleep()"),
    ],
)
def test_waiting_or_io_fails_the_lint(body, construct, tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(check_core, "CORE", tmp_path)
    (tmp_path / "rule.py").write_text(f"async def read():\n    {body}\n")

    assert check_core.main() == 1
    assert f"rule.py:2: `{construct}`" in capsys.readouterr().err


def test_a_protocol_may_declare_a_coroutine():
    source = "class Clock(Protocol):\n    async def sleep(self, seconds): ...\n"

    assert not list(check_core.iter_violations(source))
