"""Tests that commands in one exec get the results that they would get alone."""

import asyncio
import random

import pytest

from tests.local_shell import LocalExecutor
from zktui.core.interfaces import ExecResult, NoResponse, Rejection
from zktui.core.kube.objects import PodKey
from zktui.readers.containers import exec_batch
from zktui.readers.containers.exec_batch import BatchingExecutor

POD = PodKey("default", "zk-0", "uid-0")


@pytest.fixture
def shell(tmp_path):
    return LocalExecutor(tmp_path)


async def run_together(executor, *commands, **options):
    batching = BatchingExecutor(executor)
    return await asyncio.gather(*(batching.run(POD, "zookeeper", command, **options) for command in commands))


async def test_arguments_never_become_commands(shell):
    rng, pieces = random.Random(1), [*"'\"`$\\;|&(){}*#! \n\té", "$(touch x)", "r ", "exit"]
    texts = ["".join(rng.choices(pieces, k=rng.randrange(12))) for _ in range(40)]
    script = 'printf %s "$1"; printf %s "$1" >&2; exit "$2"'
    replies = await run_together(shell, *(("sh", "-c", script, "sh", text, str(n)) for n, text in enumerate(texts)))
    assert [reply.value for reply in replies] == [ExecResult(text, text, n) for n, text in enumerate(texts)]
    assert len(shell.commands) == 1 and not list(shell.folder.iterdir())


async def test_endless_output_and_missing_program_fail_alone(shell):
    endless, missing, nested, exact = await run_together(
        shell, ("yes",), ("no-such-program",), ("sh", "-c", "no-such-program"), ("echo", "x" * 99), limit=100
    )
    assert isinstance(endless, NoResponse)
    assert isinstance(missing, Rejection) and "executable file not found" in missing.message
    assert (nested.value.exit_code, exact.value.stdout) == (127, "x" * 99 + "\n")


async def test_commands_beyond_the_limit_of_the_exec_are_unknown(shell, monkeypatch):
    monkeypatch.setattr(exec_batch, "MAX_BATCH_BYTES", 200)
    first, *rest = await run_together(shell, *[("echo", "x" * 100)] * 3)
    assert first.value.exit_code == 0 and [type(reply) for reply in rest] == [NoResponse] * 2


async def test_failed_exec_fails_every_command():
    class Forbidding:
        async def run(self, *_, **__):
            return Rejection(403, "Forbidden", "no", 0.0)

    assert [reply.code for reply in await run_together(Forbidding(), ("id",), ("ps",))] == [403, 403]


async def test_containers_are_not_mixed_and_a_cancelled_caller_harms_no_other(shell):
    batching = BatchingExecutor(shell)
    cancelled, kept, other = (asyncio.create_task(batching.run(POD, name, ("echo", name))) for name in "aab")
    await asyncio.sleep(0)
    cancelled.cancel()
    assert [(await task).value.stdout for task in (kept, other)] == ["a\n", "b\n"]
    assert len(shell.commands) == 2
