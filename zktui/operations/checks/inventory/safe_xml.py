"""XML that somebody's container holds, read without what makes that dangerous."""

from __future__ import annotations

from xml.etree import ElementTree


def parse(text: str) -> ElementTree.Element | None:
    """None for what is no XML, and for what declares entities of its own: those can grow without end."""
    if "<!DOCTYPE" in text or "<!ENTITY" in text:
        return None
    try:
        return ElementTree.fromstring(text)  # noqa: S314 - no entities, see above
    except ElementTree.ParseError:
        return None
