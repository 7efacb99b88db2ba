// A conversation with tabs and a back end for the chat tests: the AI SDK's own chat, `streamText` and a real server.
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { WebSocket } from "ws";
import { MAY_HANG, until } from "../until.mjs";
import { newProject, sdkVersion } from "./peers.mjs";
import { Server } from "./statuswire.mjs";

export const project = await newProject(sdkVersion);
const { AbstractChat, convertToModelMessages, generateId, jsonSchema, streamText, tool, validateUIMessages } = await project.load("ai");
const { MockLanguageModelV3 } = await project.load("ai/test");
const { connect } = await project.load("@statuswire/client");
const { chatTransport } = await project.load("@statuswire/client/ai");
const { shareChat } = await project.load("@statuswire/client/ai/shared");
const { runsOf } = await project.load("@statuswire/client/runs");
const { createPublisher, streamChat, withAnswer, withRequest } = await project.load("@statuswire/client/server");
globalThis.AI_SDK_LOG_WARNINGS = false;

export const eventually = (holds, what = String(holds)) => until(holds, what, MAY_HANG.timeout / 2);
export const plain = (value) => JSON.parse(JSON.stringify(value));

export let server;
export let service;
export let publisher;
before(async () => {
  server = await Server.start();
  service = { url: server.http, token: await readFile(join(server.data, "keys", "service.token"), "utf8") };
  publisher = createPublisher(service);
}, MAY_HANG);
after(() => Promise.all([server.close(), project.remove()]));

class Chat extends AbstractChat {
  constructor({ messages = [], ...init }) {
    const state = {
      status: "ready",
      messages,
      pushMessage: (message) => (state.messages = [...state.messages, message.role === "user" ? message : structuredClone(message)]),
      popMessage: () => (state.messages = state.messages.slice(0, -1)),
      replaceMessage: (index, message) => (state.messages = state.messages.with(index, structuredClone(message))),
      snapshot: structuredClone,
    };
    super({ ...init, state });
  }
}

/** A message in one line: its texts, and each tool with its state. */
export const lineOf = ({ parts }) => parts.flatMap((part) => part.text ?? (part.toolCallId ? `[${part.type.slice(5)} ${part.state}]` : [])).join("");

let count = 0;

/**
 * A conversation of Alice and Bob, and its back end. The model echoes the user. It calls a tool for each word that names
 * one. After the word "slowly" it, and after "refund" the tool, waits for `release`, if `hold` was called.
 * The words "length" and "error" become its finish reason.
 */
export class Room {
  id = `room-${++count}`;
  refunds = 0;
  prompts = [];
  saved = [];
  isDown = false;
  isDatabaseDown = false;
  failures = 0; // requests while it was down
  #gate;
  #open;

  /**
   * `stores`: the back end passes the messages on, and not only `chatId` and `runId`.
   * `saves`: it adds each "turn" to `saved`, or replaces them with the page's "list".
   */
  static async create(t, { stores = true, saves, exists = true, run = {}, on = server } = {}) {
    const own = createPublisher({ url: on.http, token: await readFile(join(on.data, "keys", "service.token"), "utf8") });
    const room = Object.assign(new Room(), { t, stores, saves, run, server: on, publisher: own });
    if (exists) await room.create();
    t.after(() => room.release());
    return room;
  }

  user(name) {
    return `${name}-${this.id}`;
  }

  create(members = [this.user("bob")]) {
    return this.server.putConversation(this.id, this.user("alice"), members);
  }

  hold() {
    this.#gate = new Promise((resolve) => (this.#open = resolve));
  }

  release() {
    this.#open?.();
  }

