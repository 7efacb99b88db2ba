// Full run storage shares its code with outages, but says that the write was not applied.

import { UnavailableError } from "../errors.ts";
import { fieldsOf } from "../status.ts";

export class StorageFullError extends UnavailableError {}

export const saysStorageIsFull = (reply: unknown): boolean => fieldsOf(fieldsOf(reply).error).run_storage_full === true;
