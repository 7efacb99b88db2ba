"""How long a Celery worker may hold a task. It holds a postponed one, unacknowledged, until it has its turn.

After that time the broker delivers a copy. The defaults are those of Kombu 5.6, SQS and RabbitMQ.
"""

from typing import Any

_REDIS_SECONDS = 3_600
_OTHER_SECONDS = 1_800  # Kombu's own SQS queues, and RabbitMQ's consumer_timeout
_PREDEFINED_SQS_SECONDS = 30
_SERVICE_BUS_SECONDS = 60
_MAX_SERVICE_BUS_SECONDS = 300


def visibility_timeout_of(app: Any) -> float:
    """Returns seconds. It knows only the application's settings, and not the broker's own."""
    transport = str(app.conf.broker_transport or app.conf.broker_read_url).partition("://")[0].lower()
    options = app.conf.broker_transport_options or {}
    if "azureservicebus" in transport:
        return min(float(options.get("peek_lock_seconds") or _SERVICE_BUS_SECONDS), _MAX_SERVICE_BUS_SECONDS)
    known = [*_consumer_timeouts_of(app), options.get("visibility_timeout")]
    if any(known):
        return min(float(seconds) for seconds in known if seconds)
    if options.get("predefined_queues"):
        return _PREDEFINED_SQS_SECONDS
    return _REDIS_SECONDS if "redis" in transport or "sentinel" in transport else _OTHER_SECONDS


def _consumer_timeouts_of(app: Any) -> list[float]:
    """A queue of RabbitMQ can have its own, in milliseconds."""
    arguments = (queue.queue_arguments or {} for queue in list(app.amqp.queues.values()))
    return [float(one.get("x-consumer-timeout", 0)) / 1_000 for one in arguments]
