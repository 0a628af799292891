"""How long a test waits for something it expects before it fails.

A deadline only keeps a broken test from hanging; it never checks that something is fast. Set ZKTUI_TEST_TIME_SCALE=3
on a slow machine, or 0.2 to see a failure sooner.
"""

import os

DEADLINE = 30.0 * float(os.environ.get("ZKTUI_TEST_TIME_SCALE", "1"))
"""Seconds for one step, such as a reply, a repaint or the exit of a process."""

CLUSTER_DEADLINE = 8 * DEADLINE
"""Seconds for a change in a cluster, which takes many steps: a member rejoins, or a rollout finishes."""
