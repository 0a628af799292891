"""Import submodules of a package without running the package's `__init__.py`."""

import importlib
import importlib.util
import sys
from collections.abc import Iterable


def preload_submodules(package: str, submodules: Iterable[str]) -> None:
    """Import `submodules`, and defer the package's `__init__.py` until an attribute that it defines is first used.

    This is only an optimisation. If it fails, everything that it imported is discarded, so that the caller's own import
    statements load the package in the ordinary way. It does nothing if the package is already imported.
    """
    if package in sys.modules:
        return
    try:
        _register_uninitialized(package)
        for name in submodules:
            importlib.import_module(f"{package}.{name}")
    except Exception:  # noqa: BLE001  # the ordinary import raises the error again if it matters
        imported = [name for name in list(sys.modules) if name.partition(".")[0] == package]
        for name in imported:
            del sys.modules[name]


def _register_uninitialized(package: str) -> None:
    spec = importlib.util.find_spec(package)
    if spec is None or spec.loader is None:
        raise ModuleNotFoundError(package)
    loader = spec.loader
    module = importlib.util.module_from_spec(spec)

    def initialize_and_get(name: str) -> object:
        del vars(module)["__getattr__"]
        loader.exec_module(module)
        return getattr(module, name)

    vars(module)["__getattr__"] = initialize_and_get  # PEP 562
    sys.modules[package] = module
