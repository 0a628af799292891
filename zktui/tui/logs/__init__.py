"""The log pane, which shows the members' logs as one stream, and the incident screen."""
