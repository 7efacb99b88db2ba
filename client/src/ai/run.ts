// An answer that is a run.

import type { UIMessageChunk } from "ai";
import { againOf, retryMillis } from "../context.ts";
import { pause } from "../deferred.ts";
import { type StatuswireError, UnavailableError } from "../errors.ts";
import { randomId } from "../id.ts";
import type { Client } from "../client.ts";
import { type Run, type RunSummary, runsOf } from "../runs.ts";
import { ChunkDecoder, chatFormat, chatPart } from "./format.ts";
import { Parts, replayStart, withoutId } from "./message.ts";
import type { Output } from "./output.ts";

export const newRunId = (): string => `chat-${randomId()}`;

/** Whether a transport chose this id, so that it is the answer to one particular request. */
export const isRequested = (id: string): boolean => /^chat-[0-9a-f]{32}$/.test(id);

export const isChatRun = ({ id, metadata }: RunSummary): boolean => isRequested(id) || metadata.format === chatFormat;

/** `continuation`: the answer extends an assistant message that the chat has. */
type Mode = "new message" | "continuation" | "replay";

/** Writes the run's chunks to the output, from the first one, and ends it with the run. */
export function followRun(client: Client, chatId: string, id: string, output: Output, mode: Mode): void {
  const decoder = new ChunkDecoder();
  const parts = new Parts();
  let isFirst = true;
  const take = (chunks: UIMessageChunk[]): void => {
    const [first] = chunks;
    if (first === undefined) return;
    // The run's id names the message unless the back end does, so all tabs and replays agree.
    if (isFirst && mode === "replay") output.push(replayStart(chunks, id));
    if (isFirst && mode === "new message" && first.type === "start") first.messageId ??= id;
    isFirst = false;
    for (const chunk of mode === "replay" ? chunks.flatMap((one) => parts.accept(withoutId(one))) : chunks) output.push(chunk);
  };
  const follower = runsOf(client, chatId).follow(id, {
    signal: output.ended,
    onText(part, text) {
      try {
        if (part === chatPart) take(decoder.decode(text) as UIMessageChunk[]);
      } catch (error) {
        output.end(error);
      }
    },
  });
  void follower.closed.then((error) => {
    const { run } = follower.current;
    if (run?.state === "completed") take(decoder.end() as UIMessageChunk[]);
    if (run?.state === "cancelled") output.push({ type: "abort" });
    return output.end(error ?? (run && errorOf(run)));
  });
}

function errorOf({ state, error }: Run): Error | undefined {
  if (state === "timed_out") return new UnavailableError("timeout", "the run timed out: its worker has stopped responding");
  if (state !== "failed") return undefined;
  return new Error(typeof error === "string" ? error : (JSON.stringify(error) ?? "the run failed"));
}

/** Retries through an outage. A refusal is ignored: the run has ended, or this user may not cancel it. */
export async function cancelRun(client: Client, chatId: string, id: string): Promise<void> {
  const closing = new AbortController();
  const leave = client.on(({ type }) => type === "closed" && closing.abort());
  for (let attempt = 0; !closing.signal.aborted; attempt++) {
    const error = await runsOf(client, chatId).cancel(id).catch((failure: StatuswireError) => failure);
    if (!error || againOf(error) !== "always" || client.state === "refused") break;
    await pause(retryMillis(attempt, error.retryAfterMillis), closing.signal);
  }
  leave();
}
