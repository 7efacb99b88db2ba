// The parts of the admin API's replies that the console reads. The OpenAPI document at
// /v1/openapi.json describes them in full.

export interface Identity {
  readonly name: string;
  readonly role: string;
}

/** What any list may have besides its items. */
export interface List {
  readonly next_cursor?: string;
  /** Nodes that did not answer. */
  readonly silent?: readonly string[];
}

/** A list of stream messages, which can be followed from up_to_seq. */
export interface Feed extends List {
  readonly up_to_seq: number;
  readonly epoch?: string;
}

export interface Counters {
  readonly statuses: number;
  readonly rejected: number;
  readonly deliveries: number;
  readonly refusals?: Readonly<Record<string, number>>;
  /** Statuses per bucket of latency_bounds; the last bucket is above all bounds. */
  readonly latency?: readonly number[];
}

export interface NodeInfo {
  readonly node: string;
  readonly version?: string;
  readonly since: string;
  readonly role?: string;
  readonly not_ready?: string;
  readonly browsers: number;
  readonly silent_since?: string;
  readonly counters?: Counters;
}

export interface StreamInfo {
  readonly name: string;
  readonly leader?: string;
  readonly replicas?: readonly { readonly node: string; readonly current: boolean }[];
  readonly messages: number;
  readonly bytes: number;
  readonly oldest?: string;
  readonly max_bytes: number;
  readonly max_age_seconds: number;
  readonly max_per_subject: number;
}

export interface OverviewReply extends List {
  readonly time: string;
  readonly node: string;
  readonly ready: boolean;
  readonly meta_leader?: string;
  readonly latency_bounds: readonly number[];
  readonly nodes: readonly NodeInfo[];
  readonly streams?: readonly StreamInfo[];
}

export interface Conversation {
  readonly id: string;
  readonly owner: string;
  readonly members?: readonly string[];
  readonly categories?: readonly string[];
  readonly created?: string;
}

export interface ConversationReply extends List {
  readonly conversation: Conversation;
  readonly subscribers?: { readonly connections: number; readonly users: number };
}

export interface Presence {
  readonly user: string;
  readonly connections: number;
  readonly since: string;
}

export interface StoredStatus {
  readonly seq: number;
  readonly time: string;
  readonly category: string;
  /** As published; a service with direct access to the stream can store any JSON. */
  readonly status: Readonly<Record<string, unknown>> | null;
}

export interface Question {
  readonly text: string;
  readonly options?: readonly string[];
  readonly state: string;
  readonly expires_at?: string;
  readonly answer?: { readonly user: string; readonly value: unknown; readonly at: string };
}

export interface Run {
  readonly id: string;
  readonly state: string;
  readonly title?: string;
  readonly timeout?: string;
  readonly cancel_requested?: boolean;
  readonly cancelled_by?: string;
  readonly started_at: string;
  readonly ended_at?: string;
  readonly error?: unknown;
  readonly result?: unknown;
  readonly metadata?: object;
  readonly progress?: { readonly text?: string };
  readonly parts?: Readonly<Record<string, string>>;
  readonly questions?: Readonly<Record<string, Question>>;
}

export interface ClientSession {
  /** "node/number" in a cluster. */
  readonly id: string | number;
  readonly user: string;
  readonly transport?: string;
  readonly address: string;
  readonly connected_at?: string;
  readonly expires?: string;
  readonly subscriptions: readonly { readonly subject: string; readonly queue?: string; readonly delivered: number }[];
  readonly delivered: number;
  readonly queue_bytes: number;
}

export interface Revocation {
  readonly user?: string;
  readonly jti?: string;
  readonly before?: string;
  readonly reason?: string;
  readonly by: string;
  readonly created: string;
  readonly until?: string;
}

export interface UserAccess {
  readonly block?: Revocation;
  readonly tokens_revoked_before?: string;
}

export interface Step {
  readonly step: string;
  readonly found: string;
  readonly from: string;
  readonly node?: string;
}

export interface Diagnosis extends UserAccess, List {
  readonly user: string;
  readonly conversation: string;
  readonly finding: string;
  readonly summary: string;
  readonly access: { readonly allowed: boolean; readonly answer?: string; readonly subject: string; readonly steps: readonly Step[] };
  readonly sessions: readonly ClientSession[];
  readonly limits: readonly Step[];
  readonly refusals: readonly AuditRecord[];
  /** Not all of the last 24 hours were searched. */
  readonly refusals_partial?: boolean;
}

export interface AuditRecord {
  readonly seq: number;
  readonly time: string;
  readonly kind: string;
  readonly count: number;
  readonly user?: string;
  readonly actor?: string;
  readonly conversation?: string;
  readonly subject?: string;
  readonly address?: string;
  readonly origin?: string;
  readonly limit?: string;
  readonly reason?: string;
  readonly code?: number;
  readonly session?: number;
  readonly node?: string;
  readonly dry_run?: boolean;
}

export interface Key {
  readonly name: string;
  readonly role: string;
  readonly categories?: readonly string[];
  readonly conversations?: readonly string[];
  readonly bearer?: boolean;
  readonly created?: string;
  readonly built_in?: boolean;
}
