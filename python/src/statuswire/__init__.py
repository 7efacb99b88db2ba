"""Report the progress of agents and jobs to browsers, through a Statuswire server."""

from ._async_client import AsyncClient
from ._chat.history import with_answer, with_request
from ._chat.turn import AsyncTurn, Turn
from ._client import Client
from ._errors import (
    AccessError,
    AgentError,
    AuthenticationError,
    BadRequestError,
    BufferFullError,
    ClosedError,
    ConflictError,
    NotFoundError,
    QuestionExpiredError,
    RunCancelledError,
    RunDoneError,
    RunEndedError,
    RunReplacedError,
    RunStoppedError,
    StatuswireError,
    StreamError,
    TurnRefusedError,
    UnavailableError,
)
from ._follow import Status
from ._job.async_job import AsyncJob
from ._job.job import Job
from ._job.outcome import JobOutcome
from ._job.queue import JobQueue, Retry
from ._logs import LogHandler
from ._models import Acknowledgement, Conversation, FailedAttempt, Question, RunPage, RunState, StepCounts, StoredRun
from ._run import AsyncRun, Run
from ._subscription import AsyncSubscription, Subscription
from ._tokens import sign_token
from ._webhooks import WebhookEvent, verify_webhook

__all__ = [
    "AccessError",
    "Acknowledgement",
    "AgentError",
    "AsyncClient",
    "AsyncJob",
    "AsyncRun",
    "AsyncSubscription",
    "AsyncTurn",
    "AuthenticationError",
    "BadRequestError",
    "BufferFullError",
    "Client",
    "ClosedError",
    "ConflictError",
    "Conversation",
    "FailedAttempt",
    "Job",
    "JobOutcome",
    "JobQueue",
    "LogHandler",
    "NotFoundError",
    "Question",
    "QuestionExpiredError",
    "Retry",
    "Run",
    "RunCancelledError",
    "RunDoneError",
    "RunEndedError",
    "RunPage",
    "RunReplacedError",
    "RunState",
    "RunStoppedError",
    "Status",
    "StatuswireError",
    "StepCounts",
    "StoredRun",
    "StreamError",
    "Subscription",
    "Turn",
    "TurnRefusedError",
    "UnavailableError",
    "WebhookEvent",
    "sign_token",
    "verify_webhook",
    "with_answer",
    "with_request",
]
