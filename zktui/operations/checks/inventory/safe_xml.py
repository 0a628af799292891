"""Parse untrusted XML from a container safely."""

from xml.etree import ElementTree


def parse_xml(text: str) -> ElementTree.Element | None:
    """Parse the text. Return None if it is invalid, or has a DOCTYPE or entities, which can expand without limit."""
    if "<!DOCTYPE" in text or "<!ENTITY" in text:
        return None
    try:
        return ElementTree.fromstring(text)  # noqa: S314 - no entities, see above
    except ElementTree.ParseError:
        return None
