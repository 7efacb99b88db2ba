"""What users see of an exception in the lower calls. job_outcomes.json has the job call."""

from dataclasses import dataclass

import pytest

from statuswire import BadRequestError

SECRET = ValueError("SECRET")


def fail_block(sw, c, **options):
    with pytest.raises(ValueError, match="SECRET"), sw.run(c, id="r", **options):
        raise SECRET


def fail_step(sw, c, **options):
    with pytest.raises(ValueError, match="SECRET"), sw.run(c, id="job", **options) as run, run.step(id="r"):
        raise SECRET


def fail_best_effort(sw, c, **options):
    fail_block(sw, c, best_effort=True, **options)


def end_with_exception(sw, c, **options):
    sw.run(c, id="r", **options).end(error=SECRET)


def fail_turn(sw, c, **options):
    with pytest.raises(ValueError, match="SECRET"), sw.chat(c, {"runId": "r", "messages": []}, **options):
        raise SECRET


@pytest.mark.parametrize("fail", [fail_block, fail_step, fail_best_effort, end_with_exception, fail_turn])
@pytest.mark.parametrize(
    ("options", "shown"),
    [
        ({}, "An error occurred."),
        ({"on_error": lambda error: "Out of paper."}, "Out of paper."),
        ({"on_error": lambda error: 1 / 0}, "An error occurred."),
    ],
)
def test_users_see_only_the_text_for_them(sw, alice, c, history, caplog, fail, options, shown):
    fail(sw, c, **options)
    seen, stored = alice.get_run(c, "r"), sw.get_run(c, "r")
    assert (seen.state, seen.error) == ("failed", shown)
    assert "SECRET" not in repr([seen, history("workflow")])
    assert (stored.error, stored.user_error) == ("ValueError: SECRET", shown)
    assert ("return it from the option on_error" in caplog.text) == (not options)


@pytest.mark.parametrize(("error", "shown"), [(SECRET, "An error occurred."), ("Out of paper.", "Out of paper.")])
def test_end_run_shows_a_string_but_no_exception(sw, alice, c, error, shown):
    sw.queue_run(c, id="r")
    sw.end_run(c, "r", error=error)
    assert alice.get_run(c, "r").error == shown


@dataclass
class QueryError(Exception):
    url: str


@pytest.mark.parametrize("inner", [SECRET, QueryError("SECRET")])
def test_users_do_not_see_an_exception_inside_an_error(sw, alice, c, inner):
    with pytest.raises(BadRequestError, match="has no JSON form"):
        sw.run(c, id="r").end(error={"cause": inner})
    assert alice.get_run(c, "r").error == "An error occurred."
