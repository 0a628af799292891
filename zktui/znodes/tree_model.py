"""Maps rows to the znodes of a lazily loaded tree, for any number of children. It does not use Textual.

A branch stores only its children's names, and no object per child, so a million siblings cost no more than their names.
A row is found by walking only the expanded branches above it.
"""

import enum
from array import array
from bisect import bisect_left
from collections.abc import Callable, Collection, Iterator, Sequence

from msgspec import Struct

from zktui.core.zookeeper.types import Stat
from zktui.util.natsort import choose_sort_key
from zktui.znodes.paths import get_basename, get_parent_path, join_path


class BranchState(enum.Enum):
    NOT_LOADED = enum.auto()
    """The children have not been requested yet."""
    LOADING = enum.auto()
    LISTED = enum.auto()
    TOO_MANY = enum.auto()
    """There are too many children to list. `names` has only those that the user navigated to by path."""
    FAILED = enum.auto()
    """The listing failed. `names` has the children known before, and those that the user navigated to by path."""


class Branch:
    """An expanded znode.

    Its rows are the children that match the filter, each followed by its own branch if expanded, and then a note row.
    """

    def __init__(self, path: str, parent: Branch | None = None) -> None:
        self.path = path
        self.parent = parent
        self.state = BranchState.NOT_LOADED if parent is None else BranchState.LOADING
        self.stat: Stat | None = None
        """The stat from when the children were listed or counted."""
        self.error = ""
        """The reason for the `FAILED` state."""
        self.names: Sequence[str] = ()
        """The children's names in display order. The sequence is never changed in place."""
        self.deleted: frozenset[str] = frozenset()
        """The names of children that were deleted but are still shown."""
        self._sort_key: Callable[[str], str] = choose_sort_key(count=0)
        self.filter = ""
        self._filtered_indexes: array[int] | None = None
        self._expanded: dict[str, Branch] = {}
        self._visible_branches: list[tuple[int, Branch]] = []
        self.height = int(self.has_note)
        """The number of rows below this znode's own row."""

    def __len__(self) -> int:
        """Return the number of children that match the filter."""
        return len(self.names) if self._filtered_indexes is None else len(self._filtered_indexes)

    def get_name(self, position: int) -> str:
        return self.names[position if self._filtered_indexes is None else self._filtered_indexes[position]]

    def get_position(self, name: str) -> int | None:
        """Return the child's position among the visible children, or None if it is not visible."""
        index = self._find_index(name)
        if index is None:
            return None
        if self._filtered_indexes is None:
            return index
        indexes = self._filtered_indexes
        position = bisect_left(indexes, index)
        return position if position < len(indexes) and indexes[position] == index else None

    @property
    def has_note(self) -> bool:
        """Whether a status row follows the children."""
        if self.state is BranchState.NOT_LOADED:
            return False
        return self.state is not BranchState.LISTED or not len(self) or bool(self.filter)

    @property
    def expanded_children(self) -> Sequence[Branch]:
        """The expanded branches among the children, including those that the filter hides."""
        return list(self._expanded.values())

    @property
    def is_deleted(self) -> bool:
        """Whether this znode or one of its ancestors has been deleted."""
        parent = self.parent
        return parent is not None and (get_basename(self.path) in parent.deleted or parent.is_deleted)

    def update(
        self,
        state: BranchState,
        *,
        names: Sequence[str] | None = None,
        stat: Stat | None = None,
        error: str = "",
        keep_visible: Collection[str] = (),
    ) -> None:
        """Apply the result of a read. `names` must be in display order.

        Children that no longer exist remain in `deleted` if they are in `keep_visible` or were already marked as
        deleted. The others are removed. The remaining children stay expanded or collapsed as they were.
        """
        self.state = state
        self.error = error
        self.stat = stat or self.stat
        if names is not None:
            retained = [name for name in {*keep_visible, *self.deleted} if self._find_index(name) is not None]
            self.names = names
            self._sort_key = choose_sort_key(len(names))
            self.deleted = frozenset(name for name in retained if self._find_index(name) is None)
            self._insert_names(self.deleted)
            self._reindex()
        self._update_layout()

    def pin(self, name: str) -> None:
        """Show this child even though the branch has not been listed."""
        if self._find_index(name) is None:
            self._insert_names((name,))
        self.deleted -= {name}
        self._reindex()
        self._update_layout()

    def mark_deleted(self, name: str) -> None:
        """Mark a child as deleted, but keep showing it."""
        if self._find_index(name) is not None:
            self.deleted |= {name}

    def remove_deleted(self, names: Collection[str]) -> None:
        """Stop showing the named children that are marked as deleted."""
        removed = self.deleted.intersection(names)
        if removed:
            self.names = [name for name in self.names if name not in removed]
            self.deleted -= removed
            self._reindex()
            self._update_layout()

    def _insert_names(self, names: Collection[str]) -> None:
        if names:
            merged = list(self.names)
            for name in names:
                merged.insert(bisect_left(merged, self._sort_key(name), key=self._sort_key), name)
            self.names = merged

    def _reindex(self) -> None:
        self._filtered_indexes = self._apply_filter()
        self._expanded = {name: branch for name, branch in self._expanded.items() if self._find_index(name) is not None}

    def set_filter(self, text: str) -> None:
        """Show only children whose name contains the text, ignoring case unless the text has a capital letter."""
        self.filter = text
        self._filtered_indexes = self._apply_filter()
        self._update_layout()

    def expand(self, name: str) -> Branch:
        """Expand a child and return its branch. Raises `KeyError` if there is no such child."""
        if self._find_index(name) is None:
            raise KeyError(name)
        if name not in self._expanded:
            self._expanded[name] = Branch(join_path(self.path, name), self)
            self._update_layout()
        return self._expanded[name]

    def collapse(self, name: str) -> None:
        if self._expanded.pop(name, None) is not None:
            self._update_layout()

    def _find_index(self, name: str) -> int | None:
        """Return the name's index in `names`, or None if it is absent."""
        index = bisect_left(self.names, self._sort_key(name), key=self._sort_key)
        return index if index < len(self.names) and self.names[index] == name else None

    def _apply_filter(self) -> array[int] | None:
        text = self.filter
        if not text:
            return None
        if text != text.lower():
            return array("I", (i for i, name in enumerate(self.names) if text in name))
        return array("I", (i for i, name in enumerate(self.names) if text in name.lower()))

    def _update_layout(self) -> None:
        visible: list[tuple[int, Branch]] = []
        for name, branch in self._expanded.items():
            position = self.get_position(name)
            if position is not None:
                visible.append((position, branch))
        self._visible_branches = sorted(visible, key=lambda item: item[0])
        self._update_height()

    def _update_height(self) -> None:
        nested_rows = sum(branch.height for _, branch in self._visible_branches)
        self.height = len(self) + nested_rows + int(self.has_note)
        if self.parent is not None:
            self.parent._update_height()

    def locate_row(self, row: int) -> tuple[Branch, int]:
        """Return the branch that contains a row, and the position in it.

        Row 0 is this branch's first child. A position equal to the branch's length means its note row.
        """
        nested_rows = 0
        for position, branch in self._visible_branches:
            start = position + nested_rows
            if row <= start:
                break
            if row <= start + branch.height:
                return branch.locate_row(row - start - 1)
            nested_rows += branch.height
        return self, row - nested_rows

    def get_child_row(self, position: int) -> int:
        """Return the row of the child at this position, relative to this branch."""
        return position + sum(branch.height for index, branch in self._visible_branches if index < position)

    def get_child(self, name: str) -> Branch | None:
        return self._expanded.get(name)


