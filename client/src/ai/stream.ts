// The answer to a shared chat's own request. It comes from the turns that the chat follows anyway, and
// passes through the SDK so that its callbacks run in the tab that asked and in no other.

import type { UIMessageChunk } from "ai";
import { RequestError } from "../errors.ts";
import { hasEnded } from "../runs/run.ts";
import type { TurnFollower } from "../turns/follower.ts";
import { errorOf, inputOf } from "../turns/turn.ts";
import { onAbort, Output } from "./output.ts";
import { ChunkReader } from "./reader.ts";
import { type Mode, sendTo } from "./run.ts";

/** At this error the SDK ends a request without an error, and sends nothing automatically. */
export const quietEnd = (): Error => Object.assign(new Error("the request has ended"), { name: "AbortError" });

/**
 * The chunks of a turn that has started. It ends quietly at a cancel or a restart: the transcript shows what follows.
 */
export function streamTurn(
  turns: TurnFollower,
  id: string,
  mode: Mode,
  signal: AbortSignal,
): ReadableStream<UIMessageChunk> {
  const output = new Output(undefined);
  const reader = new ChunkReader();
  const write = sendTo(output, mode);
  const take = (): void => {
    const run = turns.get(id);
    if (
      run === undefined ||
      reader.isVoid(run) ||
      run.cancelRequested ||
      run.state === "cancelled" ||
      turns.state === "ended"
    ) {
      return output.end(quietEnd());
    }
    try {
      const chunks = reader.read(run);
      if (chunks.length > 0 && inputOf(run) === undefined) {
        throw new RequestError(
          "bad_request",
          "a shared chat needs its messages stored: pass `messages` and `after` to streamChat",
        );
      }
      write(chunks, run);
      if (hasEnded(run.state)) output.end(errorOf(run));
    } catch (error) {
      output.end(error);
    }
  };
  onAbort(output.ended, turns.listen(take));
  onAbort(signal, () => output.end(quietEnd()));
  take();
  return output.stream;
}
