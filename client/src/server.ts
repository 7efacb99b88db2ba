// The entry point for back ends: publish statuses and work on runs, with `fetch` alone.

export { AccessError, AuthenticationError, ConnectionError, RequestError, StatuswireError, UnavailableError } from "./errors.ts";
export type { RunErrorCode } from "./runs/codes.ts";
export type { ListOptions } from "./runs/requests.ts";
export type { Question, RunState } from "./runs/run.ts";
export type { Acknowledgement, OutgoingStatus, PublisherOptions } from "./server/api.ts";
export { type ChatChunks, type ChatRun, streamChat, type StreamChatOptions } from "./server/chat.ts";
export type { PartWriter } from "./server/outbox.ts";
export { createPublisher, type Publisher } from "./server/publisher.ts";
export type { Answer, AskOptions, EndState, Outcome, RunOptions, WorkerRun } from "./server/run.ts";
export type { StoredRun, StoredRunPage, StoredRunSummary } from "./server/stored.ts";
