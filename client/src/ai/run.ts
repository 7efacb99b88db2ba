// An answer that is a run.

import type { UIMessageChunk } from "ai";
import type { Client } from "../client.ts";
import { RequestError } from "../errors.ts";
import { hasEnded, type Run, type RunSummary, type Runs, runsOf, type RunView } from "../runs.ts";
import { isNotFound } from "../runs/requests.ts";
import { errorOf, inputOf, isRequested } from "../turns/turn.ts";
import { chatFormat } from "./format.ts";
import { earlyCauseOf } from "./incomplete.ts";
import { Parts, withoutId } from "./message.ts";
import type { Output } from "./output.ts";
import { ChunkReader } from "./reader.ts";
import { beginningOf, isTelling, messageIdOf, type Previous, withoutToolCallbacks } from "./replay.ts";
import { withKeptResults } from "./results.ts";

export const isChatRun = ({ id, exclusive, metadata }: RunSummary): boolean =>
  metadata.format === chatFormat || (isRequested(id) && (exclusive === undefined || metadata.worker === undefined));

/** `continuation`: the answer extends an assistant message that the chat has. */
export type Mode = "new message" | "continuation" | "replay";

/** Writes the run's chunks to the output, from the first one, and ends it with the run. */
export function followRun(client: Client, chatId: string, id: string, output: Output, mode: Mode): void {
  const runs = runsOf(client, chatId);
  const reader = new ChunkReader();
  const write = mode === "replay" ? replayTo(output, chatId, previousIn(runs)) : sendTo(output, mode);
  const take = async ({ run, state, reason }: RunView): Promise<void> => {
    if (output.ended.aborted) return;
    // The SDK cannot take back what it has shown.
    if (run && reader.isVoid(run)) {
      throw new RequestError("refused", "the answer was started again: resume the chat to see it", {
        code: "text_replaced",
      });
    }
    if (run) await write(reader.read(run), run);
    if (state !== "ended") return;
    const incomplete = run && earlyCauseOf(run);
    if (incomplete) output.push({ type: "message-metadata", messageMetadata: { incomplete } });
    if (run?.state === "cancelled") output.push({ type: "abort" });
    output.end(reason ?? (run && errorOf(run)));
  };
  let last = Promise.resolve();
  runs.follow(id, {
    signal: output.ended,
    onChange: (view) => void (last = last.then(() => take(view)).catch((error: unknown) => output.end(error))),
  });
}

type Write = (chunks: UIMessageChunk[], run: Run) => Promise<void> | void;

/** Writes an answer that the chat has asked for. Its message gets the id that it has in every other tab. */
export function sendTo(output: Output, mode: Mode): (chunks: UIMessageChunk[], run: Run) => void {
  let isFirst = true;
  return (chunks, run) => {
    for (const chunk of chunks) {
      if (chunk.type !== "start") output.push(chunk);
      else if (mode === "continuation") output.push(inputOf(run) === undefined ? chunk : withoutId(chunk));
      else output.push(isFirst ? { ...chunk, messageId: chunk.messageId ?? run.id } : chunk);
      isFirst = false;
    }
  };
}

/** In a replay the SDK clears the message. So nothing is written until it is known whether the run continues one. */
function replayTo(output: Output, chatId: string, previous: Previous): Write {
  const parts = new Parts();
  let held: UIMessageChunk[] | undefined = [];
  return async (chunks, run) => {
    if (held !== undefined) {
      held.push(...chunks);
      if (held.length === 0) return;
      const beginning = await beginningOf(run, held, previous);
      if (
        beginning === undefined &&
        inputOf(run) === undefined &&
        !isTelling(held) &&
        !hasEnded(run.state) &&
        (await previous(run, false))
      ) {
        return;
      }
      output.push({ type: "start", messageId: beginning?.id ?? messageIdOf(run, held) });
      chunks = [
        ...withoutToolCallbacks(beginning ? withKeptResults(chatId, beginning.id, beginning.chunks) : [], held),
        ...held,
      ];
      held = undefined;
    }
    for (const chunk of chunks.flatMap((one) => parts.accept(withoutId(one)))) output.push(chunk);
  };
}

function previousIn(runs: Runs): Previous {
  let listing: ReturnType<Runs["list"]> | undefined;
  return async ({ id }, parts) => {
    const all = (await (listing ??= runs.list({ limit: 20 }))).runs.filter(
      (run) => isChatRun(run) && run.metadata.refused === undefined,
    );
    const before = all.find((_, index) => all[index - 1]?.id === id);
    return (
      before &&
      runs.get(before.id, { parts }).catch((error: unknown) => (isNotFound(error) ? undefined : Promise.reject(error)))
    );
  };
}
