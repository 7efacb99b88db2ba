"""When outboxes send the text that they have merged."""

_SLOT_SECONDS = 0.02
_MAX_PACED_SECONDS = 1.0


class _UnlessBusy(float):
    """An interval that the application has not set."""


DEFAULT_INTERVAL: float = _UnlessBusy(0.04)


class Pace:
    """The outboxes of a client wake together, so that their deltas form a batch.

    At a busy server's longer interval they take its slots in turn, which spreads the load.
    """

    def __init__(self, interval: float, is_fixed: bool) -> None:
        self.interval = interval
        self._is_fixed = is_fixed
        self._wanted = 0.0
        self._next_slot = 0  # a client must be picklable, which itertools.count is not in Python 3.14

    def take_slot(self) -> int:
        slot = self._next_slot
        self._next_slot += 1
        return slot

    def follow(self, flush_ms: object) -> None:
        """Takes the field of an acknowledgement."""
        self._wanted = min(flush_ms / 1000, _MAX_PACED_SECONDS) if isinstance(flush_ms, int) else 0.0

    def window_end(self, now: float, slot: int) -> float:
        if not self.interval:
            return now
        if self._is_fixed or self._wanted <= self.interval:
            return _next_multiple(now, self.interval)
        offset = slot * _SLOT_SECONDS % self._wanted
        return _next_multiple(now - offset, self._wanted) + offset


def _next_multiple(time: float, interval: float) -> float:
    return (time // interval + 1) * interval
