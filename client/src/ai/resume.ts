// Finds the answer that is under way, after a reload or in another tab.

import type { UIMessageChunk } from "ai";
import type { Conversation } from "../client.ts";
import { throwIfAborted } from "../deferred.ts";
import { StatuswireError } from "../errors.ts";
import type { Welcome } from "../join.ts";
import { runsOf } from "../runs.ts";
import type { Status } from "../status.ts";
import { approvalLabel, decisionIsPending } from "../turns/turn.ts";
import { findPending } from "./decide.ts";
import { isData, isLast, replayStart, withoutId } from "./message.ts";
import { Output, type Settings, signalOf } from "./output.ts";
import { followRun, isChatRun } from "./run.ts";
import { chunkOf, StatusAnswer } from "./statuses.ts";

/** The most statuses that the server selects with `last`. */
const maxLast = 10_000;

const isNotTheirs = (error: unknown): boolean => error instanceof StatuswireError && error.kind === "not_theirs";

/**
 * Null if there is none, which includes a chat whose conversation does not exist yet.
 * Rejects if a decision waits for its turn: the SDK does not pass the messages that a request would need.
 */
export async function resume(
  settings: Settings,
  chatId: string,
  stop: AbortSignal | undefined,
): Promise<ReadableStream<UIMessageChunk> | null> {
  const { client } = settings;
  let failure: unknown;
  let mustRetry = false;
  try {
    const { runs } = await runsOf(client, chatId).list({ states: ["running", "waiting"], limit: 100 });
    const run = runs.find((one) => isChatRun(one) && !one.cancelRequested);
    throwIfAborted(stop);
    if (run !== undefined) {
      const output = new Output(stop);
      followRun(client, chatId, run.id, output, "replay");
      return output.stream;
    }
    const isAsked = runs.some(({ exclusive }) => exclusive === approvalLabel);
    mustRetry = isAsked && (await findPending(runsOf(client, chatId)))?.canControl === true;
  } catch (error) {
    throwIfAborted(stop);
    failure = error; // a narrow grant does not cover runs
  }
  if (mustRetry) throw decisionIsPending();
  const conversation = client.conversation(chatId);
  const welcome = await conversation
    .join()
    .catch((error: unknown) => (isNotTheirs(error) ? undefined : Promise.reject(error)));
  if (welcome === undefined) return null;
  const stream = await resumeStatuses(settings, conversation, welcome, stop);
  const mayHaveRun =
    failure instanceof StatuswireError &&
    failure.retryable &&
    welcome.snapshot.statuses.some(({ run }) => run !== undefined);
  if (stream === null && mayHaveRun) throw failure;
  return stream;
}

async function resumeStatuses(
  settings: Settings,
  conversation: Conversation,
  { epoch, snapshot }: Welcome,
  stop: AbortSignal | undefined,
): Promise<ReadableStream<UIMessageChunk> | null> {
  const { category, silenceMillis } = settings;
  const last = snapshot.statuses.find((status) => status.category === category);
  const lastChunk = chunkOf(last);
  if (last === undefined || (lastChunk === undefined ? last.append !== undefined : isLast(lastChunk))) return null;
  const stored = await storedAnswer(settings, conversation, snapshot.upTo, stop);
  if (stored === undefined) return null;
  const output = new Output(stop);
  const answer = new StatusAnswer(output, silenceMillis);
  if (stored.isTruncated) answer.reportGap();
  answer.take(replayStart(stored.chunks));
  for (const chunk of stored.chunks) answer.take(withoutId(chunk));
  const subscribing = conversation.subscribe([category], {
    from: { epoch, after: snapshot.upTo, seen: {} },
    signal: output.ended,
    onStatus(status) {
      const chunk = chunkOf(status);
      if (chunk !== undefined) answer.take(withoutId(chunk));
    },
    onTruncated: () => answer.reportGap(),
    onEnd: (error) => output.end(error),
  });
  subscribing.then(
    (subscription) => void (answer.isLive = () => subscription.state === "live"),
    (error: unknown) => output.end(error),
  );
  return output.stream;
}

interface Stored {
  readonly chunk: UIMessageChunk;
  readonly millis: number;
}

/** The chunks of the last answer up to a sequence, unless it has finished or is too old. */
async function storedAnswer(
  { category, longestRunMillis }: Settings,
  conversation: Conversation,
  upTo: number,
  signal: AbortSignal | undefined,
): Promise<{ chunks: UIMessageChunk[]; isTruncated: boolean } | undefined> {
  const selection = { categories: [category], ...signalOf(signal) };
  const maxAgeMillis = Math.min(Math.ceil(longestRunMillis), Number.MAX_SAFE_INTEGER);
  let statuses: Status[] = [];
  const stored = (): Stored[] =>
    statuses.flatMap((status) => {
      const chunk = chunkOf(status);
      return chunk === undefined || status.sequence > upTo ? [] : [{ chunk, millis: status.timestamp.getTime() }];
    });
  const first = await firstSequence(conversation.history({ ...selection, maxAgeMillis, limit: 1 }));
  if (first === undefined) return undefined;
  // Backwards in growing steps, so that little of the earlier answers is downloaded.
  for (let have = 0; (statuses[0]?.sequence ?? Infinity) > first && have <= maxLast;) {
    const wanted = have < 500 ? have + 32 + Math.floor(have / 4) : have * 3;
    const last = have === maxLast ? undefined : Math.min(wanted, maxLast);
    const before = statuses[0]?.sequence ?? Infinity;
    const earlier: Status[] = [];
    for await (const status of conversation.history({
      ...selection,
      maxAgeMillis,
      ...(last === undefined ? {} : { last, limit: last - have }),
    })) {
      if (status.sequence >= before) break;
      earlier.push(status);
    }
    statuses = [...earlier, ...statuses];
    have = last ?? Infinity;
    const all = stored();
    const newest = all.findLast(({ chunk }) => !isData(chunk));
    if (newest !== undefined && isLast(newest.chunk)) return undefined;
    if (beginningOf(all) > 0) break;
  }
  const all = stored();
  const chunks = all.slice(Math.max(beginningOf(all), 0)).map(({ chunk }) => chunk);
  if (chunks.length === 0) return undefined;
  if (beginningOf(all) >= 0 || chunks.every(isData)) return { chunks, isTruncated: false };
  const isTooOld = ((await firstSequence(conversation.history({ ...selection, limit: 1 }))) ?? first) < first;
  if (isTooOld) return undefined;
  // An answer without `start` begins after the end of the one before.
  const begin = chunks.findLastIndex(isLast) + 1;
  return { chunks: chunks.slice(begin), isTruncated: begin === 0 };
}

/**
 * The index of the last `start`, or of the data before it that is nearer in time to it than to the answer
 * before; -1 without one.
 */
function beginningOf(all: readonly Stored[]): number {
  let index = all.findLastIndex(({ chunk }) => chunk.type === "start");
  if (index < 0) return index;
  const previous = all.findLastIndex(({ chunk }, at) => at < index && !isData(chunk));
  const middle = ((all[previous]?.millis ?? -Infinity) + (all[index] as Stored).millis) / 2;
  while (index > previous + 1 && (all[index - 1] as Stored).millis >= middle) index--;
  return index;
}

async function firstSequence(statuses: AsyncIterable<Status>): Promise<number | undefined> {
  for await (const { sequence } of statuses) return sequence;
  return undefined;
}
