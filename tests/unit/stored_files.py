"""The locations of the journals, exports and backups that earlier releases wrote."""

from pathlib import Path

RELEASED_DIR = Path(__file__).parent / "znodes" / "released"
STORED_JOURNALS_DIR = Path(__file__).parent / "maintenance" / "stored"
"""Journals written by zktui 0.1, which do not record their cluster."""
