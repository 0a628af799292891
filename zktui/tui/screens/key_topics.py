"""A phrase for each key, by the task that it belongs to. The help and the palette list keys in this order."""

from collections.abc import Iterable
from typing import NamedTuple

from zktui.tui.widgets.footer import KeyHint

TASK_TOPICS = {
    "Read the logs": {
        "LogPane.pause": "Pause the log",
        "LogPane.follow": "Follow the log again",
        "LogPane.show_event": "Show the whole event",
        "LogPane.open_run": "Show the run's report",
        "LogPane.fold(False)": "Unfold stack traces",
        "LogPane.fold(True)": "Fold stack traces",
        "LogPane.go_to_time": "Go to a time, such as 10m",
        "LogPane.load_previous": "Load the previous containers",
        "LogPane.cycle_timestamps": "Change the timestamps",
        "LogPane.toggle_raw": "Show raw lines or columns",
        "LogPane.toggle_wrap": "Wrap long lines, or not",
        "LogPane.incident": "Show the incident timeline",
        "PreviousLogPane.screen.dismiss(False)": "Return to the details",
    },
    "Narrow the logs": {
        "LogPane.filter": "Filter: word, !word or ~regex",
        "LogPane.find": "Search and highlight",
        "LogPane.go_to_match(1)": "Go to the next match",
        "LogPane.go_to_match(-1)": "Go to the previous match",
        "LogPane.end_search": "End the search",
        "LogPane.clear_filter": "Clear the filters",
        "LogPane.cycle_level": "Change the minimum level",
        "LogPane.members": "Choose the members",
        "LogPane.cycle_member": "Show one member at a time",
        "LogPane.toggle_polls": "Show or hide health checks",
    },
    "Choose members": {
        "MemberBar.move": "Select a member",
        "MemberBar.toggle_member": "Show or hide its lines",
        "MemberBar.show_all": "Show all members",
        "MemberBar.close": "Close the member filter",
    },
    "Keep log lines": {
        "LogView.select": "Select lines",
        "LogPane.clear_selection": "Clear the selection",
        "LogPane.copy": "Copy the lines",
        "LogPane.save": "Save to a file",
        "LogPane.toggle_save_all": "Save all or shown lines",
    },
    "Find a znode": {
        "ZnodeTree.toggle_branch": "Open or close the branch",
        "ZnodeTree.expand_or_descend": "Open it, or go to a child",
        "ZnodeTree.collapse_or_ascend": "Close it, or go to the parent",
        "ZnodePane.tool('find')": "Search names and values",
        "ZnodePane.search": "Search names and values",
        "ZnodePane.go": "Go to a path",
        "ZnodePane.back": "Return to the previous path",
        "ZnodePane.filter": "Filter the siblings",
        "ZnodePane.clear_filter": "Clear the filters",
        "ZnodePane.bookmark": "Add or remove a bookmark",
        "ZnodePane.tool('usage')": "Show the largest subtrees",
        "ZnodePane.tool('connect')": "Change the server or login",
    },
    "Read a znode": {
        "ZnodePane.show_stat": "Show the stat and the ACL",
        "ZnodePane.show_data": "Show the value",
        "ZnodePane.cycle_format": "Change the value's format",
        "ZnodePane.refresh": "Read it again",
        "ZnodePane.copy": "Copy the path",
        "ZnodePane.copy_value": "Copy the value",
        "ValuePane.copy_value": "Copy the value",
        "ZnodePane.tool('save')": "Save the value to a file",
        "ZnodePane.tool('pipe')": "Pipe the value to a command",
        "ZnodePane.tool('compare')": "Compare the subtree",
        "ZnodePane.tool('export')": "Export the subtree to a file",
    },
    "Change znodes": {
        "ZnodePane.tool('edit')": "Edit the value",
        "ZnodePane.tool('create')": "Create a znode",
        "ZnodePane.tool('delete')": "Delete the subtree",
        "ZnodePane.tool('acl')": "Change the ACL",
        "ZnodePane.tool('copy')": "Copy the subtree to a path",
        "ZnodePane.tool('move')": "Move the subtree",
        "ZnodePane.tool('import')": "Import an exported file",
        "ZnodePane.tool('undo')": "Undo the last change",
        "DiffScreen.answer('write')": "Write the change",
        "DiffScreen.answer('edit')": "Edit the value again",
        "DiffScreen.discard": "Discard the change",
        "ComparisonScreen.mark_all": "Select all except deletions",
        "ComparisonScreen.apply": "Apply the selected differences",
    },
    "Use the result": {
        "WalkScreen.go": "Go to the selected znode",
        "WalkScreen.stop": "Stop the search",
        "PipeScreen.copy": "Copy the output",
    },
    "Check the setup": {
        "ChecksPane.run": "Run all checks",
        "ChecksPane.run_chapter": "Run the selected chapter",
        "ChecksPane.toggle_passed": "Show or hide passed checks",
        "ChecksPane.toggle_zoom": "Zoom the details",
        "ChecksPane.copy": "Copy the fix or the command",
    },
    "Watch the load": {
        "DashboardScreen.turn_page": "Show other charts",
        "DashboardScreen.cycle_member": "Show one member at a time",
        "DashboardScreen.sort_clients": "Change the clients' order",
        "DashboardScreen.reload": "Measure the clients now",
        "DashboardScreen.zoom": "Zoom the lists",
    },
    "Inspect": {
        "DetailsScreen.replies": "Show the server's replies",
        "DetailsScreen.previous_log": "Show the previous container's log",
        "DetailsScreen.toggle_yaml": "Show the YAML or the description",
        "DetailsScreen.copy": "Copy the page",
        "DetailsScreen.retry": "Read it again",
        "RepliesScreen.show_word('mntr')": "Show the metrics (mntr)",
        "RepliesScreen.show_word('conf')": "Show the configuration (conf)",
        "RepliesScreen.show_word('envi')": "Show the environment (envi)",
        "RepliesScreen.show_word('cons')": "Show the connections (cons)",
    },
    "Trace an incident": {
        "IncidentScreen.logs": "Show the logs of that time",
        "IncidentScreen.toggle_verbose": "List all or notable events",
        "IncidentScreen.set_since": "Change the start of the period",
    },
    "Choose nodes": {
        "NodeGrid.choose": "Review the plan (a dry run)",
        "NodeGrid.mark": "Select or deselect the node",
        "SelectNodesScreen.mark_ensemble": "Select the ZooKeeper nodes",
        "SelectNodesScreen.label": "Select nodes by label",
        "SelectNodesScreen.clear": "Clear the selection",
        "SelectNodesScreen.copy": "Copy the node's name",
    },
    "Review the plan": {
        "ReviewScreen.start_after_pause": "Start, after a confirmation",
        "ReviewScreen.start": "Start, after a confirmation",
        "ReviewScreen.acknowledge": "Acknowledge a finding",
        "ReviewScreen.remediate": "Apply the offered fix",
        "ReviewScreen.work": "Hold, reboot or replace nodes",
        "ReviewScreen.options": "Change the options",
        "ReviewScreen.toggle_details": "Show or hide the simulation",
        "ReviewScreen.note": "Add a note to the run",
        "ReviewScreen.copy": "Copy the command line",
    },
    "Control the run": {
        "RunScreen.uncordon": "Uncordon the node",
        "RunScreen.end_hold": "End the hold",
        "RunScreen.pause": "Pause the run",
        "RunScreen.resume": "Resume the run",
        "RunScreen.skip": "Skip the node or the wait",
        "RunScreen.abort": "Abort; cordons stay",
        "RunScreen.back": "Leave; the run continues",
        "RunScreen.close": "Close this screen",
        "RunScreen.reopen": "Resume the stopped run",
        "UnfinishedScreen.resume": "Resume the selected run",
        "UnfinishedScreen.abort": "Discard it; cordons stay",
        "OperationScreen.start": "Start, after a confirmation",
        "OperationScreen.stop": "Stop after this request",
    },
    "Unblock the run": {
        "RunScreen.remediate": "Apply the offered fix",
        "RunScreen.override": "Override a failing check",
        "RunScreen.unlisted('override')": "Override a failing check",
        "RunScreen.choose('retry')": "Run the command again",
        "RunScreen.unlisted('retry')": "Run the command again",
        "RunScreen.choose('continue')": "Continue despite the failure",
        "RunScreen.unlisted('continue')": "Continue despite the failure",
        "RunScreen.choose('leave')": "Go on, and leave it cordoned",
        "RunScreen.unlisted('leave')": "Go on, and leave it cordoned",
    },
    "Follow the run": {
        "RunScreen.report": "Show the report",
        "RunScreen.logs": "Show the members' logs",
        "RunScreen.toggle_verbose": "Show every step, or fewer",
        "OperationScreen.toggle_verbose": "Show every step, or fewer",
        "RunScreen.note": "Add a note to the run",
        "RunScreen.copy": "Copy the node's name",
        "RunScreen.tab('now')": "Go to the overview",
        "RunScreen.tab('steps')": "Go to the nodes",
        "RunScreen.tab('budget')": "Go to the PDB",
        "RunScreen.tab('journal')": "Go to the journal",
        "RunScreen.tab('output')": "Go to the command's output",
    },
    "Read a report": {
        "RunsScreen.toggle_zoom": "Zoom the report",
        "RunsScreen.toggle_verbose": "Show every section, or fewer",
        "RunsScreen.logs": "Show the logs of that time",
    },
    "Find what is wrong": {
        "MainScreen.problems": "List problems and next steps",
        "MainScreen.incident": "Show the incident timeline",
        "MainScreen.dashboard": "Show the load and the clients",
        "MainScreen.details": "Describe the member or node",
        "MainScreen.focus_pane('logs')": "Read the logs",
        "MainScreen.member_logs": "Read the member's log",
        "MainScreen.focus_pane('znodes')": "Browse and edit znodes",
        "MainScreen.focus_pane('checks')": "Check the setup",
        "MainScreen.budget": "Describe the PDB",
    },
    "Maintain": {
        "MainScreen.maintain": "Drain nodes safely",
        "MainScreen.restart": "Restart the member safely",
        "MainScreen.shell": "Open a shell in the member",
        "MainScreen.unfinished": "Show the unfinished runs",
        "MainScreen.other_run": "Show another terminal's run",
        "MainScreen.runs": "Show past runs and reports",
        "DetailsScreen.cordon(True)": "Cordon the node",
        "DetailsScreen.cordon(False)": "Uncordon the node",
        "DetailsScreen.restart": "Restart the member safely",
        "DetailsScreen.shell": "Open a shell in the member",
    },
}
"""The phrases of each topic, by `Class.action`. An action without its arguments stands for all of them."""

