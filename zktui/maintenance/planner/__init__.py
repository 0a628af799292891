"""The plan: which node when, what it costs, and the run simulated step by step."""
