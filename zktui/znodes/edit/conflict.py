"""Merges an edited text with the one that another client has written in the meantime."""

from zktui.util.line_diff import LineMatcher

OURS_MARKER = "<<<<<<< yours"
SEPARATOR_MARKER = "======="
THEIRS_MARKER = ">>>>>>> theirs"


def merge_with_markers(ours: str, theirs: str) -> str:
    """Merge two texts, with conflict markers for the user to resolve wherever they differ."""
    our_lines = ours.split("\n")
    their_lines = theirs.split("\n")
    merged: list[str] = []
    for tag, our_start, our_end, their_start, their_end in LineMatcher(our_lines, their_lines).get_opcodes():
        our_part = our_lines[our_start:our_end]
        if tag == "equal":
            merged += our_part
        else:
            merged += [OURS_MARKER, *our_part, SEPARATOR_MARKER, *their_lines[their_start:their_end], THEIRS_MARKER]
    return "\n".join(merged)


def has_conflict_markers(text: str) -> bool:
    lines = set(text.splitlines())
    return OURS_MARKER in lines or THEIRS_MARKER in lines
