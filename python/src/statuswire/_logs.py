"""Publishes log records as statuses, or as the text of a part."""

import concurrent.futures
import logging
from contextlib import suppress
from datetime import datetime, timezone

from ._arguments import Id, id_of, status_of
from ._background import ProcessLocal, in_background, wait
from ._base_client import BaseClient
from ._errors import BadRequestError, StatuswireError, log
from ._hard_exit import flush_before_hard_exit
from ._json import cut_text
from ._outbox import Outbox
from ._scope import Scope
from ._session import EXIT_SECONDS, Session, is_exiting
from ._worker import Worker, current_worker


class LogHandler(logging.Handler):
    """Publishes records without waiting for the network. Every member of the conversation can read them.

    `LogHandler()` sends each record to the job or the run in whose work or block it is logged, and ignores others.
    `LogHandler(run)` sends to that run, also from other threads, but not from the block of another run.
    `LogHandler(client, conversation)` sends to a conversation.

    The category is `error` from logging.ERROR on and `info` below, unless `category` is given.

    With `part`, records become lines of that part of the run, and are kept as long as the run. Beyond 1 MiB, or
    if the server cannot take them, lines are left out, and the part says where.
    """

    def __init__(
        self,
        target: BaseClient | Scope | None = None,
        conversation: Id | None = None,
        *,
        category: str | None = None,
        level: int | str = logging.NOTSET,
        part: Id | None = None,
    ) -> None:
        self._part = None if part is None else id_of("part", part)
        if self._part and conversation is not None:
            raise BadRequestError("a part belongs to a run: give LogHandler a run, or no target")
        self._category = category
        self._worker = target._core if isinstance(target, Scope) else None
        self._own: ProcessLocal[Outbox] | None = None
        if isinstance(target, BaseClient) and conversation is not None:
            session, id = target._core, id_of("conversation", conversation)
            self._own = ProcessLocal(lambda: self._open(session, id))
        elif conversation is not None or (target is not None and not self._worker):
            raise BadRequestError("LogHandler takes a client and a conversation, a run, or neither")
        super().__init__(level)

    def handle(self, record: logging.LogRecord) -> bool:
        if record.name == log.name and logging.lastResort and log.handlers + logging.root.handlers == [self]:
            logging.lastResort.handle(record)  # otherwise nobody would see the warning
        # The library's own records would cause more records. They are skipped before the handler's lock
        # is taken, because logging.shutdown holds that while it waits for the background thread.
        return record.name != log.name and not in_background() and bool(super().handle(record))

    def emit(self, record: logging.LogRecord) -> None:
        try:
            if self._part:
                if (worker := self._target()) and (text := self.format(record)).strip():
                    worker.write_log(text + "\n", self._part, self._category)
            elif (outbox := self._outbox()) and (text := self.format(record)).strip():
                category = self._category or ("error" if record.levelno >= logging.ERROR else "info")
                metadata = {"level": record.levelname, "logger": record.name}
                time = datetime.fromtimestamp(record.created, timezone.utc)
                outbox.report(status_of(category, cut_text(text), metadata, timestamp=time))
        except Exception:
            self.handleError(record)

    def flush(self) -> None:
        """Waits up to five seconds until the records so far are stored."""
        outbox = self._own.peek() if self._own else self._outbox()
        if outbox and not is_exiting():  # the exit has waited already
            with suppress(concurrent.futures.TimeoutError, StatuswireError):
                wait(outbox.flush(), EXIT_SECONDS)

    def close(self) -> None:
        self.flush()
        super().close()

    def _open(self, session: Session, conversation: str) -> Outbox:
        flush_before_hard_exit(outbox := Outbox(session, conversation))
        return outbox

    def _outbox(self) -> Outbox | None:
        if self._own:
            return self._own.get()
        worker = self._target()
        return worker.outbox if worker else None

    def _target(self) -> Worker | None:
        current = current_worker.get()
        worker = self._worker or current
        if worker is None or current not in (None, worker) or worker.background.inherited:
            return None
        return worker
