// Keeps the text of a failed tool's message from users, unless the application has marked it.

import { isObject } from "../status.ts";
import { type AgentEvent, listOf } from "./format.ts";

/** The fields that quote the error: of AG-UI's tool message, or of LangChain's in an agent's state. */
function errorFieldsIn(message: Record<string, unknown>): string[] {
  if (message.role === "tool" && message.error) return ["error", "content"];
  return message.type === "tool" && message.status === "error" ? ["content"] : [];
}

const textIn = (field: unknown): string => (typeof field === "string" ? field : JSON.stringify(field ?? ""));

/** The failed tools of one turn. */
export class ToolErrors {
  readonly #explain: (error: Error) => string;
  /** What the request's messages have shown already. */
  readonly #shown: ReadonlySet<string>;
  /** The text for users, by the whole text. Each snapshot repeats the messages. */
  readonly #explained = new Map<string, string>();

  constructor(messages: unknown, explain: (error: Error) => string) {
    this.#explain = explain;
    this.#shown = new Set(
      listOf(messages).flatMap((message) => errorFieldsIn(message).map((name) => textIn(message[name]))),
    );
  }

  hide(event: AgentEvent): AgentEvent {
    return this.#hideIn(event) as AgentEvent;
  }

  #hideIn(value: unknown): unknown {
    if (Array.isArray(value)) return value.map((item) => this.#hideIn(item));
    if (!isObject(value)) return value;
    const names = errorFieldsIn(value);
    const texts = new Set(names.map((name) => textIn(value[name])).filter((text) => text !== ""));
    if ([...texts].every((text) => this.#shown.has(text))) {
      return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, this.#hideIn(field)]));
    }
    const whole = [...texts].join(": ");
    const text = this.#explained.get(whole) ?? this.#explain(new Error(whole));
    this.#explained.set(whole, text);
    return { ...value, ...Object.fromEntries(names.map((name) => [name, text])) };
  }
}
