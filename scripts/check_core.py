"""Fails if `zktui/core` waits or does I/O in a way that needs no import. The import contracts cover the other ways."""

import ast
import sys
from collections.abc import Iterator
from pathlib import Path

CORE = Path("zktui", "core")
_IO_FUNCTIONS = ("open", "print", "input")
_IO_METHODS = ("open", "read_text", "read_bytes", "write_text", "write_bytes", "sleep")


def iter_violations(source: str) -> Iterator[tuple[int, str]]:
    """Yield the line and the construct of each violation. A protocol may declare an `async def`."""
    for node in ast.walk(ast.parse(source)):
        match node:
            case ast.Await():
                yield node.lineno, "await"
            case ast.AsyncWith():
                yield node.lineno, "async with"
            case ast.AsyncFor():
                yield node.lineno, "async for"
            case ast.comprehension() if node.is_async:
                yield node.iter.lineno, "async for"
            case ast.Call(func=ast.Name(id=name)) if name in _IO_FUNCTIONS:
                yield node.lineno, f"{name}()"
            case ast.Call(func=ast.Attribute(attr=name)) if name in _IO_METHODS:
                yield node.lineno, f"{name}()"
            case _:
                pass


def main() -> int:
    errors = [
        f"{path}:{line}: `{construct}` in core, which does no I/O. Move this code to zktui/readers."
        for path in sorted(CORE.rglob("*.py"))
        for line, construct in iter_violations(path.read_text())
    ]
    sys.stderr.writelines(f"{error}\n" for error in errors)
    return 1 if errors else 0


if __name__ == "__main__":
    sys.exit(main())
