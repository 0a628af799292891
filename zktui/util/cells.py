"""Measures and cuts printable text in terminal cells. ASCII text is measured without importing Rich."""

lazy from rich.cells import cell_len, set_cell_size


def measure_width(text: str) -> int:
    """Return the width of the text in cells. A wide character takes two, and a combining one none."""
    return len(text) if text.isascii() else cell_len(text)


def cut_to_width(text: str, width: int) -> str:
    """Truncate the text with a trailing ellipsis if it is wider than `width` cells."""
    if measure_width(text) <= width:
        return text
    return set_cell_size(text, width - 1) + "…" if width > 0 else ""