class TreeRow(Struct, frozen=True):
    """One row of the tree: a znode, or with `is_note`, a status line about a branch's children."""

    path: str
    depth: int
    branch: Branch | None
    """The znode's own branch if it is expanded. For a note row, the branch that it describes."""
    is_note: bool = False
    deleted: bool = False
    """Whether the znode was deleted but is still shown."""


class TreeModel:
    """The rows of the whole tree. Row 0 is the root."""

    def __init__(self) -> None:
        self.root = Branch("/")

    def __len__(self) -> int:
        return 1 + self.root.height

    def get_row(self, index: int) -> TreeRow:
        """Return the row at this index. Raises `IndexError` if there is none."""
        if not 0 <= index < len(self):
            raise IndexError(index)
        if index == 0:
            return TreeRow("/", depth=0, branch=self.root)

        branch, position = self.root.locate_row(index - 1)
        depth = branch.path.count("/") if branch.path != "/" else 0
        if position == len(branch):
            return TreeRow(branch.path, depth + 1, branch, is_note=True)
        name = branch.get_name(position)
        deleted = name in branch.deleted or branch.is_deleted
        return TreeRow(join_path(branch.path, name), depth + 1, branch.get_child(name), deleted=deleted)

    def find_branch(self, path: str) -> Branch | None:
        """Return the znode's branch, or None if it is not expanded."""
        if path == "/":
            return self.root
        branch = self.root
        for name in path.split("/")[1:]:
            child = branch.get_child(name)
            if child is None:
                return None
            branch = child
        return branch

    def find_row_index(self, path: str, *, note: bool = False) -> int | None:
        """Return the row index of a znode, or with `note` of its note row, or None if that is not visible."""
        if path == "/":
            return self.root.height if note else 0

        parent = self.find_branch(get_parent_path(path))
        if parent is None:
            return None
        position = parent.get_position(get_basename(path))
        if position is None:
            return None
        start = self.find_row_index(parent.path)
        if start is None:
            return None

        row = start + 1 + parent.get_child_row(position)
        if not note:
            return row
        own_branch = parent.get_child(get_basename(path))
        if own_branch is None or not own_branch.has_note:
            return None
        return row + own_branch.height

    def iter_branches(self) -> Iterator[Branch]:
        """Yield every expanded branch, parents before their children."""
        stack = [self.root]
        while stack:
            branch = stack.pop()
            yield branch
            stack += branch.expanded_children
