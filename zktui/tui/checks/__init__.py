"""The pane that runs and displays the checks of the tutorial's chapters."""