GENERAL_TOPICS = {
    "Learn on the demo": {
        "ZktuiApp.inject_fault": "Inject or clear a fault",
        "MainScreen.lesson('next')": "Go to the next lesson",
        "MainScreen.lesson('back')": "Go to the previous lesson",
        "MainScreen.lesson('trigger')": "Inject the lesson's fault",
        "MainScreen.lesson('copy')": "Copy its kubectl command",
        "MainScreen.lesson('hide')": "Hide or show the lesson",
    },
    "Switch the view": {
        "MainScreen.focus_pane('ensemble')": "Go to the members",
        "MainScreen.focus_pane('nodes')": "Go to the nodes",
        "app.focus_next": "Go to the next pane",
        "app.focus_previous": "Go to the previous pane",
        "MainScreen.zoom": "Zoom the pane",
        "MainScreen.ensembles": "Choose another ensemble",
        "MainScreen.look_elsewhere": "Switch context or namespace",
        "app.contexts": "Switch context or namespace",
        "MainScreen.toggle_time_zone": "Show local time or UTC",
    },
    "Control zktui": {
        "reload": "Read it again",
        "back": "Go back",
        "dismiss": "Go back",
        "ZktuiApp.command_palette": "Find and run any command",
        "ZktuiApp.help": "Show this help",
        "ZktuiApp.redraw": "Redraw the screen",
        "screen.copy_text": "Copy a selection, or quit",
        "ZktuiApp.quit": "Quit zktui",
    },
    "Work with rows": {
        "FilterPane.filter": "Filter the rows",
        "Grid.sort": "Sort by the next column",
        "Grid.reverse_sort": "Reverse the order",
        "Grid.copy_name": "Copy the full name",
        "Grid.mark": "Select or deselect the row",
    },
    "Move": {
        **dict.fromkeys(("move", "scroll_up", "scroll_down"), "Move up or down"),
        **dict.fromkeys(("page", "page_up", "page_down"), "Move by a page"),
        **dict.fromkeys(("jump", "oldest", "newest", "scroll_home", "scroll_end"), "Go to the start or end"),
        **dict.fromkeys(("pan", "scroll_left", "scroll_right"), "Scroll sideways"),
        **dict.fromkeys(("page_left", "page_right"), "Page sideways"),
    },
}
"""The topics that are no task of their own. An action without a class has the same meaning in every class."""
OTHER_TOPIC = "Other keys"

