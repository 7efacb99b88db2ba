"""What a job remembers of the models' answers in its parts. An agent's loop may write one answer with several streams.

If a model has stopped early, the part `answer.stopped_early` has the cause and the host's reason, such as
`length: max_tokens`. If that part is empty, the answer has been written again.
"""

from collections.abc import Callable, Mapping

from .model_gaps import Gaps
from .model_reasons import EarlyStop, lasting

STOP_SUFFIX = ".stopped_early"


class Answer:
    def __init__(self, part: str) -> None:
        self.stop_part = part + STOP_SUFFIX
        self.gaps = Gaps()
        self.early_stop: EarlyStop | None = None
        self.said: str | None = None
        """What the run says about the stop. It is None until a stream of this attempt has ended."""

    def inherit(self, parts: Mapping[str, str], keeps_text: bool) -> None:
        """Takes over what an earlier attempt has said. It stays true only if that attempt's text stays."""
        self.said = parts.get(self.stop_part, "")
        cause, _, reason = self.said.partition(": ")
        if self.said and keeps_text:
            self.early_stop = EarlyStop(cause, reason)


class Answers:
    def __init__(self, replace: Callable[[str, str], None]) -> None:
        self._replace = replace
        self._by_part: dict[str, Answer] = {}

    def of(self, part: object) -> Answer:
        return self._by_part.setdefault(str(part), Answer(str(part)))

    def end_stream(self, answer: Answer, gaps: Gaps, stop: EarlyStop | None) -> None:
        """The work usually continues after a pause, so the run says nothing of one before `close`."""
        answer.gaps = gaps
        answer.early_stop = lasting(answer.early_stop) or stop
        self._say(answer, lasting(answer.early_stop))

    def note_write(self, part: object, replaces: bool) -> None:
        """The work has written to the part itself."""
        if not (answer := self._by_part.get(str(part))):
            return
        answer.gaps = Gaps()
        if replaces:
            answer.early_stop = None
            self._say(answer, None)

    def close(self) -> None:
        for answer in list(self._by_part.values()):
            self._say(answer, answer.early_stop)

    def _say(self, answer: Answer, stop: EarlyStop | None) -> None:
        text = str(stop) if stop else ""
        if text != (answer.said or ""):
            answer.said = text
            self._replace(answer.stop_part, text)
