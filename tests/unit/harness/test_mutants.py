"""`make mutants`: which mutants it makes, and what it concludes from a test run."""

import json
import subprocess
import sys

import pytest

from tests.deadline import DEADLINE
from tests.mutants.__main__ import ROOT, load_equivalents
from tests.mutants.population import list_mutants
from tests.mutants.scope import SCOPE

SOURCE = """\
class Gate:
    def __init__(self, votes):
        self.votes = votes

    @property
    def is_open(self):
        return self.votes >= 2


def evict(gate, ctx, lease=None, force=False):
    require_lease(lease)
    ctx.set_message("open" if gate.is_open else "closed")
    if lease is not None and lease.expired:
        ctx.note(f"{'a' if force else 'b'}")
    if (
        gate.is_open
        or force
    ):
        return "" if force else "evicted"
"""
LOOP = """\
def count_down(number):
    while number:
        if number > 0:
            number -= 1
    return not number


def unused(value):
    return not value
"""
TESTS = """\
from product.rules import Gate, count_down

def test_open():
    assert Gate(2).is_open

def test_count_down():
    assert count_down(2)
"""
PROGRAM = """\
import json, sys
from pathlib import Path
import pytest
from tests.mutants import population, runner

package, results = Path.cwd() / "product", {}
mutants = population.list_mutants(package, "rules.py", "")
record = lambda result: results.update({result.mutant.name: result.outcome.name})
plugin = runner.MutantRunner(package, ["rules.py"], mutants, Path("cache"), 60, record)
code = pytest.main(["-qq", "--capture=sys", "test_rules.py"], plugins=[plugin])
Path("results.json").write_text(json.dumps(results))
sys.exit(code)
"""


def test_conditions_properties_and_guard_calls_are_mutated_but_not_messages(tmp_path):
    (tmp_path / "rules.py").write_text(SOURCE)
    mutants = list_mutants(tmp_path, "rules.py", "")
    assert [mutant.name for mutant in mutants] == [
        "Gate.is_open: >= to >: self.votes >= 2",
        "evict: remove: require_lease(lease)",
        "evict: never: ( gate.is_open or force )",
        "evict: always: ( gate.is_open or force )",
        "evict: or to and: gate.is_open or force",
        "evict: drop: gate.is_open",
        "evict: drop: force",
        "evict: never: force",
        "evict: always: force",
    ]
    sources = {mutant.apply(SOURCE) for mutant in mutants}
    assert len(sources - {SOURCE}) == len(mutants)
    assert {source.count("\n") for source in sources} == {SOURCE.count("\n")}
    assert all(compile(source, "rules.py", "exec") for source in sources)


@pytest.mark.slow  # a mutant that hangs is given 5 s
def test_outcomes(tmp_path):
    source = SOURCE.partition("def evict")[0] + LOOP
    (tmp_path / "product").mkdir()
    (tmp_path / "product" / "rules.py").write_text(source)
    (tmp_path / "test_rules.py").write_text(TESTS)
    command = [sys.executable, "-c", f"import sys; sys.path.append({str(ROOT)!r})\n{PROGRAM}"]
    subprocess.run(command, cwd=tmp_path, check=True, timeout=3 * DEADLINE)
    assert json.loads((tmp_path / "results.json").read_text()) == {
        "Gate.is_open: >= to >: self.votes >= 2": "CAUGHT",
        "count_down: > to >=: number > 0": "SURVIVED",
        "count_down: never: number > 0": "HANGS",
        "count_down: always: number > 0": "SURVIVED",
        "count_down: drop not: not number": "CAUGHT",
        "unused: drop not: not value": "UNCOVERED",
    }
    assert (tmp_path / "product" / "rules.py").read_text() == source


@pytest.mark.slow
def test_each_equivalent_mutant_exists():
    equivalents = load_equivalents()
    files = {file for file, _ in equivalents}
    existing = {(file, mutant.name) for file in files for mutant in list_mutants(ROOT / "zktui", file, SCOPE[file])}
    assert set(equivalents) <= existing and all(equivalents.values())


def test_exception_list_without_parentheses_hides_no_mutant(tmp_path):
    source = "def parse(text):\n    try:\n        return int(text) > 1\n    except {}:\n        return False\n"
    (tmp_path / "bare.py").write_text(source.format("TypeError, ValueError"))
    (tmp_path / "enclosed.py").write_text(source.format("(TypeError, ValueError)"))

    bare = [mutant.name for mutant in list_mutants(tmp_path, "bare.py", "")]
    enclosed = [mutant.name for mutant in list_mutants(tmp_path, "enclosed.py", "")]

    assert bare == enclosed
