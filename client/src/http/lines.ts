// The body of an answer as it comes, line by line.

/** `heard` is called for each piece that arrives. */
async function* piecesOf(body: ReadableStream<Uint8Array> | null, heard: () => void): AsyncGenerator<string, void, void> {
  const reader = body?.getReader();
  const decoder = new TextDecoder();
  for (;;) {
    const { done = true, value } = (await reader?.read()) ?? {};
    if (done) return;
    heard();
    yield decoder.decode(value, { stream: true });
  }
}

export async function* linesOf(body: ReadableStream<Uint8Array> | null, heard = (): void => {}): AsyncGenerator<string, void, void> {
  let rest = "";
  for await (const piece of piecesOf(body, heard)) {
    const lines = (rest + piece).split("\n");
    rest = lines.pop() ?? "";
    yield* lines;
  }
}

/** The whole body. `heard` is called for each piece, except in React Native, which has no streams. */
export async function bodyOf(response: Response, heard: () => void): Promise<string> {
  if (!response.body) return response.text();
  let text = "";
  for await (const piece of piecesOf(response.body, heard)) text += piece;
  return text;
}

/** An event of docs/reference/http-api.md. */
export interface ServerEvent {
  readonly name: string;
  readonly id: string;
  readonly data: string;
}

/** The events of a stream. An id without an event has the name "". Comments and waits are passed over; of each piece it is told that it has come. */
export async function* eventsOf(body: ReadableStream<Uint8Array> | null, heard: () => void): AsyncGenerator<ServerEvent, void, void> {
  let fields: Record<string, string> = {};
  for await (const line of linesOf(body, heard)) {
    const colon = line.indexOf(": ");
    if (colon > 0) fields[line.slice(0, colon)] = line.slice(colon + 2);
    if (line !== "") continue;
    const { event: name = "", id = "", data = "" } = fields;
    if (name !== "" || id !== "") yield { name, id, data };
    fields = {};
  }
}
