// Reads a chat turn (docs/reference/chat-format.md) as messages, in AI SDK or AG-UI form.

import { readRecord, RecordDecoder, type StoredEvent } from "../../../client/src/turns/records.ts";
import { fieldOf, type Parts, textOf } from "./deltas.ts";

export interface Message {
  readonly from: string;
  text: string;
}

export const isChatPart = (name: string): boolean => /^(input|chat|preview|(snapshot|transient)-\d+)$/.test(name);

const listOf = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : []);
const show = (value: unknown): string => (typeof value === "string" ? value : (JSON.stringify(value) ?? ""));
const deltaField = (event: StoredEvent): string | undefined => ["delta", "inputTextDelta"].find((name) => typeof fieldOf(event, name) === "string");

function contentOf(message: unknown): string {
  const content = fieldOf(message, "parts") ?? fieldOf(message, "content");
  return typeof content === "string" ? content : listOf(content).map((part) => textOf(part, "text") || `[${textOf(part, "type")}]`).join("\n");
}

/** AG-UI stores the whole thread with each turn, so only the last message is new. */
function readInput(input: unknown): Message[] {
  const last = listOf(fieldOf(input, "messages")).at(-1);
  if (textOf(last, "role") === "user" && listOf(fieldOf(input, "resume")).length === 0) return [{ from: "User", text: contentOf(last) }];
  const approvals = listOf(fieldOf(last, "parts")).filter((part) => textOf(part, "state") === "approval-responded").map((part) => fieldOf(part, "approval"));
  return [...approvals, ...listOf(fieldOf(input, "resume"))].map((decision) => ({ from: "Decision", text: show(decision) }));
}

function readAnswer(events: readonly StoredEvent[]): Message[] {
  const messages: Message[] = [];
  const open = new Map<string, Message>();
  const continued = (key: string, from: string): Message => {
    const message = open.get(key) ?? { from, text: "" };
    if (!open.has(key)) messages.push(message);
    open.set(key, message);
    return message;
  };
  // An AG-UI chunk without an id belongs to the one before it.
  let [id, call] = ["", ""];
  for (const event of events) {
    const type = event.type.toLowerCase().replaceAll("_", "-");
    const delta = textOf(event, deltaField(event) ?? "");
    if (/^(text|reasoning)-/.test(type)) {
      const from = type.startsWith("text") ? "Assistant" : "Reasoning";
      id = textOf(event, "id") || textOf(event, "messageId") || id;
      if (type.endsWith("-start")) open.delete(from + id); // each step may use the same id
      if (delta) continued(from + id, from).text += delta;
    } else if (/^tool-(output-|call-result)/.test(type)) {
      continued(`result ${textOf(event, "toolCallId")}`, "Tool result").text = type.endsWith("denied") ? "Denied" : show(fieldOf(event, "output") ?? fieldOf(event, "content") ?? fieldOf(event, "errorText"));
    } else if (/^tool-(input|call)-/.test(type)) {
      call = textOf(event, "toolCallId") || call;
      const message = continued(`call ${call}`, `Tool ${textOf(event, "toolName") || textOf(event, "toolCallName")}`);
      message.text = textOf(event, "errorText") || show(fieldOf(event, "input")) || message.text + delta;
    } else if (type === "tool-approval-request") messages.push({ from: "Approval requested", text: "" });
    else if (type === "error") messages.push({ from: "Error", text: textOf(event, "errorText") });
    else if (type === "messages-snapshot" && !messages.some(({ from }) => from === "Assistant")) {
      const last = listOf(fieldOf(event, "messages")).at(-1);
      if (textOf(last, "role") === "assistant" && contentOf(last)) messages.push({ from: "Assistant", text: contentOf(last) });
    }
  }
  return messages;
}

/** Returns undefined if the parts are not a valid turn. */
export function readChat(parts: Parts): Message[] | undefined {
  const [input = "", chat = ""] = [parts.get("input"), parts.get("chat")];
  if (!input.startsWith("\u001e") && !chat.includes("\u001e")) return undefined;
  const decoder = new RecordDecoder(deltaField, () => [{ type: "text-start" }, { type: "text-delta", delta: "" }]);
  try {
    return [...readInput(readRecord(input)), ...readAnswer(decoder.decode(chat))];
  } catch {
    return undefined; // The caller shows the stored text instead.
  }
}
