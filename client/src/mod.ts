// The public surface of the package.

export type { CoreConnection } from "./adopted.ts";
export { type Client, connect, type Conversation, createClient, type Usage } from "./client.ts";
export {
  AccessError,
  AuthenticationError,
  ClosedError,
  ConnectionError,
  type ErrorKind,
  LimitError,
  type LimitName,
  RequestError,
  StatuswireError,
  UnavailableError,
} from "./errors.ts";
export type { ClientEvent, ClientState, Deletion, Truncation } from "./events.ts";
export type { HistoryCursor, HistoryOptions } from "./history.ts";
export type { Welcome } from "./join.ts";
export type { ConversationSummary, LatestChange, LatestFeed, LatestOptions, LatestState, OpenRun } from "./latest.ts";
export type { ClientOptions, ConnectOptions, WebSocketConstructor } from "./options.ts";
export type { Member } from "./presence.ts";
export type { Place, TruncationReason } from "./recovery.ts";
export type { Metadata, Priority, Status } from "./status.ts";
export type { SubscribeOptions, Subscription, SubscriptionState } from "./subscription.ts";
export type { Presence, PresenceChange, PresenceOptions } from "./watch.ts";
