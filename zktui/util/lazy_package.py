"""Makes the imports in a library's `__init__.py` lazy.

`sys.set_lazy_imports` cannot do this. It applies to the imports of every thread, and a filter that confines it to one
library also turns every `lazy import` elsewhere into an ordinary one.
"""

import importlib.util
import sys
from collections.abc import Collection


def import_package(name: str, *, lazy_modules: Collection[str]) -> None:
    """Import the package, unless it is imported already. Its own imports of `lazy_modules` wait for their first use."""
    if name in sys.modules:
        return
    spec = importlib.util.find_spec(name)
    if spec is None or spec.loader is None:
        raise ModuleNotFoundError(f"No module named {name!r}", name=name)

    package = importlib.util.module_from_spec(spec)
    vars(package)["__lazy_modules__"] = lazy_modules
    if sys.modules.setdefault(name, package) is package:  # Another thread may have been faster.
        spec.loader.exec_module(package)
