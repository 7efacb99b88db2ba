// Writes a whole stream to a part. Models' SDKs end a stream without an error when its signal aborts or a gateway
// closes it, so only its reader can tell that the text was cut.

import { bad } from "../../checks.ts";
import { unlessAborted } from "../../deferred.ts";
import { stopSuffix } from "../../runs/early-stop.ts";
import { fieldsOf } from "../../status.ts";
import { type Answer, inherit } from "./answers.ts";
import type { Delivery } from "./delivery.ts";
import { Ending, isText, lastingStop } from "./ending.ts";
import { streamError } from "./model-events.ts";
import { Gaps } from "./model-gaps.ts";
import { ModelRetries } from "./model-retries.ts";
import type { Job, StreamOptions, TextSource } from "./types.ts";

const cutMessage =
  "the model's stream was closed before its ending: if your host never sends one, pass requireEnd: false";
const notTextMessage =
  "the stream has items that are not text: pass the option text, a function that returns an item's text";
/** The classes of the streams of Mistral's SDK, and of Gemini's interactions. */
const sdkClasses = new Set<unknown>(["EventStream", "Stream"]);

/** What is known of a stream when it has ended. */
interface Summary {
  /** All pieces, without those of the tries that the SDK has repeated. */
  readonly text: string;
  /** The beginning of `text` that divides it from an earlier stream's. */
  readonly firstGap: string;
  readonly ending: Ending;
}

export async function writeStream<T>(
  delivery: Delivery,
  getRun: Job["get"],
  source: TextSource<T> | PromiseLike<TextSource<T>>,
  options: StreamOptions<T>,
): Promise<string> {
  const { attempt, output, signal } = delivery;
  const part = String(options.part ?? "answer");
  const answer = output.answers.take(part);
  const { gaps } = answer;
  const pieces = piecesOf(source, options, gaps);
  let written = "";
  answer.gaps = new Gaps(); // unless the stream comes to its end
  try {
    for (;;) {
      const next = await unlessAborted(pieces.next(), signal);
      if (signal.aborted) return written;
      if (!next.done) {
        output.write(part, next.value);
        written += next.value;
        continue;
      }
      const { text, firstGap, ending } = next.value;
      for (const warning of warningsOf(ending, options)) attempt.warn(warning);
      if (text !== written) output.write(part, corrected((await getRun()).parts[part] ?? "", written, text), true);
      if (answer.said === undefined) await readEarlierStop(delivery, getRun, part, answer);
      answer.earlyStop = lastingStop(answer.earlyStop) ?? ending.earlyStop;
      answer.gaps = gaps;
      return text.slice(firstGap.length);
    }
  } finally {
    pieces.return(undefined as never).catch(() => {}); // not awaited, because a stream may ignore the signal
    output.answers.put(part, answer);
    delivery.checkFinished();
  }
}

function* warningsOf<T>(ending: Ending, { text }: StreamOptions<T>): Generator<string> {
  const stop = lastingStop(ending.earlyStop);
  if (stop) yield `the model has stopped its answer early, with the reason ${stop.reason}`;
  if (ending.hasErrorForm) yield "an item looks like an error, but it may be the application's own";
  if (ending.hasIgnoredText && !text)
    yield "the text of items in a second format is missing: pass the option text to write it";
}

/** The parts of an earlier attempt stay unless it has failed, and so does what it has said about a stop. */
async function readEarlierStop({ attempt }: Delivery, getRun: Job["get"], part: string, answer: Answer): Promise<void> {
  const keepsText = attempt.run.resumed === true;
  const mayHaveParts = keepsText || attempt.number > Number(attempt.run.retries ?? 0) + 1;
  const run = mayHaveParts ? await getRun().catch(() => undefined) : undefined;
  inherit(answer, run?.parts[part + stopSuffix] ?? "", keepsText);
}

/** The part may also have text from before the stream, or from an earlier attempt. */
function corrected(stored: string, written: string, text: string): string {
  const start = stored.lastIndexOf(written);
  if (start < 0) throw streamError("stream_failed", "the model has begun again, and its first text cannot be removed");
  return stored.slice(0, start) + text + stored.slice(start + written.length);
}

async function* piecesOf<T>(
  given: TextSource<T> | PromiseLike<TextSource<T>>,
  options: StreamOptions<T>,
  gaps: Gaps,
): AsyncGenerator<string, Summary> {
  const source = await given;
  const fields = fieldsOf(source);
  // Each read of one of these properties begins a stream.
  const isAiResult = "fullStream" in fields || ("stream" in fields && "textStream" in fields);
  const isResult = isAiResult || ("stream" in fields && !(Symbol.asyncIterator in fields || Symbol.iterator in fields));
  const ending = new Ending(isAiResult);
  const retries = new ModelRetries();
  const decoder = new TextDecoder();
  let written = "";
  let firstGap = "";
  for await (const item of (isResult ? (fields.stream ?? fields.fullStream) : source) as AsyncIterable<T>) {
    const event = ending.read(item);
    const ownText = isText(item) ? item : event?.text;
    const piece = decoded(options.text ? options.text(item) : ownText, decoder);
    if (piece) ending.noteWrittenText();
    const gap = gaps.before(piece, event);
    if (written === "") firstGap = gap;
    retries.note(event?.aiPart, written.length, gap.length);
    written += gap + piece;
    yield gap + piece;
  }
  ending.close();
  if (ending.isUnreadable && !options.text) bad(notTextMessage);
  const isCut = ending.isEmpty ? (options.requireEnd ?? (isResult || isFromSdk(fields))) : ending.isMissing;
  if (isCut && options.requireEnd !== false) throw streamError("stream_cut", cutMessage);
  if (ending.hasOnlySkippedObjects && written === "" && !options.text) bad(notTextMessage);
  if (ending.hasModelItems) gaps.endStream();
  const rest = decoder.decode();
  yield rest;
  const steps = isAiResult && (await Promise.resolve(fields.steps).catch(() => {}));
  const text = firstGap + retries.withoutFailedTries(written + rest, steps, firstGap.length);
  return { text, firstGap, ending };
}

/** For a stream without any item. OpenAI's and Anthropic's have a controller. */
function isFromSdk(stream: Record<string, unknown>): boolean {
  const isSubclass = stream instanceof ReadableStream && sdkClasses.has(stream.constructor.name);
  return isSubclass || stream.controller instanceof AbortController;
}

function decoded(piece: unknown, decoder: InstanceType<typeof TextDecoder>): string {
  if (piece === undefined || piece === null) return "";
  if (typeof piece === "string") return piece;
  if (ArrayBuffer.isView(piece)) return decoder.decode(piece as Uint8Array, { stream: true });
  return bad(notTextMessage);
}
