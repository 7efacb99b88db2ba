import type { Metadata, Priority } from "../status.ts";

/** What a publisher may add to a text. */
export interface PublishOptions {
  readonly metadata?: Metadata;
  readonly priority?: Priority;
  /** A second one with the same id is not stored. */
  readonly id?: string;
  /** Default now. */
  readonly timestamp?: Date;
  /** `traceparent` for instance. */
  readonly headers?: Readonly<Record<string, string>>;
}
