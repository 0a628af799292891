"""Reads a zoo.cfg in a container without its secrets, which therefore never leave the pod."""

from zktui.util.java_properties import parse_properties

HIDDEN_VALUE = "(hidden)"
"""What the script prints in place of a secret."""
SECRET_KEY_PATTERN = "(pass|pwd|secret|token|credential|superdigest|jaas|(access|api|private).?key)"  # noqa: S105
"""An extended regular expression for a part of a secret's key, in any case."""

# Comments can hold old passwords. A value can continue on the next line, so those are joined before values are hidden.
# The last grep fails if one of the other programs is missing, because no output is not an empty file.
PRINT_CONFIG_SCRIPT = (
    r"""c=$(cat "$1") && printf '%s\n' "$c" | sed -E -e 's/^[[:space:]]*[#!].*//' | tr -d '\r' | tr '\n' '\r' """
    + r"""| sed -E -e 's/([^\\](\\\\)*)\\<CR> */\1/g' | tr '\r' '\n' """.replace("<CR>", "\r")
    + rf"""| sed -E -e 's/^([[:space:]]*[^[:space:]=:]*{SECRET_KEY_PATTERN}[^[:space:]=:]*).*/\1={HIDDEN_VALUE}/I' """
    + "| grep -a '^'"
)
"""Prints the file `$1`."""

SEPARATOR_PATTERN = "[[:space:]]*[[:space:]=:][[:space:]]*"
"""What stands between a key and its value, for the scripts that need a setting inside the pod."""


def find_dynamic_file(zoo_cfg: str) -> str:
    """Return the dynamicConfigFile if it is an absolute path, or else ""."""
    path = parse_properties(zoo_cfg).get("dynamicConfigFile", "")
    return path if path.startswith("/") else ""
