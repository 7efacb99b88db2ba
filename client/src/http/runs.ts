// The HTTP route for a request that a WebSocket sends to `edge.<conversation>.run`.

import { fieldsOf, parseJson } from "../status.ts";

export interface RunRoute {
  /** Relative to the conversation. */
  readonly path: string;
  /** Makes it a POST. */
  readonly body?: string;
}

export function runRouteOf(payload: string): RunRoute {
  const { op, run, question, value, ...others } = fieldsOf(parseJson(payload));
  const path = `runs/${encodeURIComponent(`${run}`)}`;
  if (op === "cancel") return { path: `${path}/cancel`, body: "{}" };
  if (op === "answer") {
    return {
      path: `${path}/questions/${encodeURIComponent(`${question}`)}/answer`,
      body: JSON.stringify({ value, ...others }),
    };
  }
  const query = new URLSearchParams(Object.entries(others).map(([name, given]) => [name, `${given}`]));
  // In pages, because the whole text may take longer than one request is allowed to.
  if (op === "get" && !query.has("cursor")) query.set("cursor", "first");
  return { path: `${op === "list" ? "runs" : path}?${query}` };
}
