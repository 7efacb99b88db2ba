"""Forks and exits, each in a process of its own."""

import pytest

FORK = """
import logging, os, sys, time
import statuswire

c, sw = sys.argv[1], statuswire.Client()
logging.basicConfig(format="%(message)s", handlers=[statuswire.LogHandler(sw, c)])

def cancel(run):
    sw.cancel_run(c, run.id, user="alice")
    while not run.cancelled:
        time.sleep(0.01)

with sw, sw.run(c, id="parent") as parent:
    for n in range(3):
        parent.write(f"{n} ")
        logging.warning(f"parent {n}")
        if os.fork() == 0:
            try:
                parent.write("child")
            except statuswire.ClosedError:
                logging.warning(f"child {n}")
            with sw.run(c, id=n) as run:
                run.write("child")
                cancel(run)
            sys.exit()  # through the parent's blocks
    assert [os.wait()[1] for _ in range(3)] == [0, 0, 0]
    parent.write("end")
    cancel(parent)
"""


def test_children_use_the_client_and_leave_the_parents_run_alone(server, sw, c, history):
    assert server.script(FORK, c, PYTHONWARNINGS="ignore::DeprecationWarning").stderr == ""
    runs = [sw.get_run(c, id) for id in ("parent", 0, 1, 2)]
    assert [(run.state, run.parts["answer"]) for run in runs] == [
        ("cancelled", "0 1 2 end"),
        *[("cancelled", "child")] * 3,
    ]
    assert sorted(s["text"] for s in history("info")) == [f"{who} {n}" for who in ("child", "parent") for n in range(3)]


EARLY_FORK = """
import logging, multiprocessing, sys, time, statuswire

sw = statuswire.Client()
logging.root.addHandler(statuswire.LogHandler(sw, sys.argv[1]))
loaded = len(sys.modules)
logging.error("starting")
while len(sys.modules) == loaded:
    time.sleep(0)
child = multiprocessing.get_context("fork").Process(target=logging.warning, args=["child"], daemon=True)
child.start()
child.join(60)
"""


def test_a_child_that_is_forked_during_the_first_request_sends_its_log(server, c, history):
    server.script(EARLY_FORK, c)
    assert [status["text"] for status in history("info")] == ["child"]


def test_a_client_starts_no_thread_until_it_is_used(server):
    code = "import statuswire as s, threading; s.LogHandler(s.Client(), 'c').flush(); print(threading.active_count())"
    assert server.script(code).stdout == "1\n"


def test_the_exit_sends_log_records(server, c, history):
    code = "import statuswire as s, logging, sys; logging.root.addHandler(s.LogHandler(s.Client(), sys.argv[1]))"
    by_name = server.url.replace("127.0.0.1", "localhost")
    assert server.script(code + "; logging.error('last words')", c, STATUSWIRE_URL=by_name).stderr == ""
    assert [status["text"] for status in history("error")] == ["last words"]


UNFINISHED = """
import statuswire, sys

def stream():
    with statuswire.Client() as sw, sw.run(sys.argv[1], id="r") as run:
        while True:
            yield run.write("a")

generator = stream()
next(generator), next(generator)
"""


def test_the_exit_sends_the_text_of_an_unfinished_run(server, sw, c):
    assert server.script(UNFINISHED, c).stderr == ""
    assert sw.get_run(c, "r").parts == {"answer": "aa"}
    assert sw.get_run(c, "r").state == "failed"


POOL = """
import multiprocessing, sys, statuswire

sw = statuswire.Client()

def work(conversation, id, attempt, n):
    with sw.join_run(conversation, id, attempt=attempt) as run:
        run.write(f"rows of {n}", part=n)

if __name__ == "__main__":
    with sw.run(sys.argv[1], id="r", attempt=2) as run, multiprocessing.get_context(sys.argv[2]).Pool(2) as pool:
        pool.starmap(work, [(run.conversation, run.id, run.attempt, n) for n in range(3)])
        try:
            pool.apply(work, (run.conversation, run.id, 1, "stale"))
        except statuswire.RunReplacedError:
            print(run.get().state)
"""


@pytest.mark.parametrize("method", ["fork", "spawn"])
def test_a_pools_children_write_to_the_current_attempt(server, sw, c, tmp_path, method):
    (script := tmp_path / "job.py").write_text(POOL)
    done = server.script(f"import runpy; runpy.run_path({str(script)!r}, run_name='__main__')", c, method)
    stored = sw.get_run(c, "r")
    assert (done.stdout, stored.state, stored.attempt) == ("running\n", "completed", 2)
    assert stored.parts == {str(n): f"rows of {n}" for n in range(3)}


POOL_LOG = """
import logging, multiprocessing, sys, warnings, statuswire

warnings.filterwarnings("error", "pickle", DeprecationWarning)  # what a later Python cannot pickle
sw = statuswire.Client()
logging.root.addHandler(statuswire.LogHandler(sw, sys.argv[1]))

def work(client, n):
    client.publish(sys.argv[1], "info", f"first {n}")
    logging.warning(f"last {n}")

if __name__ == "__main__":
    sw.get_conversation(sys.argv[1])
    with multiprocessing.get_context(sys.argv[2]).Pool(2) as pool:
        pool.starmap(work, [(sw, n) for n in range(4)])
"""


@pytest.mark.parametrize("method", ["fork", "spawn"])
def test_a_pool_takes_a_used_client_and_loses_no_last_record(server, c, history, tmp_path, method):
    (script := tmp_path / "job.py").write_text(POOL_LOG)
    server.script(f"import runpy; runpy.run_path({str(script)!r}, run_name='__main__')", c, method)
    assert sorted(s["text"] for s in history("info")) == [
        f"{which} {n}" for which in ("first", "last") for n in range(4)
    ]


COUNT_LAST_THREADS = """
import logging, os, sys, time, statuswire

class Finalization:
    def __del__(self, sleep=time.sleep, listdir=os.listdir, write=os.write):
        sleep(0.1)  # a thread that wakes up meanwhile is terminated
        write(1, b"%d" % len(listdir("/proc/self/task")))

sys.finalization = Finalization()
statuswire._outbox._LINGER_SECONDS = 60  # the exit must not wait for that
c, sw = sys.argv[1], statuswire.Client()
"""


@pytest.mark.parametrize(
    "work",
    [
        "with sw, sw.run(c) as run: run.write('a')",
        "logging.root.addHandler(statuswire.LogHandler(sw, c)); logging.error('a')",
    ],
    ids=["run", "log"],
)
def test_the_exit_does_not_terminate_the_background_thread(server, c, work):
    """Its end would race with OpenSSL's exit handler, which can crash the process."""
    assert server.script(COUNT_LAST_THREADS + work, c).stdout == "2"
