"""Work on an ensemble other than node maintenance: checks, rollouts and drills."""
