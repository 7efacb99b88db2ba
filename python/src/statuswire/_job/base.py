"""What the work can do without waiting for the server, with either client."""

import hashlib
import json
import sys
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import datetime
from functools import partial
from typing import Any, Generic, TypeVar

from .._arguments import Id, Priority, id_of, status_of
from .._errors import BadRequestError, StatuswireError
from .._json import Object, given, text_of
from .._models import Question, StoredRun
from .._run import TrackingScope
from .._worker import current_worker
from .answers import Answers
from .delivery import Attempt
from .model_gaps import Gaps
from .outcome import Waiting
from .stream import StreamReader
from .worker import JobWorker

Q = TypeVar("Q")


class BaseJob(TrackingScope, Generic[Q]):
    """Text and statuses are queued. Their methods raise if the work must stop, but never for a failure to report."""

    _core: JobWorker
    _queued: Q

    def __init__(self, attempt: Attempt) -> None:
        super().__init__(attempt.worker)
        self._attempt = attempt
        self._asked: Counter[str] = Counter()
        self._steps: dict[str, object] = {}
        self._answers = Answers(lambda part, text: attempt.worker.write(text, part, replace=True))

    @property
    def retries(self) -> int:
        """How many attempts have followed a failure. Postponements and approvals do not count."""
        return self._core.run.retries

    @property
    def resumed(self) -> bool:
        """Whether writes continue the text of the earlier attempt, as with `keep_text`."""
        return self._core.resumed

    def write(self, text: str | None, *, part: Id = "answer", category: str | None = None) -> Q:
        """Appends text to a part; None counts as empty."""
        self._check("write")
        self._core.write(text_of(text), part, category)
        if text:
            self._answers.note_write(part, replaces=False)
        return self._queued

    def replace(self, text: str, *, part: Id = "answer", category: str | None = None) -> Q:
        """Replaces the text of a part."""
        self._check("replace")
        self._core.write(text_of(text), part, category, replace=True)
        self._answers.note_write(part, replaces=True)
        return self._queued

    def progress(self, text: str, done: int | None = None, total: int | None = None) -> Q:
        """Reports progress that `track` cannot count. Of calls in quick succession, the last one is sent."""
        self._check("progress")
        status = partial(status_of, "progress", str(text), given(step=done, total_steps=total))
        self._edges.report(partial(self._core.publish_later, status))
        return self._queued

    def publish(
        self,
        category: str,
        text: str,
        *,
        metadata: object = None,
        priority: Priority | None = None,
        id: Id | None = None,
        timestamp: datetime | None = None,
    ) -> Q:
        """Publishes a status of the run, after the text written so far."""
        self._check("publish")
        self._core.publish_later(partial(status_of, category, text, metadata, priority, id, timestamp))
        return self._queued

    def _begin_stream(
        self, items: object, part: Id, text: Callable[[Any], str | None] | None, require_end: bool | None
    ) -> StreamReader:
        answer = self._answers.of(part)
        reader = StreamReader(items, text, require_end, answer.gaps)
        answer.gaps = Gaps()  # unless the stream comes to its end
        return reader

    def _write_item(self, item: object, part: Id, reader: StreamReader) -> str:
        """Writes one item of a stream, and returns its text."""
        self._check("stream")
        written, own = reader.read(item)
        self._core.write(written, part)
        return own

    def _may_have_earlier_stop(self, part: Id) -> bool:
        """The parts of an earlier attempt stay unless it has failed, and so does what it has said about a stop."""
        may_have_parts = self.resumed or self._core.run.attempt > self.retries + 1
        return may_have_parts and self._answers.of(part).said is None

    def _end_stream(self, part: Id, reader: StreamReader, stored: StoredRun | None) -> None:
        self._check("stream")
        reader.check_ending(self.id)
        answer = self._answers.of(part)
        if answer.said is None:
            answer.inherit(stored.parts if stored else {}, self.resumed)
        self._answers.end_stream(answer, reader.gaps, reader.early_stop)

    @contextmanager
    def _working(self) -> Iterator[None]:
        """Makes this the current run, and records the exception of the work instead of raising it."""
        self._enter()
        self._core.outer = self._core.parent or self._core.outer  # a step may be in another thread
        try:
            yield
        except BaseException as error:
            if isinstance(error, GeneratorExit) or self._core.background.inherited:
                raise  # the event loop is gone, or a forked child is leaving through its parent's call
            self._attempt.error = error
        self._answers.close()
        current_worker.set(self._outer)
        self._thread, self._core.in_block = None, False

    @contextmanager
    def _deciding(self, method: str) -> Iterator[None]:
        handled = sys.exc_info()[1]
        try:
            self._core.check()
            self._attempt.check_unwound()
            yield
        except StatuswireError as error:
            self._deliver(error, method, handled)
            raise

    @contextmanager
    def _doing_step(self, name: Id) -> Iterator[None]:
        """Refuses a name that this attempt has used, because the step would be skipped as completed."""
        name, claim = id_of("step name", name), object()
        owner = self._attempt.step_owners.setdefault(f"{self.id}.{name}", self.id)
        if owner != self.id or self._steps.setdefault(name, claim) is not claim:
            raise BadRequestError(f"the job already has a step {name!r}: give each step its own name")
        try:
            with self._deciding("step"):
                yield
        except BaseException:
            del self._steps[name]  # the work may retry it
            raise

    @contextmanager
    def _passing_point_of_no_return(self, action: object) -> Iterator[None]:
        check_function("commit", action)
        try:
            with self._deciding("commit"):
                self._attempt.check_commit()
                yield
        except Exception as error:
            self._attempt.refused_commit = error
            raise
        self._attempt.refused_commit = None

    def _question_id(self, id: Id | None, question: Object) -> str:
        """By default, a later attempt gets the same ids, and a question that is asked twice gets two."""
        if id is not None:
            return id_of("question id", id)
        content = {name: value for name, value in question.items() if name != "timeout"}
        content["approvers"] = sorted(content.get("approvers", ()))  # the order of a set differs between processes
        digest = hashlib.sha256(json.dumps(content, sort_keys=True).encode()).hexdigest()[:24]
        self._asked[digest] += 1
        return f"{digest}-{self._asked[digest]}"

    def _answer_or_unwind(self, question: Question) -> Any:
        if question.state == "open":
            self._attempt.is_waiting = True
            raise Waiting
        return self._core.questions.answer_of(question)


def check_function(method: str, value: object) -> None:
    if not callable(value):
        raise TypeError(f"{method} takes a function, not {type(value).__name__}: pass it without calling it")
