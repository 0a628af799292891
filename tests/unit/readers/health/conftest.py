import random

import pytest


@pytest.fixture(autouse=True)
def seeded_spacing():
    """Polls are spaced at random, and a measurement of 5 s can miss a pause by chance."""
    state = random.getstate()
    random.seed(0)
    yield
    random.setstate(state)
