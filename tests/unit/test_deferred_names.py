"""Python evaluates a lazy import or an annotation only on first use, so a wrong one would fail in front of a user."""

import importlib
import inspect
import pkgutil

import zktui.tui


def import_modules(package):
    modules = pkgutil.walk_packages(package.__path__, f"{package.__name__}.")
    return [importlib.import_module(module.name) for module in modules]


def list_own_functions(module):
    members = [member for _, member in inspect.getmembers(module)]
    classes = [member for member in members if inspect.isclass(member) and member.__module__ == module.__name__]
    methods = [member for cls in classes for member in vars(cls).values()]
    functions = [member for member in (*members, *methods) if inspect.isfunction(member)]
    return [function for function in functions if function.__module__ == module.__name__]


def test_every_lazy_import_resolves():
    for module in import_modules(zktui):
        for name in list(vars(module)):
            assert hasattr(module, name)


def test_every_signature_of_the_ui_can_be_inspected():
    """Textual inspects each handler and callback before it calls it, which evaluates the annotations."""
    functions = [function for module in import_modules(zktui.tui) for function in list_own_functions(module)]
    assert functions

    for function in functions:
        inspect.signature(function)
