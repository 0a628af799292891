"""The drain of nodes: its planner, engine, state, resume and report. `safety` says when a member may be evicted."""
