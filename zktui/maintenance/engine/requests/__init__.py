"""What the user asks of a run: commands, uncordons and repairs."""
