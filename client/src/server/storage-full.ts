// Full run storage shares its code with outages, but says that the write was not applied.

import { type StatuswireError, UnavailableError } from "../errors.ts";
import { fieldsOf } from "../status.ts";

const unavailable = 20030;
/** A server before release 0.9 has only this text. */
const olderText = "the storage for runs is full (runs.storage)";

export class StorageFullError extends UnavailableError {}

export const saysStorageIsFull = (reply: unknown, { errCode, message }: StatuswireError): boolean =>
  fieldsOf(fieldsOf(reply).error).run_storage_full === true || (errCode === unavailable && message.includes(olderText));
