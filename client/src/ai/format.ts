// The records of an AI SDK message stream: docs/reference/chat-format.md. Text that follows no
// delta is a text part, so a worker can also write plain text.

import { fieldsOf } from "../status.ts";
import { type DeltaField, RecordDecoder, RecordEncoder } from "../turns/records.ts";

/** A UIMessageChunk, without a dependency on the SDK's types. */
export interface Chunk {
  readonly type: string;
}

/** `metadata.format` of a chat's run. */
export const chatFormat = "ai-sdk";
/** The parts that each hold the latest version of one chunk are named with this and a number. */
export const snapshotPrefix = "snapshot-";

const plainId = "plain-text";
const deltaFields = new Map([
  ["text-delta", "delta"],
  ["reasoning-delta", "delta"],
  ["tool-input-delta", "inputTextDelta"],
]);
const deltaField: DeltaField = ({ type }) => deltaFields.get(type);

export class ChunkEncoder extends RecordEncoder {
  constructor() {
    super(deltaField);
  }
}

export class ChunkDecoder extends RecordDecoder {
  constructor() {
    super(deltaField, () => ["text-start", "text-delta"].map((type) => ({ type, id: plainId })));
  }

  /** Closes a plain text. */
  end(): Chunk[] {
    return fieldsOf(this.current).id === plainId ? [{ type: "text-end", id: plainId } as Chunk] : [];
  }
}

export const metadataSubject = "message-metadata";

/** Names what a chunk is a version of: a data part with an id, a tool's output, or the message's metadata. */
export function subjectOf(chunk: Chunk): string | undefined {
  const { id, toolCallId, transient } = fieldsOf(chunk);
  if (chunk.type === "message-metadata") return metadataSubject;
  if (chunk.type.startsWith("tool-output-")) return JSON.stringify([toolCallId]);
  return chunk.type.startsWith("data-") && id != null
    ? JSON.stringify([chunk.type, id, transient === true])
    : undefined;
}

/** Whether this is a tool's last output. */
export const isFinalOutput = (chunk: Chunk): boolean =>
  chunk.type.startsWith("tool-output-") && fieldsOf(chunk).preliminary !== true;
