// Reads how a turn's answer ends. The AI SDK sends `finish` even if a gateway has closed the model's stream.

import type { Chunk } from "../ai/format.ts";
import { textOfStop } from "../runs/early-stop.ts";
import { fieldsOf } from "../status.ts";
import { readAiPart } from "./job/ai-parts.ts";
import { streamError } from "./job/model-events.ts";
import { earlyStopOf } from "./job/model-reasons.ts";
import type { ToolCalls } from "./job/tool-calls.ts";

/** Returns the error that a `finish` chunk implies. */
export function failureIn(chunk: Chunk): Error | undefined {
  const reason = reasonIn(chunk);
  if (reason === "interrupted") return streamError("stream_cut", "the model's stream was closed before its ending");
  return reason === "error" ? streamError("stream_failed", "the model's stream has failed") : undefined;
}

/** Makes a missing ending count as a normal one. */
export const withoutCut = (chunk: Chunk): Chunk =>
  reasonIn(chunk) === "interrupted" ? ({ ...chunk, finishReason: "stop" } as Chunk) : chunk;

/** Returns what the run must say about an answer that a `finish` chunk stops early. Call it for every chunk. */
export function earlyStopIn(chunk: Chunk, toolCalls: ToolCalls): string | undefined {
  const earlyStop = reasonIn(chunk) && !failureIn(chunk) ? earlyStopOf(reasonIn(chunk)) : undefined;
  const stop = toolCalls.stopAt({ ...readAiPart(fieldsOf(chunk)), earlyStop });
  return stop && textOfStop(stop);
}

const reasonIn = (chunk: Chunk): unknown => (chunk.type === "finish" ? fieldsOf(chunk).finishReason : undefined);
