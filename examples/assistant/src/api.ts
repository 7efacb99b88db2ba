// Requests to the application's back end.
import type { UIMessage } from "ai";

export type Message = UIMessage<{ author?: string; incomplete?: string }, never, { refund: { input: { order: string; amount: number }; output: { refunded: boolean } } }>;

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

export const loadCase = async ({ chatId }: { chatId: string }) => (await (await api("GET", `cases/${chatId}`)).json()) as Message[];

export const sendToCase = ({ chatId, runId, after, messages }: { chatId: string; runId: string; after: string | null; messages: Message[] }) =>
  api("POST", `cases/${chatId}/messages`, { runId, after, messages });

/** Tries until the back end replies. */
export async function load<T>(path: string): Promise<T> {
  for (;;) {
    try {
      return (await (await api("GET", path)).json()) as T;
    } catch {
      await new Promise((resolve) => setTimeout(resolve, 1_000));
    }
  }
}
