"""A job with steps and typed results."""

from dataclasses import dataclass
from decimal import Decimal

from pytest import raises

from statuswire import Client, FailedAttempt, Job, JobOutcome

calls: list[str] = []
outcomes: list[JobOutcome] = []


@dataclass
class Invoice:
    total: Decimal
    lines: tuple[int, ...]


def load(step: Job) -> Invoice:
    calls.append("load")
    return Invoice(Decimal("1.50"), (1, 2))


def work(job: Job) -> Invoice:
    invoice = job.step("load", load)
    secret = job.step("encoded", lambda step: b"ab", encode=bytes.hex, decode=bytes.fromhex)
    assert (invoice, secret) == (Invoice(Decimal("1.50"), (1, 2)), b"ab")
    if job.attempt == 1:
        raise OSError("busy")
    assert job.stream([{"delta": "Se"}, {}, {"delta": "nt."}], text=lambda chunk: chunk.get("delta")) == "Sent."
    return invoice


with Client() as sw:
    # The steps of a retry, and a duplicate delivery, return their results with their types.
    with raises(OSError):
        sw.job("c1", "invoice", work, will_retry=True, on_outcome=outcomes.append)
    first, again = (sw.job("c1", "invoice", work, on_outcome=outcomes.append) for _ in range(2))
    assert first == again == Invoice(Decimal("1.50"), (1, 2))
    stored = sw.get_run("c1", "invoice")
    assert (stored.state, stored.parts) == ("completed", {"answer": "Sent."})
    failed: FailedAttempt = stored.failed_attempts[0]
    assert (failed.number, failed.state) == (1, "failed")
assert calls == ["load"]
assert outcomes == ["completed", "skipped"]
print("ok")
