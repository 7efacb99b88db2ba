// Reads how a turn's answer ends. The AI SDK sends `finish` even if a gateway has closed the model's stream.

import type { Chunk } from "../ai/format.ts";
import { textOfStop } from "../runs/early-stop.ts";
import { fieldsOf } from "../status.ts";
import { streamError } from "./job/model-events.ts";
import { earlyStopOf } from "./job/model-reasons.ts";

/** Returns the error that a `finish` chunk implies. */
export function failureIn(chunk: Chunk): Error | undefined {
  const reason = reasonIn(chunk);
  if (reason === "interrupted") return streamError("stream_cut", "the model's stream was closed before its ending");
  return reason === "error" ? streamError("stream_failed", "the model's stream has failed") : undefined;
}

/** Returns what the run must say about an answer that a `finish` chunk stops early. */
export function earlyStopIn(chunk: Chunk): string | undefined {
  const stop = reasonIn(chunk) && !failureIn(chunk) ? earlyStopOf(reasonIn(chunk)) : undefined;
  return stop && textOfStop(stop);
}

const reasonIn = (chunk: Chunk): unknown => (chunk.type === "finish" ? fieldsOf(chunk).finishReason : undefined);
