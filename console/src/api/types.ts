// Names for the admin API's replies. `npm run check` generates openapi.d.ts from the OpenAPI document.

import type { components } from "./openapi.d.ts";

type Schemas = components["schemas"];
type Item<List extends readonly unknown[] | undefined> = NonNullable<List>[number];

export type Identity = Schemas["Caller"];

export type OverviewReply = Schemas["Overview"];
export type NodeInfo = Item<OverviewReply["nodes"]>;
export type StreamInfo = Item<OverviewReply["streams"]>;
export type Counters = NonNullable<NodeInfo["counters"]>;
export type Traffic = Schemas["Traffic"];
export type Failure = Schemas["Failure"];
export type FailuresReply = Schemas["Failures"];

export type Conversation = Schemas["Conversation"];
export type ConversationReply = Schemas["ConversationReply"];
export type ConversationPage = Schemas["ConversationPage"];
export type Categories = Schemas["Categories"];
export type PresencePage = Schemas["PresencePage"];

export type StatusPage = Schemas["StatusPage"];
export type StoredStatus = Item<StatusPage["statuses"]>;
export type TestPublished = Schemas["TestPublished"];

export type Run = Schemas["Run"];
export type RunPage = Schemas["RunPage"];
export type RunCounts = Schemas["RunCounts"];
export type Question = Schemas["RunQuestion"];

export type ClientSession = Schemas["Session"];
export type SessionPage = Schemas["SessionPage"];
export type Kicked = Schemas["Kicked"];
export type Revocation = Schemas["Revocation"];
export type RevocationPage = Schemas["RevocationPage"];
export type UserAccess = Schemas["User"];
export type Diagnosis = Schemas["Diagnosis"];
export type Step = Item<Diagnosis["limits"]>;

export type AuditKinds = Schemas["AuditKinds"];
export type AuditRecord = Schemas["AuditRecord"];
export type AuditPage = Schemas["AuditPage"];

export type Key = Schemas["Key"];
export type KeyReply = Schemas["KeyReply"];
export type KeyPage = Schemas["KeyPage"];

export type ErrorReply = Schemas["ErrorReply"];

/** A page of stream messages, which can be followed from up_to_seq. */
export type Feed = Pick<StatusPage, "up_to_seq" | "next_cursor"> & Partial<Pick<StatusPage, "epoch">>;
