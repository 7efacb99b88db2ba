// The entry point for back ends: publish statuses, work on runs, manage conversations, sign tokens
// and verify webhooks, with `fetch` and Web Crypto alone.

export {
  AccessError,
  AuthenticationError,
  ConnectionError,
  RequestError,
  StatuswireError,
  UnavailableError,
} from "./errors.ts";
export type { ChatChanges } from "./turns/changes.ts";
export type { RunErrorCode } from "./runs/codes.ts";
export type { ListOptions } from "./runs/requests.ts";
export type { FailedAttempt, Question, RunState, StepCounts } from "./runs/run.ts";
export type { Acknowledgement, OutgoingStatus, PublisherOptions } from "./server/api.ts";
export { type ChatMessage, type FinishedAnswer, type SavedRequest, withAnswer, withRequest } from "./server/history.ts";
export { type ChatChunks, type ChatRun, streamChat, type StreamChatOptions } from "./server/chat.ts";
export type { ConversationSettings, StoredConversation } from "./server/conversations.ts";
export type {
  Job,
  JobOptions,
  JobOutcome,
  JobQueue,
  ResultCodec,
  Retry,
  StepOptions,
  StreamOptions,
  Successors,
} from "./server/job/types.ts";
export type { PartWriter } from "./server/outbox.ts";
export { createPublisher, type Publisher } from "./server/publisher.ts";
export type { Answer, AskOptions, EndState, Outcome, QueueOptions, RunOptions, WorkerRun } from "./server/run.ts";
export type { StoredRun, StoredRunPage, StoredRunSummary } from "./server/stored.ts";
export { signToken, type TokenOptions } from "./server/token.ts";
export { verifyWebhook, type WebhookEvent, type WebhookRequest } from "./server/webhook.ts";
export { isTurnRefusal } from "./turns/turn.ts";
