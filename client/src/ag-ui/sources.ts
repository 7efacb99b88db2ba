// Turns the ways in which agents deliver AG-UI events into one.

import { bad } from "../checks.ts";
import { linesOf } from "../http/lines.ts";
import type { Source } from "../server/source.ts";
import { fieldsOf, parseJson } from "../status.ts";

interface Observer {
  next(event: unknown): void;
  error(error: unknown): void;
  complete(): void;
}

/** As much of an RxJS `Observable` as is needed. */
export interface Subscribable {
  subscribe(observer: Observer): { unsubscribe(): void };
}

/** Event objects, or the response of an AG-UI endpoint with server-sent events. */
export type AgUiEvents = AsyncIterable<object> | ReadableStream<object> | Subscribable | Response;

/** Unsubscribes or closes the response when the signal is aborted. */
export function sourceOf(events: AgUiEvents, signal: AbortSignal): Source<unknown> {
  const fields = Object(events) as Record<string | symbol, unknown>;
  if (typeof fields.subscribe === "function") return streamOf(events as Subscribable);
  if (typeof fields.status === "number") return eventsOf(events as Response, signal);
  if (typeof (fields.getReader ?? fields[Symbol.asyncIterator]) !== "function") {
    bad("the agent's events must be an async iterable, a ReadableStream, an Observable or a Response");
  }
  return events as Source<unknown>;
}

/** An observable does not wait for its reader, and may change an event's objects afterwards. */
function copyOf(event: unknown): unknown {
  try {
    return JSON.parse(JSON.stringify(event));
  } catch {
    return event; // the filter drops what is raw, and rejects the rest
  }
}

/** An error comes after the events before it, which a stream's own error would discard. */
function streamOf(observable: Subscribable): AsyncIterable<unknown> {
  let subscription: ReturnType<Subscribable["subscribe"]>;
  const reader = new ReadableStream<() => IteratorResult<unknown>>({
    start(queue) {
      subscription = observable.subscribe({
        next(event) {
          const value = copyOf(event);
          queue.enqueue(() => ({ value }));
        },
        error: (error) =>
          queue.enqueue(() => {
            throw error;
          }),
        complete: () => queue.enqueue(() => ({ done: true, value: undefined })),
      });
    },
  }).getReader();
  const next = async (): Promise<IteratorResult<unknown>> =>
    (await reader.read()).value?.() ?? { done: true, value: undefined };
  const close = async (): Promise<IteratorResult<unknown>> => (
    subscription.unsubscribe(),
    { done: true, value: await reader.cancel() }
  );
  return { [Symbol.asyncIterator]: () => ({ next, return: close }) };
}

function eventsOf(response: Response, signal: AbortSignal): AsyncIterable<unknown> {
  const type = response.headers.get("content-type") ?? "no content type";
  if (!response.ok || !/^text\/event-stream/i.test(type)) {
    response.body?.cancel().catch(() => {});
    throw new Error(`the agent replied with status ${response.status} and ${type}: expected server-sent events`);
  }
  // A last frame may lack its empty line.
  const ended = new TransformStream<Uint8Array, Uint8Array>({ flush: (body) => body.enqueue(Uint8Array.of(10, 10)) });
  return framesOf(linesOf(response.body?.pipeThrough(ended, { signal }) ?? null));
}

/** The JSON of each frame. Comments, other fields and the `[DONE]` of some gateways are skipped. */
export async function* framesOf(lines: AsyncIterable<string>): AsyncGenerator<unknown, void, void> {
  let data: string[] = [];
  for await (const line of lines) {
    if (line.startsWith("data:")) data.push(line.slice("data:".length));
    if (line !== "" && line !== "\r") continue;
    const text = data.join("\n").trim();
    data = [];
    if (text !== "" && text !== "[DONE]") yield fieldsOf(parseJson(text));
  }
}
