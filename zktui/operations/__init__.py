"""Work on an ensemble other than node maintenance: checks, restarts, deploys, rollouts and drills."""
