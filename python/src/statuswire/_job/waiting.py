"""A delivery that the call has postponed looks at its run first, because an attempt would repeat work."""

import time
from typing import NamedTuple

from .._api import Api
from .._errors import StatuswireError, UnavailableError
from .._models import StoredRun, read_run

MIN_LOOK_SECONDS = 2
_MAX_LOOK_SECONDS = 30


class Look(NamedTuple):
    again_in: float
    is_waiting: bool
    """False if the server has not replied."""


def awaits_answer(run: StoredRun) -> bool:
    """Reports whether the run or one of its steps has an open question."""
    return run.state == "waiting" or bool(run.children and run.children.waiting)


async def look_at(api: Api, path: str, has_successors: bool, began: float) -> Look | None:
    """Returns None if an attempt should start. A job with successors stays in its queue until it has an answer."""
    try:
        run = await api.queue(read_run, "GET", f"{path}?parts=false", None, began)
    except UnavailableError:
        return Look(MIN_LOOK_SECONDS, is_waiting=False)
    except StatuswireError:
        return None  # the start creates the run, or gets the same error
    if not has_successors or not run.queued or run.cancel_requested or not awaits_answer(run):
        return None
    age = time.time() - run.started_at.timestamp()
    return Look(min(max(round(age / 10), MIN_LOOK_SECONDS), _MAX_LOOK_SECONDS), is_waiting=True)
