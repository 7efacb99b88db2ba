// A model that needs no account: "refund" makes it call the tool, "audit" gives a long answer, and anything else a report.
import { generateId, simulateReadableStream } from "ai";
import { MockLanguageModelV4 } from "ai/test";

/** @typedef {Parameters<MockLanguageModelV4["doStream"]>[0]["prompt"]} Prompt */

/** @param {Prompt} prompt @returns {{ text: string, refund?: object }} */
function replyTo(prompt) {
  const question = prompt.findLast((message) => message.role === "user")?.content.find((part) => part.type === "text")?.text ?? "";
  const order = /\d+/.exec(question)?.[0] ?? "1042";
  const last = prompt.at(-1);
  if (last?.role === "tool") {
    const isRefunded = last.content.some((part) => part.type === "tool-result" && part.output.type === "json");
    return { text: isRefunded ? `Done. The customer will have the money for order ${order} within three working days.` : `Understood. Order ${order} stays as it is.` };
  }
  if (/refund/i.test(question)) return { text: `Order ${order} arrived damaged, so it qualifies for a full refund. I need your approval to send it.`, refund: { order, amount: 49.9 } };
  if (/audit/i.test(question)) return { text: Array.from({ length: 40 }, (_, n) => `Check ${n + 1} of 40 has passed.`).join("\n") };
  return { text: `Order ${order} left the warehouse on Monday and was delivered on Wednesday. The customer wrote the same evening that the box was crushed and the lamp inside was cracked.` };
}

const usage = { inputTokens: { total: 0, noCache: 0, cacheRead: 0, cacheWrite: 0 }, outputTokens: { total: 0, text: 0, reasoning: 0 } };

export const mockModel = new MockLanguageModelV4({
  async doStream({ prompt }) {
    const { text, refund } = replyTo(prompt);
    /** @type {Awaited<ReturnType<MockLanguageModelV4["doStream"]>>["stream"] extends ReadableStream<infer Part> ? Part[] : never} */
    const chunks = [{ type: "text-start", id: "0" }];
    for (const delta of text.split(/(?<= )/)) chunks.push({ type: "text-delta", id: "0", delta });
    chunks.push({ type: "text-end", id: "0" });
    if (refund) chunks.push({ type: "tool-call", toolCallId: generateId(), toolName: "refund", input: JSON.stringify(refund) });
    chunks.push({ type: "finish", finishReason: { unified: refund ? "tool-calls" : "stop", raw: undefined }, usage });
    return { stream: simulateReadableStream({ chunks, chunkDelayInMs: 50 }) };
  },
});
