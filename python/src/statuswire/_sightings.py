"""Notices when the application learns of a cancel in another way than from its own run's `check` or `cancelled`."""

from dataclasses import replace
from typing import Any, SupportsIndex

from ._models import StoredRun
from ._session import Session
from ._worker import current_worker, open_workers


def saw_cancel(conversation: str, id: str, session: Session | None = None) -> None:
    """Tells the run and its steps if the caller is in their block, and the run's workers that use the session."""
    current = current_worker.get()
    around = (current, *current.enclosing()) if current else ()
    for worker in (open_workers.peek() or set()).copy():
        run = worker.run
        is_concerned = id in (run.id, run.parent) if worker in around else run.id == id and worker.session is session
        if is_concerned and run.conversation == conversation:
            worker.saw_cancel = True


def watched(session: Session, run: StoredRun) -> StoredRun:
    """Returns the run for the application. Work that reads only its text, say, has not learned of its cancel."""
    if not run.cancel_requested and run.state != "cancelled":
        return run
    result = _WatchedRun(**vars(run))
    telling = {"cancel_requested", "cancelled_by", "__dict__"}
    if run.ended:
        telling |= {"state", "ended_at"}
    if any(question.state == "closed" for question in run.questions.values()):
        telling |= {"state", "questions"}
    object.__setattr__(result, "_watch", (session, telling))
    return result


class _WatchedRun(StoredRun):
    """It compares, prints, copies and pickles as a StoredRun."""

    __slots__ = ("_watch",)

    def __getattribute__(self, name: str) -> Any:
        session, telling = super().__getattribute__("_watch")
        if name in telling:
            saw_cancel(self.conversation, self.id, session)
        return StoredRun if name == "__class__" else super().__getattribute__(name)

    def __repr__(self) -> str:
        """Printing reads every field, but the work learns nothing from it."""
        return repr(StoredRun(**super().__getattribute__("__dict__")))

    def __reduce_ex__(self, protocol: SupportsIndex) -> Any:
        return replace(self).__reduce_ex__(protocol)
