"""Tests for the imports between the modules of the test suite."""

import grimp


def test_no_module_imports_a_test_file() -> None:
    graph = grimp.build_graph("tests", cache_dir=None)
    test_modules = [module for module in graph.modules if module.rpartition(".")[2].startswith("test_")]
    assert __name__ in test_modules

    imports = []
    for module in test_modules:
        for importer in graph.find_modules_that_directly_import(module):
            imports.append(f"{importer} imports {module}")
    assert imports == [], "move what they share into a support module"
