"""Tests that the links, paths and figures in the docs match the repository and the source distribution."""

import re
from pathlib import Path

import pytest
from hatchling.builders.sdist import SdistBuilder

from tests.unit.docs.pages import PAGES, ROOT, get_name, list_anchors, list_code_spans, list_links
from zktui import __version__

REPOSITORY_PATH = re.compile(r"(?:docs|manifests|screenshots|tests)/[\w./-]*|zktui/[\w/]+\.py")
BUILD_FILES = ("Makefile", ".ci/run", "Dockerfile", ".dockerignore")
PLACEHOLDER = re.compile(r"\b(?!README)[A-Z]{3,}\b")


@pytest.mark.parametrize("page", PAGES, ids=get_name)
def test_links_resolve(page: Path) -> None:
    broken = [
        f"{target}#{anchor}"
        for target, anchor in list_links(page)
        if not target.is_relative_to(ROOT) or not target.exists() or (anchor and anchor not in list_anchors(target))
    ]
    assert not broken


@pytest.mark.parametrize("page", PAGES, ids=get_name)
def test_named_paths_exist(page: Path) -> None:
    paths = [span for span in list_code_spans(page) if REPOSITORY_PATH.fullmatch(span) and not PLACEHOLDER.search(span)]
    assert not [path for path in paths if not (ROOT / path).exists() and not (page.parent / path).exists()]


def test_pages_that_the_code_names_exist() -> None:
    files = [ROOT / "Makefile", *ROOT.glob("manifests/*"), *ROOT.glob("zktui/**/*.py"), *ROOT.glob("tests/**/*.py")]
    named = {name for file in files for name in re.findall(r"\bdocs/[\w/-]+\.md", file.read_text("utf-8"))}
    assert "docs/maintenance.md" in named
    assert not [name for name in named if not (ROOT / name).exists()]


def test_readme_links_to_every_page_of_the_manual() -> None:
    linked = {target for target, _ in list_links(ROOT / "README.md")}
    assert not [get_name(page) for page in ROOT.glob("docs/**/*.md") if page not in linked]


def test_every_screenshot_is_on_a_page() -> None:
    linked = {target for page in PAGES for target, _ in list_links(page)}
    assert not [path.name for path in (ROOT / "screenshots").iterdir() if path not in linked]


def test_changelog_has_the_current_version() -> None:
    newest = re.findall(r"^## (\S+)", (ROOT / "CHANGELOG.md").read_text("utf-8"), re.MULTILINE)[0]
    assert newest == ("Unreleased" if ".dev" in __version__ else __version__)


def test_sdist_has_what_the_docs_and_tests_need() -> None:
    included = {Path(file.path) for file in SdistBuilder(str(ROOT)).recurse_included_files()}
    linked = {target for page in PAGES for target, _ in list_links(page) if target.is_file()}
    test_files = {path for path in ROOT.glob("tests/**/*") if path.is_file() and not _is_temporary(path)}
    needed = {*PAGES, *linked, *test_files, *ROOT.glob("*.lock"), *(ROOT / name for name in BUILD_FILES)}
    assert not sorted(map(get_name, needed - included))


def _is_temporary(path: Path) -> bool:
    return any(part == "__pycache__" or part.startswith(".") for part in path.relative_to(ROOT).parts)


def test_readme_repeats_the_measured_figures() -> None:
    figure = re.compile(r"\| (\d[\d.]* s(?: \([\d.]+\))?)(?= \|)")
    headline = set(figure.findall((ROOT / "README.md").read_text("utf-8")))
    assert headline
    assert headline <= set(figure.findall((ROOT / "docs" / "measurements.md").read_text("utf-8")))
