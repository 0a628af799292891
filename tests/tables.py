"""Tests whose cases are a table. tests/README.md says how to write a row."""

import pytest


def row(case=..., /, **fields):
    """Return a row with named fields. The test takes each field as the parameter of that name."""
    return fields if case is ... else {"case": case, **fields}


def for_each(rows, **defaults):
    """Run a test once for each entry of `{name: row}`. A pair stands for `row(case, expected=expected)`.

    A row may leave out the fields that have a default.
    """
    named = {name: defaults | _name_fields(entry) for name, entry in rows.items()}
    fields = sorted(set().union(*named.values()))
    for name, values in named.items():
        assert len(values) == len(fields), f"the row {name!r} lacks {set(fields) - set(values)}"
    return pytest.mark.parametrize(fields, [[values[f] for f in fields] for values in named.values()], ids=list(rows))


def _name_fields(entry):
    return entry if isinstance(entry, dict) else dict(zip(("case", "expected"), entry, strict=True))
