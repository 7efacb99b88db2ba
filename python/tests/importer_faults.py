"""Loaded into the Celery worker of check_celery.py. A job whose file is named after a point kills its process there."""

import os
import signal
from contextlib import suppress
from pathlib import Path

import database
import tasks


def die_once(job, point):
    if point in tasks.sw.get_run(tasks.CONVERSATION, job, parts=False).title:
        with suppress(FileExistsError):
            Path(os.environ["DATABASE"]).with_name(f"killed-{point}-{job}").touch(exist_ok=False)
            os.kill(os.getpid(), signal.SIGKILL)


def with_faults(name):
    original = getattr(database, name)

    def call(job, *args):
        die_once(job, f"before-{name}")
        result = original(job, *args)
        die_once(job, f"after-{name}")
        return result

    setattr(database, name, call)


for name in ("share_of", "set_regions", "commit"):
    with_faults(name)
