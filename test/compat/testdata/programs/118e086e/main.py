"""This program was written against 118e086e."""

from pytest import raises

from statuswire import Client, Job

calls: list[str] = []


def count(step: Job) -> int:
    calls.append("count")
    return 7


def work(job: Job) -> int:
    rows = job.step("count", count)
    if job.attempt == 1:
        raise OSError("busy")
    job.write("Checked.")
    assert job.ask_and_release("Import?", options=["yes", "no"]) == "yes"
    job.commit(lambda: calls.append("commit"))
    return rows


def cancel_itself(job: Job) -> None:
    sw.cancel_run("c1", job.id, user="alice")
    job.commit(lambda: calls.append("commit after a cancel"))


with Client() as sw:
    # A job goes through a failure, an approval, a commit and a duplicate delivery.
    with raises(OSError):
        sw.job("c1", "import", work, title="Import", will_retry=True)
    assert sw.get_run("c1", "import").queued
    assert sw.job("c1", "import", work) is None
    [question] = sw.get_run("c1", "import").questions
    sw.answer_run("c1", "import", question=question, value="yes", user="alice")
    assert [sw.job("c1", "import", work) for _ in range(2)] == [7, 7]
    stored = sw.get_run("c1", "import")
    assert (stored.state, stored.retries, stored.parts) == ("completed", 1, {"answer": "Checked."})

    assert sw.job("c1", "export", cancel_itself) is None
    assert sw.get_run("c1", "export").state == "cancelled"
assert calls == ["count", "commit"]
print("ok")
