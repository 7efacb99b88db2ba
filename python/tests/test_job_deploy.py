"""A skipped step returns its result after a deploy has changed the result's class."""

import sys
from types import ModuleType

import pydantic
import pytest

from statuswire import StatuswireError

IMPORTS = """
import typing
from dataclasses import dataclass, field
import pydantic
from pydantic import BaseModel, Field, PrivateAttr
"""
MODEL = "class Quote(BaseModel):"
DATACLASS = "@dataclass\nclass Quote:"
HEADS = {
    DATACLASS: "field(default_factory=list)",
    "@dataclass(frozen=True, slots=True)\nclass Quote:": "field(default_factory=list)",
    "@pydantic.dataclasses.dataclass\nclass Quote:": "Field(default_factory=list)",
    "class Quote(typing.NamedTuple):": "[]",
    MODEL: "Field(default_factory=list, alias='Tags')",
}


@pytest.fixture
def deploy(monkeypatch):
    def load(head, *lines):
        module = ModuleType("shop")
        monkeypatch.setitem(sys.modules, "shop", module)
        exec(IMPORTS + "\n    ".join([head, *lines]), vars(module))
        return module.Quote

    return load


@pytest.fixture
def stored(sw, c):
    """Stores a step's result, and returns a function that skips the step in the next attempt."""

    def store(result):
        def attempt(work, **options):
            seen = []
            with pytest.raises(ZeroDivisionError):
                sw.job(c, "j", lambda job: seen.append(job.step("Price", work, **options)) or 1 / 0, on_error=str)
            return seen[0]

        attempt(lambda step: result)
        return lambda **options: attempt(pytest.fail, **options)

    return store


@pytest.mark.parametrize("head", HEADS)
def test_a_new_field_gets_its_default(deploy, stored, caplog, head):
    old = deploy(head, "total: typing.Any")
    skip = stored({"quotes": [old(total=old(total=1)), old(total=2)]})
    new = deploy(head, "total: typing.Any", "currency: str = 'EUR'", f"tags: list = {HEADS[head]}")
    quotes = skip()["quotes"]
    assert quotes == [new(total=new(total=1)), new(total=2)]
    assert (type(quotes[0].total), quotes[0].total.currency, quotes[1].tags) == (new, "EUR", [])
    assert not caplog.text


@pytest.mark.parametrize("head", HEADS)
def test_a_removed_field_is_left_out(deploy, stored, caplog, head):
    skip = stored(deploy(head, "total: int", "note: str")(total=1, note="a"))
    new = deploy(head, "total: int", "@property", "def note(self): return 'b'")
    quote = skip()
    assert (quote, quote.note, caplog.text) == (new(total=1), "b", "")


@pytest.mark.parametrize("head", HEADS)
def test_a_new_field_without_a_default_leaves_the_stored_fields_readable(deploy, stored, head):
    old = deploy(head, "total: typing.Any")
    skip = stored([old(total=old(total=1)), old(total=2)])
    new = deploy(head, "currency: str", "total: typing.Any", "def doubled(self): return 2 * self.total")
    first, second = skip()
    assert (isinstance(first.total, new), first.total.total, second.doubled()) == (True, 1, 4)
    assert not hasattr(second, "currency")


@pytest.mark.parametrize("head", HEADS)
def test_a_new_field_without_a_default_is_reported_once_and_decode_can_set_it(deploy, stored, caplog, head):
    skip = stored([deploy(head, "total: int")(total=1)] * 2)
    new = deploy(head, "total: int", "currency: str", "note: str = 'new'")
    assert [quote.note for quote in skip()] == ["new", "new"]
    (warning,) = caplog.messages
    assert "'j.Price' is older than its class: Quote has a new field 'currency'" in warning
    assert skip(decode=lambda quotes: new(total=len(quotes), currency="EUR")) == new(total=2, currency="EUR")


@pytest.mark.parametrize("head", [DATACLASS, MODEL])
def test_a_result_with_an_unset_field_can_be_stored_again(sw, c, deploy, stored, head):
    skip = stored(deploy(head, "total: int")(total=1))
    deploy(head, "total: int", "currency: str")
    quote = skip()
    sw.job(c, "next", lambda job: quote)
    assert (sw.get_run(c, "next").result, sw.job(c, "next", pytest.fail).total) == ({"total": 1}, 1)


def test_a_named_tuple_with_an_unset_field_can_be_stored_again(sw, c, deploy, stored):
    head = "class Quote(typing.NamedTuple):"
    skip = stored(deploy(head, "total: int")(total=1))
    new = deploy(head, "currency: str", "total: int")
    quote = skip()
    sw.job(c, "next", lambda job: quote)
    again = sw.job(c, "next", pytest.fail)
    assert (isinstance(again, new), again.total) == (True, 1)


@pytest.mark.parametrize("head, declare", [(DATACLASS, "field"), (MODEL, "Field")])
def test_a_default_that_raises_leaves_its_field_unset(deploy, stored, head, declare):
    skip = stored(deploy(head, "total: int")(total=1))
    deploy(head, "total: int", f"user: str = {declare}(default_factory=lambda: 1 / 0)")
    quote = skip()
    assert (quote.total, hasattr(quote, "user")) == (1, False)


def test_a_model_that_has_become_a_dataclass_keeps_its_values(deploy, stored):
    skip = stored(deploy(MODEL, "total: int = 0")(total=1))
    new = deploy(DATACLASS, "total: int = 0")
    assert skip() == new(total=1)


def test_a_dataclass_that_has_become_a_model_gives_an_error_and_no_defaults(deploy, stored):
    skip = stored(deploy(DATACLASS, "total: int = 0")(total=1))
    deploy(MODEL, "total: int = 0")
    quote = skip()
    with pytest.raises(StatuswireError, match="decode"):
        _ = quote.total
    assert skip(decode=dict) == {"total": 1}


@pytest.mark.parametrize("head", [DATACLASS, MODEL])
def test_a_renamed_field_is_reported(deploy, stored, caplog, head):
    skip = stored(deploy(head, "amount: int")(amount=1))
    deploy(head, "total: int = 0")
    assert (skip().total, "after a rename" in caplog.text) == (0, True)


def test_a_model_keeps_its_extra_and_private_attributes(deploy, stored):
    head = "class Quote(BaseModel, extra='allow'):"
    old = deploy(head, "total: int", "_kept: int = PrivateAttr(0)")(total=1, currency="USD", other=2)
    old._kept = 3
    skip = stored(old)
    deploy(head, "total: int", "currency: str = 'EUR'", "_kept: int = PrivateAttr(0)", "_new: int = PrivateAttr(4)")
    quote = skip()
    assert (dict(quote), quote._kept, quote._new) == ({"total": 1, "currency": "USD", "other": 2}, 3, 4)


def test_a_models_new_default_is_copied_and_not_set(deploy, stored):
    old = deploy(MODEL, "total: int")
    skip = stored([old(total=1), old(total=2)])
    deploy(MODEL, "total: int", "tags: list = []")
    first, second = skip()
    first.tags.append("a")
    fields_set = first.__fields_set__ if pydantic.VERSION < "2" else first.model_fields_set
    assert (second.tags, fields_set) == ([], {"total"})
