"""This program was written against 5a9b1c9."""

from pytest import raises

from statuswire import AccessError, Client, ConflictError, NotFoundError, RunCancelledError, RunDoneError, StepCounts


def commit(sw: Client) -> None:
    """Takes a queued step through an approval and the point of no return."""
    assert sw.queue_run("c1", id="import", title="Import", controllers=["alice"], queue_timeout="1h").queued
    sw.queue_run("c1", id="rows", parent="import")
    with sw.run("c1", id="rows", attempt="next", if_exists=True) as run:
        with sw.join_run("c1", "rows", attempt=run.attempt) as helper:
            helper.write("Checked.", part="log")
        run.ask_without_waiting("Notify?", id="withdrawn", needs_worker=True)
        assert run.withdraw("withdrawn").state == "closed"
        run.ask_without_waiting("Import?", id="q", approvers=["bob"])
        run.release()
    with raises(AccessError):
        sw.answer_run("c1", "rows", question="q", value="yes", user="alice")
    sw.answer_run("c1", "rows", question="q", value="yes", user="bob")

    with raises(OSError), sw.run("c1", id="rows", attempt="next", resume=True) as run:
        assert (run.resumed, run.ask("Import?", id="q", approvers=["bob"])) == (True, "yes")
        run.point_of_no_return()
        with raises(ConflictError):
            sw.cancel_run("c1", "rows", user="alice")
        raise OSError
    with sw.run("c1", id="rows", attempt="next", resume=True, best_effort=True) as run:
        assert (run.no_return_attempt, run.get().parts) == (2, {"log": "Checked."})

    assert sw.end_run("c1", "import", result=7).children == StepCounts(completed=1)
    assert [step.id for step in sw.list_runs("c1", parent="import").runs] == ["rows"]
    sw.delete_run("c1", "import")
    with raises(NotFoundError):
        sw.get_run("c1", "rows")


def cancel(sw: Client) -> None:
    """Stops a job in its queue, and another before its step commits."""
    sw.queue_run("c1", id="dropped")
    assert sw.cancel_run("c1", "dropped", user="alice").state == "cancelled"
    with raises(RunDoneError):
        sw.run("c1", id="dropped", attempt="next")

    with raises(RunCancelledError), sw.run("c1", id="export", attempt="next") as job, job.step(id="upload") as step:
        sw.cancel_run("c1", "export", user="alice")
        step.point_of_no_return()
    assert (job.state, step.state) == ("cancelled", "cancelled")


with Client() as client:
    client.put_conversation("c1", owner="alice", members=["bob"])
    commit(client)
    cancel(client)
print("ok")
