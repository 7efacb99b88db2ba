"""A client's operations on conversations. All but `publish` need a key with --manage-conversations."""

from collections.abc import Iterable
from datetime import datetime
from typing import TypeVar

from ._arguments import Id, Priority, conversation_path, id_of, ids_of, segment, status_of
from ._background import Call
from ._errors import NotFoundError
from ._json import Object, fitting, given
from ._models import Acknowledgement, Conversation, read_acknowledgement, read_conversation
from ._session import Session

T = TypeVar("T")


def publish(
    self: Session,
    conversation: Id,
    category: str,
    text: str,
    *,
    metadata: object = None,
    priority: Priority | None = None,
    id: Id | None = None,
    timestamp: datetime | None = None,
) -> Call[Acknowledgement]:
    status = status_of(category, text, metadata, priority, id, timestamp)
    return self.api.call(read_acknowledgement, "POST", f"{conversation_path(conversation)}/statuses", status)


def put_conversation(
    self: Session,
    id: Id,
    *,
    owner: Id,
    members: Iterable[Id] | None = None,
    title: str | None = None,
    categories: Iterable[str] | None = None,
) -> Call[Conversation]:
    body = given(
        owner=id_of("owner", owner),
        members=ids_of("member", members),
        title=None if title is None else fitting(str(title), 0, 4_096),
        categories=ids_of("category", categories),
    )
    return self.api.call(read_conversation, "PUT", conversation_path(id), body)


def get_conversation(self: Session, id: Id) -> Call[Conversation | None]:
    return unless("conversation_not_found", self.api.call(read_conversation, "GET", conversation_path(id)))


def delete_conversation(self: Session, id: Id) -> Call[None]:
    return unless("conversation_not_found", self.api.call(expect_object, "DELETE", conversation_path(id)))


def add_member(self: Session, conversation: Id, user: Id) -> Call[Conversation]:
    return self.api.call(read_conversation, "PUT", _member_path(conversation, user))


def remove_member(self: Session, conversation: Id, user: Id) -> Call[Conversation]:
    return self.api.call(read_conversation, "DELETE", _member_path(conversation, user))


def _member_path(conversation: Id, user: Id) -> str:
    return f"{conversation_path(conversation)}/members/{segment('user', user)}"


def expect_object(reply: Object) -> None:
    if not isinstance(reply, dict):
        raise TypeError("the reply is not an object")


async def unless(code: str, call: Call[T]) -> T | None:
    """Returns None instead of raising the NotFoundError with this code."""
    try:
        return await call
    except NotFoundError as error:
        if error.code != code:
            raise
        return None
