// Requests to the application's back end.
import type { UIMessage } from "ai";

export type Message = UIMessage<{ author: string }, never, { refund: { input: { order: string; amount: number }; output: { refunded: boolean } } }>;

export interface Session {
  readonly user?: string;
  readonly team: readonly string[];
  readonly servers: string;
}

/** Rejects with a message for users. */
export async function api(method: string, path: string, body?: object): Promise<Response> {
  const init = { method, headers: { "Content-Type": "application/json" }, body: body && JSON.stringify(body) };
  const response = await fetch(`/api/${path}`, init).catch((cause: unknown) => Promise.reject(new Error("The application cannot be reached.", { cause })));
  if (!response.ok) throw new Error(await response.text());
  return response;
}

/** Tries until the back end replies or the signal is aborted. */
export async function load<T>(path: string, signal?: AbortSignal): Promise<T> {
  for (;;) {
    try {
      return (await (await api("GET", path)).json()) as T;
    } catch {
      await new Promise((resolve) => setTimeout(resolve, 1_000));
      signal?.throwIfAborted();
    }
  }
}
