"""Reads Java properties, the format of zoo.cfg, of java.security and of log4j's configuration."""

import re

lazy from javaproperties.reading import loads

from zktui.util.lazy_package import import_package

_UNUSED_MODULES = ("javaproperties.propclass", "javaproperties.propfile", "javaproperties.xmlprops")
"""They would load urllib.request and the XML parsers."""
_INVALID_ESCAPE_PATTERN = re.compile(r"(?P<backslash>\\\\)|\\(?=u(?![0-9a-fA-F]{4}))")


def parse_properties(text: str) -> dict[str, str]:
    """Return the settings as ZooKeeper reads them: the last value of a key wins, and values are trimmed."""
    import_package("javaproperties", lazy_modules=_UNUSED_MODULES)
    # Java refuses a file with an invalid \u escape. Its other settings are still worth reporting on.
    loadable = _INVALID_ESCAPE_PATTERN.sub(r"\g<backslash>", text)
    settings = loads(loadable)
    return {_clean(key): _clean(value) for key, value in settings.items()}


def _clean(text: str) -> str:
    """Trim the text, and replace any lone surrogate, which an escape can produce and no output can encode."""
    return text.strip().encode(errors="replace").decode()
