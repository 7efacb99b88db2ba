// This program was written against db59649. It implements Publisher and WorkerRun, as test doubles
// and wrappers do.
import assert from "node:assert/strict";
import type { LatestState } from "@statuswire/client";
import { type AskOptions, createPublisher, type OutgoingStatus, type Publisher, type RunOptions, streamChat, type WorkerRun } from "@statuswire/client/server";

const idOf = (options: RunOptions | AskOptions): string => options.id?.toLowerCase() ?? "generated";
const controllersOf = (options: RunOptions): readonly string[] => options.controllers ?? [];
export const emptyInbox: LatestState = { conversations: new Map(), truncated: false };

async function* answer() {
  yield { type: "text-start", id: "0" };
  yield { type: "text-delta", id: "0", delta: "Hello" };
  for (let n = 0; n < 200; n++) yield { type: "data-table", id: "t", data: `${n}`.repeat(400) };
  yield { type: "tool-input-available", toolCallId: "t", toolName: "refund", input: {} };
  yield { type: "tool-approval-request", toolCallId: "t", approvalId: "a" };
  yield { type: "finish" };
}

const written = new Map<string, string[]>();
const ends: unknown[] = [];

const double: Publisher = {
  publish: async () => ({ sequence: 1, duplicate: false }),
  async startRun(conversation, options = {}) {
    assert.deepEqual(controllersOf(options), ["alice"]);
    return {
      id: options.id ?? "generated",
      conversation,
      metadata: options.metadata ?? {},
      signal: new AbortController().signal,
      part: (name) => ({ write: (text) => void written.set(name, [...(written.get(name) ?? []), text]), flush: async () => {} }),
      publish: (status) => double.publish(conversation, status),
      ask: async (_, asking = {}) => ({ user: "alice", value: idOf(asking) }),
      end: async (outcome) => (ends.push(outcome?.error ?? "completed"), "completed"),
      release: async () => {},
    };
  },
};

const service = createPublisher({ url: process.env.STATUSWIRE_URL!, token: process.env.STATUSWIRE_TOKEN! });

class Recording implements Publisher {
  publish(conversation: string, status: OutgoingStatus) {
    return service.publish(conversation, status);
  }

  async startRun(conversation: string, options: RunOptions = {}): Promise<WorkerRun> {
    const { id, metadata, signal, part, publish, ask, end, release } = await service.startRun(conversation, options);
    return { id, conversation, metadata, signal, part, publish, ask, release, end: (outcome) => end(outcome).then((state) => (ends.push(state), state)) };
  }
}

const publishers: (typeof service)[] = [double, new Recording(), { ...service, startRun: new Recording().startRun }];
for (const publisher of publishers) {
  const { finished } = await streamChat(publisher, { chatId: "c1", controllers: ["alice"], onError: (error) => String(ends.push(error)) }, answer);
  await finished;
  assert.deepEqual(ends.splice(0), ["completed"]);
}
assert.match(written.get("chat")?.join("") ?? "", /Hello.*199199.*"finish"/s);
console.log("ok");