  async *#speak(prompt) {
    const last = prompt.at(-1);
    const words = last.role === "user" ? last.content[0].text.split(" ") : ["done"];
    const calls = words.filter((word) => word === "refund" || word === "locate");
    yield { type: "text-start", id: "0" };
    for (const word of words) {
      yield { type: "text-delta", id: "0", delta: `${word}.` };
      if (word === "slowly") await this.#gate;
    }
    yield { type: "text-end", id: "0" };
    for (const toolName of calls) yield { type: "tool-call", toolCallId: `call-${++count}`, toolName, input: '{"order":7}' };
    const unified = words.find((word) => word === "length" || word === "error") ?? (calls.length > 0 ? "tool-calls" : "stop");
    yield { type: "finish", finishReason: { unified }, usage: { inputTokens: {}, outputTokens: {} } };
  }

  send = async (request, options = {}) => {
    if (this.isDown) {
      this.failures++;
      throw new Error("down");
    }
    const { chatId, runId, messages, after: seen, changes } = plain(request);
    const model = new MockLanguageModelV3({ doStream: async ({ prompt }) => (this.prompts.push(prompt), { stream: ReadableStream.from(this.#speak(prompt)) }) });
    const inputSchema = jsonSchema({ type: "object" });
    const execute = async () => (this.refunds++, await this.#gate, "refunded");
    const tools = { refund: tool({ inputSchema, needsApproval: true, execute }), locate: tool({ inputSchema }) };
    const prompt = await convertToModelMessages(options.validates === false ? messages : await validateUIMessages({ messages }));
    const answer = (run, given, stream) => streamText({ model, messages: given, allowSystemInMessages: true, tools, abortSignal: run.signal }).toUIMessageStream(stream);
    const answerAndSave = async (run) => {
      if (this.isDatabaseDown) throw new Error(`no database (${++this.failures})`);
      const isWhole = this.saves === "list";
      const all = isWhole ? messages : withRequest(this.saved, { runId, after: seen, messages, changes });
      this.saved = plain(all);
      const onFinish = (result) => void (this.saved = plain(isWhole ? result.messages : withAnswer(this.saved, result)));
      return answer(run, await convertToModelMessages(all), { originalMessages: all, generateMessageId: generateId, onFinish });
    };
    return streamChat(options.publisher ?? this.publisher, { chatId, runId, timeoutMillis: 600_000, ...(this.stores && { messages, after: seen, changes }), ...this.run, ...options.run }, (run) =>
      (this.saves ? answerAndSave(run) : answer(run, prompt, options.stream)));
  };

  async #connect(name, socket = WebSocket, reconnect = undefined) {
    const client = await connect({ servers: this.server.ws, token: this.server.tokensOf(this.user(name)), WebSocket: socket, reconnect, timeoutMillis: MAY_HANG.timeout });
    this.t.after(() => client.close());
    return client;
  }

  async shared(name = "alice", { socket, reconnect, ...options } = {}) {
    const client = await this.#connect(name, socket, reconnect);
    const shared = shareChat(Chat, { client, id: this.id, send: this.send, ...options });
    this.t.after(() => shared.close());
    return this.#tab(client, shared.chat, { shared, loaded: () => eventually(() => !shared.current.isLoading) });
  }

  async plain(name = "alice", { messages, onToolCall, onData, ...options } = {}) {
    const client = await this.#connect(name);
    const transport = chatTransport({ client, send: this.send, ...options });
    return this.#tab(client, new Chat({ id: this.id, messages: structuredClone(messages), onToolCall, onData, transport }), { transport });
  }

  #tab(client, chat, more) {
    const lines = () => chat.messages.map(lineOf);
    return {
      client,
      chat,
      runs: runsOf(client, this.id),
      shows: (wanted, status = "ready") => eventually(() => isDeepStrictEqual([lines(), chat.status], [wanted, status]), () => `${wanted} (${status}); it shows ${lines()} (${chat.status}, ${chat.error})`),
      decide: (approved, index = 0) => chat.addToolApprovalResponse({ id: chat.lastMessage.parts.filter((part) => part.approval)[index].approval.id, approved }),
      ...more,
    };
  }

  async states() {
    return (await this.publisher.listRuns(this.id)).runs.map(({ state }) => state).toReversed();
  }

  /** Waits until the tabs, and one that opens now, have the same valid messages. */
  async converges(tabs, wanted, status) {
    const all = [...tabs, await this.shared("bob")];
    for (const tab of all) await tab.shows(wanted, status);
    const messages = () => all.map(({ chat }) => plain(chat.messages));
    await eventually(() => messages().every((one, _, [first]) => isDeepStrictEqual(one, first)), () => JSON.stringify(messages(), null, 1));
    await validateUIMessages({ messages: all[0].chat.messages });
  }
}

/** A publisher whose turns stay open until `resume` is called. */
export function holdEnds() {
  let resume;
  const resumed = new Promise((resolve) => (resume = resolve));
  const hold = async (url, init) => {
    if (/chat-\w+\/end$/.test(url)) await resumed;
    return fetch(url, init);
  };
  return { holding: createPublisher({ ...service, fetch: hold }), resume };
}

export const asked = ["refund", "refund.[refund approval-requested]"];
export const refunded = ["refund", "refund.[refund output-available]done."];
export const denied = ["refund", "refund.[refund output-denied]done."];
