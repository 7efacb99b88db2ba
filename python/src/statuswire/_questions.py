"""A worker's questions: asking, waiting for the answer, and withdrawing what nobody waits for."""

import asyncio
from collections.abc import Iterable
from contextlib import suppress
from typing import Any

from ._arguments import Duration, Id, id_of, ids_of, random_id, segment, timeout_of
from ._background import Call
from ._errors import BadRequestError, ConflictError, QuestionExpiredError, StatuswireError, log
from ._json import Object, cut_question, given, is_text, plain
from ._models import Question
from ._worker import Worker

_WITHDRAW_SECONDS = 0.2  # time for a caller that has stopped waiting to end or release the run, or to ask again


def question_of(
    text: str,
    options: Iterable[str] | None,
    timeout: Duration | None,
    metadata: object,
    approvers: Iterable[Id] | None = None,
    needs_worker: bool = False,
) -> Object:
    if is_text(options):
        raise BadRequestError('options must be a list, such as ["yes", "no"]')
    fields = given(
        text=cut_question(str(text)),
        options=None if options is None else list(options),
        timeout=timeout_of(timeout),
        metadata=metadata,
        approvers=ids_of("approver", approvers),
        needs_worker=needs_worker or None,
    )
    return dict(plain(fields))


def _subpath(id: str) -> str:
    return f"/questions/{segment('question id', id)}"


class Questions:
    def __init__(self, worker: Worker) -> None:
        self._worker = worker
        self._waiting: list[str] = []  # an id for each caller
        self._abandoned: dict[str, Object] = {}
        self._requests = asyncio.Lock()  # a withdrawal must not overtake an ask, nor the reverse

    def ask(self, id: Id | None, question: Object) -> Call[Any]:
        self._worker.check()
        return self._await_answer(random_id() if id is None else id_of("question id", id), question)

    def ask_without_waiting(self, id: Id, question: Object) -> Call[Question]:
        self._worker.check()
        return self._ask(id_of("question id", id), question)

    def withdraw(self, id: Id) -> Call[Question]:
        self._worker.check()
        return self._withdraw(id_of("question id", id))

    async def restore(self) -> None:
        """Reopens the questions whose callers stopped waiting: after a release, the next attempt needs them."""
        async with self._requests:
            for id, question in list(self._abandoned.items()):
                if (asked := self._worker.run.questions.get(id)) and asked.state == "closed":
                    await self._worker.request("PUT", _subpath(id), question)

    async def _ask(self, id: str, question: Object) -> Question:
        await self._worker.prepare_decision()
        self._abandoned.pop(id, None)
        # The request goes on without its caller, so that its outcome is known before a withdrawal.
        if error := await asyncio.shield(self._worker.background.spawn(self._put(id, question))):
            raise error
        self._worker.check()
        return self._worker.run.questions[id]

    async def _put(self, id: str, question: Object) -> StatuswireError | None:
        try:
            async with self._requests:
                await self._worker.request("PUT", _subpath(id), question)
        except StatuswireError as error:
            return error
        return None

    async def _await_answer(self, id: str, body: Object) -> Any:
        worker = self._worker
        self._waiting.append(id)
        try:
            question = await self._ask(id, body)
            while question.state == "open":
                worker.check_open()
                await worker.changed.wait()
                worker.check()
                question = worker.run.questions.get(id) or await self._ask(id, body)  # a restore has lost it
        except asyncio.CancelledError:
            self._abandoned[id] = body
            worker.background.spawn(self._withdraw_abandoned(id))
            raise
        finally:
            self._waiting.remove(id)
        return self.answer_of(question)

    def answer_of(self, question: Question) -> Any:
        """Raises if the question was closed without an answer."""
        if question.state != "answered":
            self._worker.check_open()
            outcome = "in time" if question.state == "expired" else "before it was withdrawn"
            raise QuestionExpiredError(f"nobody answered {question.text!r:.80} {outcome}")
        return question.answer

    async def _withdraw(self, id: str) -> Question:
        await self._worker.prepare_decision()
        async with self._requests:
            self._abandoned.pop(id, None)
            await self._delete(id)
        return self._worker.run.questions[id]

    async def _withdraw_abandoned(self, id: str) -> None:
        await asyncio.sleep(_WITHDRAW_SECONDS)
        worker = self._worker
        async with self._requests:
            is_unwanted = id in self._abandoned and id not in self._waiting and id in worker.run.questions
            try:
                if is_unwanted and not worker.closing and not worker.reason:
                    await self._delete(id)
            except StatuswireError as error:
                if not worker.closing:
                    log.warning("could not withdraw the question %r of the run %r: %s", id, worker.run.id, error)

    async def _delete(self, id: str) -> None:
        query = "".join(f"?{name}={value}" for name, value in self._worker.fence.items())
        try:
            await self._worker.request("DELETE", _subpath(id) + query)
        except ConflictError as error:
            if error.code != "question_closed":
                raise
            with suppress(KeyError):
                del self._abandoned[id]
            await self._worker.refresh()  # it was answered first
