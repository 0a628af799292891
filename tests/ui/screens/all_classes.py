"""Finds the classes of the UI, so that a test over all of them cannot miss a new one."""

import importlib
import pkgutil

import zktui.tui


def list_subclasses(base):
    modules = [importlib.import_module(found.name) for found in pkgutil.walk_packages(zktui.tui.__path__, "zktui.tui.")]
    return [
        value
        for module in modules
        for value in vars(module).values()
        if isinstance(value, type) and issubclass(value, base) and value.__module__ == module.__name__
    ]