_PHRASES = {
    name: (topic, phrase)
    for topic, phrases in (TASK_TOPICS | GENERAL_TOPICS).items()
    for name, phrase in phrases.items()
}
_POSITIONS = {name: position for position, name in enumerate(_PHRASES)}


class DescribedKey(NamedTuple):
    hint: KeyHint
    topic: str
    phrase: str


def describe_keys(hints: Iterable[KeyHint]) -> list[DescribedKey]:
    """Return the keys in the order of the topics. A key without a phrase comes last, with its description."""
    known: list[tuple[str, KeyHint]] = []
    others: list[DescribedKey] = []
    for hint in hints:
        if (name := _find_name(hint)) is not None:
            known.append((name, hint))
        else:
            others.append(DescribedKey(hint, OTHER_TOPIC, hint.description))

    known.sort(key=lambda pair: _POSITIONS[pair[0]])
    return [*(DescribedKey(hint, *_PHRASES[name]) for name, hint in known), *others]


def _find_name(hint: KeyHint) -> str | None:
    """Return the most specific name under which the key's action has a phrase."""
    prefixes = [*(f"{owner.__name__}." for owner in hint.owner.__mro__), ""]
    bare_action, _, _ = hint.action.partition("(")
    names = (prefix + action for prefix in prefixes for action in (hint.action, bare_action))
    return next((name for name in names if name in _PHRASES), None)
