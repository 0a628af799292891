"""Runs the snapshot tests on the virtual-time loop of the UI tests."""

from tests.ui.conftest import pytest_asyncio_loop_factories, shared_css, virtual_time

__all__ = ["pytest_asyncio_loop_factories", "shared_css", "virtual_time"]
