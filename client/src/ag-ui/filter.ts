// Keeps prompts and raw events out of what is stored, which every member can read.

import { bad } from "../checks.ts";
import { randomId } from "../id.ts";
import { fieldsOf, isObject } from "../status.ts";
import { type AgentEvent, deltaField, isPrompt, listOf, subjectOf } from "./format.ts";

/** Frameworks also keep messages in their state, in shapes of their own: LangChain's two, and Pydantic AI's. */
const holdsPrompt = (value: Record<string, unknown>): boolean =>
  isPrompt(value) ||
  value.type === "system" ||
  (Array.isArray(value.id) && value.id.at(-1) === "SystemMessage") ||
  value.part_kind === "system-prompt";

const promptFields = new Set(["content", "parts", "kwargs"]);

function emptyLike(value: unknown): unknown {
  if (Array.isArray(value)) return [];
  return isObject(value) ? {} : "";
}

/**
 * A prompt is emptied and not removed, so that the indexes in later patches stay valid.
 * `emptied` gets its JSON Pointer.
 */
function clean(value: unknown, path: string, emptied: Set<string> | undefined): unknown {
  if (Array.isArray(value)) return value.map((item, index) => clean(item, `${path}/${index}`, emptied));
  if (!isObject(value)) return value;
  const isHidden = holdsPrompt(value);
  const fields = Object.entries(value).filter(([name]) => name !== "rawEvent" && name !== "raw_event");
  return Object.fromEntries(
    fields.map(([name, field]) => {
      const inner = `${path}/${name.replaceAll("~", "~0").replaceAll("/", "~1")}`;
      if (!isHidden || !promptFields.has(name)) return [name, clean(field, inner, emptied)];
      emptied?.add(inner);
      return [name, emptyLike(field)];
    }),
  );
}

const plain = (value: unknown): unknown => JSON.parse(JSON.stringify(value) ?? "null");

/** A copy of any value that may be stored. */
export const storable = (value: unknown): unknown => clean(plain(value), "", undefined);

const withoutPrompts = (messages: unknown): unknown[] => listOf(messages).filter((message) => !isPrompt(message));

/** Readers would each give these events of earlier AG-UI versions another random id. */
const renamed = new Map([
  ["THINKING_START", "REASONING_START"],
  ["THINKING_END", "REASONING_END"],
  ["THINKING_TEXT_MESSAGE_START", "REASONING_MESSAGE_START"],
  ["THINKING_TEXT_MESSAGE_CONTENT", "REASONING_MESSAGE_CONTENT"],
  ["THINKING_TEXT_MESSAGE_END", "REASONING_MESSAGE_END"],
]);

/** Filters the input and the events of one turn. */
export class EventFilter {
  readonly #prompts = new Set<unknown>(); // message ids
  readonly #chunks = new Map<unknown, unknown>(); // the message that a chunk without an id continues, by subagent
  readonly #emptied = new Map<string, Set<string>>(); // by subject
  readonly #thinking = { span: "", message: "" };

  /** The fields of the record in the part `input`. */
  input(input: object): object {
    const { messages, state, resume } = fieldsOf(input);
    for (const { id } of listOf(messages).filter(isPrompt)) this.#prompts.add(id);
    return {
      messages: storable(withoutPrompts(messages)),
      state: this.#document("state", plain(state ?? {})),
      resume: resume == null ? undefined : storable(resume),
    };
  }

  /** What is stored for an event, if anything. */
  event(given: unknown): AgentEvent | undefined {
    const { type, rawEvent: _raw, ...rest } = fieldsOf(given);
    if (typeof type !== "string" || !/^[A-Z][A-Z_]*$/.test(type)) {
      bad("the agent's stream has an item that is no AG-UI event: expected an object with a type such as RUN_STARTED");
    }
    if (type === "RAW" || type === "RUN_STARTED") return undefined;
    // Python writes null for an absent field, which the AG-UI client rejects.
    const fields = Object.entries(fieldsOf(plain(rest))).filter(
      ([name, value]) => value !== null || name === "snapshot" || name === "value",
    );
    const event = this.#current({ type, ...Object.fromEntries(fields) });
    if (this.#isOfPrompt(event)) return undefined;
    // A time in each delta would make each a record.
    return clean(
      { ...event, ...this.#changed(event), ...(deltaField(event) && { timestamp: undefined }) },
      "",
      undefined,
    ) as AgentEvent;
  }

  #current(event: AgentEvent): AgentEvent {
    const type = renamed.get(event.type);
    if (type === undefined) return event;
    const kind = type.includes("MESSAGE") ? "message" : "span";
    if (type.endsWith("START")) this.#thinking[kind] = randomId();
    return {
      type,
      messageId: this.#thinking[kind],
      delta: event.delta,
      role: type === "REASONING_MESSAGE_START" ? "reasoning" : undefined,
    };
  }

  #isOfPrompt(event: AgentEvent): boolean {
    const { type, messageId, subagentRunId } = event;
    if (!type.startsWith("TEXT_MESSAGE_")) return false;
    const id = messageId ?? this.#chunks.get(subagentRunId) ?? [...this.#chunks.values()].at(-1);
    if (type === "TEXT_MESSAGE_CHUNK") this.#chunks.set(subagentRunId, id);
    if (isPrompt({ role: event.role })) this.#prompts.add(id);
    return this.#prompts.has(id);
  }

  #changed(event: AgentEvent): object {
    const subject = subjectOf(event) ?? "";
    switch (event.type) {
      case "MESSAGES_SNAPSHOT":
        for (const { id } of listOf(event.messages).filter(isPrompt)) this.#prompts.add(id);
        return { messages: withoutPrompts(event.messages) };
      case "STATE_SNAPSHOT":
        return { snapshot: this.#document(subject, event.snapshot) };
      case "ACTIVITY_SNAPSHOT":
        return { content: this.#document(subject, event.content) };
      case "STATE_DELTA":
        return { delta: this.#patch(subject, event.delta) };
      case "ACTIVITY_DELTA":
        return { patch: this.#patch(subject, event.patch) };
      default:
        return {};
    }
  }

  #document(subject: string, value: unknown): unknown {
    const emptied = new Set<string>();
    this.#emptied.set(subject, emptied);
    return clean(value, "", emptied);
  }

  /** Drops the operations that would fill an emptied prompt or a removed field. */
  #patch(subject: string, operations: unknown): unknown[] {
    const emptied = this.#emptied.get(subject) ?? new Set<string>();
    return listOf(operations).flatMap((operation) => {
      const path = String(operation.path);
      if (
        /\/(rawEvent|raw_event)(\/|$)/.test(path) ||
        [...emptied].some((prompt) => `${path}/`.startsWith(`${prompt}/`))
      ) {
        return [];
      }
      return [{ ...operation, value: clean(operation.value, path, emptied) }];
    });
  }
}
