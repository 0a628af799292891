"""The parts of the run screen. `run_view` derives one state from the run and the cluster, and the panels render it."""
