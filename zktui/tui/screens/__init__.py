"""The main screen, help, and the questions when the program ends."""
