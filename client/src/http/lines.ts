// The body of an answer as it comes, line by line.

export async function* linesOf(body: ReadableStream<Uint8Array> | null): AsyncGenerator<string, void, void> {
  const reader = body?.getReader();
  const decoder = new TextDecoder();
  let rest = "";
  for (;;) {
    const { done = true, value } = (await reader?.read()) ?? {};
    if (done) return;
    const lines = (rest + decoder.decode(value, { stream: true })).split("\n");
    rest = lines.pop() ?? "";
    yield* lines;
  }
}

/** An event of docs/reference/http-api.md. */
export interface ServerEvent {
  readonly name: string;
  readonly id: string;
  readonly data: string;
}

/** The events of a stream. An id without an event has the name "". Comments and waits are passed over; of each line it is told that it has come. */
export async function* eventsOf(body: ReadableStream<Uint8Array> | null, heard: () => void): AsyncGenerator<ServerEvent, void, void> {
  let fields: Record<string, string> = {};
  for await (const line of linesOf(body)) {
    heard();
    const colon = line.indexOf(": ");
    if (colon > 0) fields[line.slice(0, colon)] = line.slice(colon + 2);
    if (line !== "") continue;
    const { event: name = "", id = "", data = "" } = fields;
    if (name !== "" || id !== "") yield { name, id, data };
    fields = {};
  }
}
