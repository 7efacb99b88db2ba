import asyncio
import logging
import re
import threading
from contextlib import contextmanager

import pytest
from server import until

from statuswire import AsyncClient, Client, LogHandler

log = logging.getLogger("job")


@contextmanager
def installed(handler):
    """On the root logger at DEBUG, where it also gets the records of httpx and asyncio."""
    level = logging.root.level
    logging.root.setLevel(logging.DEBUG)
    logging.root.addHandler(handler)
    try:
        yield handler
    finally:
        logging.root.removeHandler(handler)
        logging.root.setLevel(level)


def test_records_arrive_in_order_and_cause_no_others(sw, c, history):
    with installed(LogHandler(sw, c)), sw:
        for n in range(1_000):
            log.info("row %d", n)
        log.info("")
        log.warning("\0" * 100_000)
        log.error("failed", exc_info=KeyError("caf\udce9"))
    *rows, long, error = history("info", "error")
    assert [row["text"] for row in rows] == [f"row {n}" for n in range(1_000)]
    assert (long["text"][-2:], long["metadata"]) == ("\0…", {"level": "WARNING", "logger": "job"})
    assert (error["category"], error["text"][:15]) == ("error", "failed\nKeyError")


def test_each_record_goes_to_its_own_run(server, c, history):
    async def job(sw, id):
        async with sw.run(c, id=id):
            log.info(id)
            await asyncio.to_thread(log.info, id)
        log.info("outside")

    async def main():
        async with AsyncClient(server.url, server.token) as sw:
            await asyncio.gather(job(sw, "a"), job(sw, "b"))

    with installed(LogHandler()):
        asyncio.run(main())
    assert sorted(status["run"] + status["text"] for status in history("info")) == ["aa", "aa", "bb", "bb"]


def test_a_runs_handler_takes_threads_but_not_other_runs(sw, c, history):
    with sw.run(c) as run, installed(LogHandler(run, category="tool")):
        with sw.run(c):
            log.info("of another run")
        thread = threading.Thread(target=log.info, args=["thread"])
        thread.start()
        thread.join()
    assert [status["text"] for status in history("tool")] == ["thread"]


def test_a_full_buffer_never_blocks_and_the_loss_is_counted(server, proxy, c, history):
    release = proxy.hold("/statuses")
    with Client(proxy.url, server.token, buffer_size=2_000) as sw, installed(LogHandler(sw, c)):
        for n in range(500):
            log.info("row %d", n)
        release.set()
    statuses = history("info")
    assert len(statuses) < 50
    assert sum(status["metadata"].get("dropped", 1) for status in statuses) == 500


def test_records_lost_in_an_outage_are_counted(server, proxy, c, history, caplog):
    proxy.intercept = lambda request: (503, b"") if b"lost" in request.body else None
    with Client(proxy.url, server.token, retry_for=0) as sw, installed(LogHandler(sw, c)) as handler:
        log.info("lost")
        until(lambda: "could not publish" in caplog.text)
        handler.flush()
        log.info("stored")
    assert [status["metadata"].get("dropped") for status in history("info")] == [None, 1]


def test_records_in_a_part_stay_with_the_run(sw, c, history):
    with installed(LogHandler(part="log")), sw.run(c) as run:
        log.info("first")
        run.write("answer")
        log.error("second")
    assert (run.get().parts, history("info", "error")) == ({"log": "first\nsecond\n", "answer": "answer"}, [])


@pytest.mark.parametrize("replace", [False, True])
def test_a_long_log_is_cut_and_leaves_room_for_the_answer(sw, c, replace):
    lines = [f"{n:04} {'x' * 994}\n" for n in range(5_000)]
    with installed(LogHandler(part="log")), sw.run(c, replace=replace) as run:
        for line in lines:
            log.info(line.strip())
        run.write("a" * 2_000_000)
    stored, whole = run.get(), "".join(lines)
    head, omitted, end = re.split(r"\n?\[… (\d+) bytes of earlier output omitted\]\n", stored.parts["log"])
    assert (stored.state, len(stored.parts["answer"])) == ("completed", 2_000_000)
    assert (head, end) == (whole[: len(head)], whole[len(head) + int(omitted) :])
    assert len(end) > 10_000
