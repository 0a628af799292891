"""The main screen, the help screen, and the app's other top-level screens and dialogs."""
