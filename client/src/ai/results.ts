// The results of tools that ran in this tab. A back end that does not pass `messages` stores none of them, and
// the SDK shows a resuming transport no messages. So the tab keeps them for the replay after a reload.

import type { UIMessage, UIMessageChunk } from "ai";
import { fieldsOf } from "../status.ts";
import { isFinalOutput } from "./format.ts";
import { chunksOf } from "./replay.ts";

/** Of the JSON for one chat. The application shares the storage. */
const maxLength = 500_000;

const keyOf = (chatId: string): string => `statuswire-tools:${chatId}`;
const callOf = (chunk: unknown): unknown => fieldsOf(chunk).toolCallId;

/** Replaces what is kept with the results in the message that a request continues, if any. */
export function keepResults(chatId: string, message: UIMessage | undefined): void {
  try {
    sessionStorage.removeItem(keyOf(chatId));
    if (message?.role !== "assistant") return;
    const all = chunksOf(message)
      .filter(isFinalOutput)
      .map((chunk) => JSON.stringify(chunk));
    let length = 0;
    const fitting = all.toSorted((a, b) => a.length - b.length).filter((json) => (length += json.length) <= maxLength);
    if (fitting.length > 0) {
      sessionStorage.setItem(keyOf(chatId), `{"message":${JSON.stringify(message.id)},"results":[${fitting.join()}]}`);
    }
  } catch {
    // The storage is full, or there is none.
  }
}

/** The beginning of a message, with the kept result after each call that has none. */
export function withKeptResults(
  chatId: string,
  messageId: string,
  chunks: readonly UIMessageChunk[],
): UIMessageChunk[] {
  const finished = new Set(chunks.filter(isFinalOutput).map(callOf));
  const all = [...chunks];
  for (const result of keptResults(chatId, messageId)) {
    const last = all.findLastIndex((chunk) => callOf(chunk) === callOf(result));
    if (last >= 0 && !finished.has(callOf(result))) all.splice(last + 1, 0, result);
  }
  return all;
}

function keptResults(chatId: string, messageId: string): UIMessageChunk[] {
  try {
    const { message, results } = fieldsOf(JSON.parse(sessionStorage.getItem(keyOf(chatId)) ?? "{}"));
    return message === messageId ? (results as UIMessageChunk[]).filter(isFinalOutput) : [];
  } catch {
    return [];
  }
}
