"""`frozen` beside the dataclass that it stands in for."""

import copy
from dataclasses import FrozenInstanceError, asdict, dataclass, field, replace

import pytest

from zktui.core.frozen import frozen


@pytest.fixture(params=[frozen, dataclass(frozen=True, slots=True)], ids=["frozen", "dataclass"])
def record(request):
    return request.param


@pytest.fixture
def user(record):
    @record
    class User:
        name: str
        password: str = field(default="", repr=False)
        seen: list = field(default_factory=list, compare=False)

    return User


def test_fields_and_defaults(user):
    assert asdict(user("ann")) == {"name": "ann", "password": "", "seen": []}
    assert user("ann").seen is not user("ann").seen
    assert asdict(replace(user("ann", seen=[1]), password="x")) == {"name": "ann", "password": "x", "seen": [1]}
    assert copy.deepcopy(user("ann", "x", [1])).seen == [1]
    with pytest.raises(TypeError, match="name"):
        user()


def test_a_secret_is_not_in_its_repr(user):
    assert repr(user("ann", "s3cret")).endswith("User(name='ann', seen=[])")


def test_equal_by_class_and_compared_fields(user, record):
    @record
    class Admin(user):
        level: int = 1

    assert Admin("ann", level=2) != Admin("ann") != user("ann") != user("ann", "x")
    assert len({user("ann"), user("ann", seen=[1]), user("bob")}) == 2


def test_it_cannot_be_changed(user):
    with pytest.raises(FrozenInstanceError):
        user("ann").name = "bob"
    with pytest.raises(FrozenInstanceError):
        del user("ann").name


def test_what_it_would_not_call_is_refused():
    class Checked:
        def __post_init__(self): ...

    with pytest.raises(TypeError, match="needs dataclass"):
        frozen(Checked)
