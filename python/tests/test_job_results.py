"""A skipped step returns what it returned the first time."""

import asyncio
import random
import sys
from collections import Counter, OrderedDict, defaultdict, deque
from dataclasses import dataclass, is_dataclass
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from enum import Enum, IntFlag
from fractions import Fraction
from pathlib import Path
from typing import Any, NamedTuple
from uuid import UUID
from zoneinfo import ZoneInfo

import pydantic
import pytest

from statuswire import AsyncClient, BadRequestError, Client, StatuswireError
from statuswire._job.typed import from_typed


class Currency(str, Enum):
    EUR = "eur"


class Rights(IntFlag):
    READ = 1
    WRITE = 2


class Pair(NamedTuple):
    left: Any
    right: Any


@dataclass(frozen=True)
class Line:
    content: Any
    cents: int

    def __post_init__(self):
        object.__setattr__(self, "cents", self.cents * 100)


class Order(pydantic.BaseModel):
    total: Decimal = pydantic.Field(alias="Total")
    note: Any = None


class Name(str):
    pass


def scalar(rng):
    n = rng.randrange(-(10**6), 10**6)
    zone = rng.choice([None, timezone.utc, timezone(timedelta(hours=5.5)), ZoneInfo("Europe/Berlin")])
    numbers = [n, n**7, n / 7, float(n), -0.0, float("inf"), Decimal(n).scaleb(-2), Fraction(n, 7), complex(n, 1)]
    times = [
        date(2026, 1, 2),
        datetime(2026, 10, 25, 2, 30, 0, abs(n) // 2, zone, fold=n % 2),
        time(1),
        timedelta(n, 1, 2),
    ]
    texts = ["", "Decimal", "<é😀\u2028\0>", "\udc80", rng.randbytes(5), UUID(int=abs(n)), Path("/a b")]
    return rng.choice([None, True, *numbers, *times, *texts, Currency.EUR, Rights(3), range(n % 4)])


def value(rng, depth=3):
    if depth == 0 or rng.random() < 0.25:
        return scalar(rng)
    items = [value(rng, depth - 1) for _ in range(rng.randrange(4))]
    keyed = {scalar(rng): item for item in items}
    sequences = [items, tuple(items), deque(items, 9), set(keyed), frozenset(keyed), bytearray(b"a"), [float("nan")]]
    mappings = [keyed, dict(zip("zya", items, strict=False)), OrderedDict(keyed), defaultdict(list, keyed)]
    classes = [Counter(list(keyed)), Pair(items, 1), Line(items, 2), Order(Total="1.50", note=scalar(rng))]
    return rng.choice([*sequences, *mappings, *classes, {"result_omitted": True}])


def exactly(value):
    """Unlike ==, it tells 1 from 1.0 and True, and sees the order of keys."""
    if isinstance(value, set | frozenset):
        return type(value), sorted(map(repr, value))
    if isinstance(value, dict):
        return type(value), getattr(value, "default_factory", None), exactly(list(value.items()))
    if isinstance(value, list | tuple | deque):
        return type(value), [exactly(item) for item in value]
    return type(value), exactly(vars(value)) if is_dataclass(value) else repr(value)


def retried(sw, c, result, id="j", **options):
    """Returns what the step returns in the second attempt."""

    def first(job):
        assert job.step("Price", lambda step: result, **options) is result
        raise ValueError("boom")

    with pytest.raises(ValueError, match="boom"):
        sw.job(c, id, first, on_error=str)
    seen = []
    sw.job(c, id, lambda job: seen.append(job.step("Price", pytest.fail, **options)))
    return seen[0]


def test_a_value_keeps_its_type_after_a_retry(sw, c, caplog):
    for seed in range(40):
        rng = random.Random(seed)
        original = value(rng) if seed % 2 else [value(rng) for _ in range(25)]
        assert exactly(retried(sw, c, original, seed)) == exactly(original), f"seed {seed}"
    assert not caplog.text


def test_an_approved_job_pays_the_sum_and_not_the_joined_text(server, sw, c):
    async def work(job):
        total = await job.step("a", lambda step: Decimal("40")) + await job.step("b", lambda step: Decimal("5"))
        await job.ask_and_release("Pay?", id="q")
        return await job.commit(lambda: total)

    async def deliver():
        async with AsyncClient(server.url, server.token) as client:
            return await client.job(c, "j", work)

    assert asyncio.run(deliver()) is None
    sw.answer_run(c, "j", question="q", value="yes", user="alice")
    assert [asyncio.run(deliver()) for _ in ("completed", "skipped")] == [Decimal(45)] * 2
    assert [sw.get_run(c, id).result for id in ("j.a", "j")] == ["40", "45"]


def test_a_result_near_the_limit_keeps_its_types(sw, c):
    prices = [Decimal("1.50")] * 4_600
    assert retried(sw, c, prices) == prices


def test_the_first_attempt_warns_of_what_cannot_be_restored(sw, c, caplog):
    @dataclass
    class Local:
        pass

    for n, result in enumerate([Name("a"), Local(), object(), "x" * 40_000, bytes(200_000)]):
        sw.job(c, n, lambda job, result=result: job.step("Price", lambda step: result) and None)
        assert f"'{n}.Price'" in caplog.messages[n] and "decode" in caplog.messages[n]


def test_a_later_attempt_gets_an_error_when_it_uses_what_cannot_be_restored(sw, c):
    uses = [bool, str, len, lambda v: v == "a", lambda v: "a" + v, lambda v: v.upper, lambda v: isinstance(v, Name)]
    for n, result in enumerate([Name("a"), object(), "x" * 40_000, {Name("a")}]):
        restored = retried(sw, c, result, n)
        for use in uses:
            with pytest.raises(StatuswireError, match=f"'{n}.Price'.*decode"):
                use(restored)
    inside = retried(sw, c, {"total": Decimal(1), "names": [Name("a")]}, "inside")
    assert exactly(inside["total"]) == exactly(Decimal(1))
    with pytest.raises(StatuswireError, match=r"Name.*decode"):
        inside["names"][0].upper()
    sw.job(c, "all", lambda job: inside["names"])
    sw.job(c, "one", lambda job: inside["names"][0])
    assert [sw.get_run(c, id).result for id in ("all", "one")] == [["a"], "a"]


def test_encode_and_decode_restore_any_value(sw, c, caplog):
    assert exactly(retried(sw, c, Name("a"), "a", decode=Name)) == exactly(Name("a"))
    assert retried(sw, c, "x" * 40_000, "b", encode=len, decode=lambda length: "x" * length) == "x" * 40_000
    assert not caplog.text
    with pytest.raises(BadRequestError, match="needs decode"):
        sw.job(c, "c", lambda job: job.step("s", pytest.fail, encode=len))


def test_a_later_attempt_gets_no_other_value_if_the_server_rejects_the_types(server, proxy, c, caplog):
    proxy.intercept = lambda request: setattr(request, "body", request.body.replace(b"typed_result", b"other_fields"))
    with Client(proxy.url, server.token) as sw:
        restored = retried(sw, c, Decimal(40))
    with pytest.raises(StatuswireError, match="decode"):
        str(restored)
    assert "'j.Price'" in caplog.text


@pytest.mark.parametrize("name", ["builtins:print", "io:StringIO", "this:s", "print", "pathlib:os.getcwd"])
def test_stored_data_calls_and_imports_nothing(name):
    with pytest.raises(TypeError, match="cannot be restored"):
        from_typed([name], None, pytest.fail, pytest.fail)
    assert "this" not in sys.modules
