"""Reads the project's Markdown pages: their links, heading anchors and code."""

import re
from collections import Counter
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from urllib.parse import unquote, urlsplit

from markdown_it import MarkdownIt
from markdown_it.token import Token

ROOT = Path(__file__).resolve().parents[3]
PAGES = sorted([*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md"), *ROOT.glob("tests/**/README.md")])


def get_name(path: Path) -> str:
    return path.relative_to(ROOT).as_posix()


@cache
def _parse(page: Path) -> list[Token]:
    return MarkdownIt("commonmark").enable("table").parse(page.read_text("utf-8"))


def _walk(page: Path) -> Iterator[Token]:
    for token in _parse(page):
        yield token
        yield from token.children or ()


def list_links(page: Path) -> list[tuple[Path, str]]:
    """Return the file and the anchor of each link or image that points into the repository."""
    targets = (token.attrGet("href") or token.attrGet("src") for token in _walk(page))
    urls = (urlsplit(str(target)) for target in targets if target)
    return [
        ((page.parent / unquote(url.path)).resolve() if url.path else page, unquote(url.fragment))
        for url in urls
        if not url.scheme
    ]


def list_anchors(page: Path) -> set[str]:
    """Return the anchors that GitHub gives to the page's headings."""
    tokens, counts, anchors = _parse(page), Counter[str](), set[str]()
    for index, token in enumerate(tokens):
        if token.type == "heading_open":
            title = "".join(child.content for child in tokens[index + 1].children or ())
            slug = re.sub(r"[^\w\- ]", "", title.lower()).replace(" ", "-")
            anchors.add(f"{slug}-{counts[slug]}" if counts[slug] else slug)
            counts[slug] += 1
    return anchors


def list_code_blocks(page: Path) -> list[tuple[str, str]]:
    """Return the language and the text of each code block."""
    return [(token.info, token.content) for token in _walk(page) if token.type in ("fence", "code_block")]


def list_code_spans(page: Path) -> list[str]:
    return [token.content for token in _walk(page) if token.type == "code_inline"]


def list_tables(page: Path) -> list[list[str]]:
    """Return the source lines of each table."""
    lines = page.read_text("utf-8").splitlines()
    return [lines[slice(*token.map)] for token in _parse(page) if token.type == "table_open" and token.map]
