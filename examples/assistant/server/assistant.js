// The assistant, its tool and a background job.
import { setTimeout as sleep } from "node:timers/promises";
import { convertToModelMessages, generateId, isStepCount, streamText, tool } from "ai";
import { z } from "zod";
import { mockModel } from "./mock-model.js";
import { recordRefund } from "./store.js";

// The SDK sends a name such as "provider/model" to its gateway, with the key in AI_GATEWAY_API_KEY.
const model = process.env.MODEL || mockModel;

const tools = {
  refund: tool({
    description: "Refund an order, in euros.",
    inputSchema: z.object({ order: z.string(), amount: z.number().positive() }),
    needsApproval: true,
    execute(input, { toolCallId }) {
      recordRefund({ toolCallId, ...input });
      return { refunded: true };
    },
  }),
};

/**
 * @param {import("ai").UIMessage[]} messages @param {AbortSignal} abortSignal
 * @param {(error: unknown) => string} onError @param {(result: { messages: import("ai").UIMessage[], isAborted: boolean, finishReason?: string | undefined }) => void} saveAnswer
 */
export async function answer(messages, abortSignal, onError, saveAnswer) {
  const instructions = "You help a shop's support team with orders. Be brief.";
  return streamText({ model, instructions, tools, messages: await convertToModelMessages(messages), stopWhen: isStepCount(5), abortSignal })
    .toUIMessageStream({ originalMessages: messages, generateMessageId: generateId, onError, onFinish: (result) => saveAnswer(result) });
}

/** @param {AbortSignal} signal @param {(text: string, step: number, total: number) => Promise<unknown>} report */
export async function exportOrders(signal, report) {
  const pages = Number(process.env.EXPORT_PAGES ?? 24);
  for (let page = 1; page <= pages; page++) {
    await report(`Exporting page ${page} of ${pages}`, page, pages);
    await sleep(500, undefined, { signal });
  }
  return `Exported ${pages * 50} orders`;
}
