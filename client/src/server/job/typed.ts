// Writes a value as JSON that keeps its types, and reads it again. Pure.
//
// Strings, booleans, null, ordinary numbers and plain objects stand for themselves. Every other value is
// an array: the name of its type, and then its contents. Stored runs have this format, so only add to it.

import { fieldsOf, isObject } from "../../status.ts";
import { isUnrestorable } from "./unrestorable.ts";

type Items = unknown[];

interface Codec {
  contentsOf(value: never): Items;
  create(contents: never): unknown;
}

const codec = <T, Contents extends Items>(
  contentsOf: (value: T) => Contents,
  create: (contents: Contents) => unknown,
): Codec => ({ contentsOf, create });

const toBase64 = (bytes: Uint8Array): [string] => [
  btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join("")),
];
const fromBase64 = ([text]: [string]): Uint8Array =>
  Uint8Array.from(atob(text), (character) => character.charCodeAt(0));

const numberArrays = [
  Int8Array,
  Uint8ClampedArray,
  Int16Array,
  Uint16Array,
  Int32Array,
  Uint32Array,
  Float32Array,
  Float64Array,
];

/** The global class of this name, such as Node's Buffer. */
const globalClass = (name: string): { from(items: unknown): unknown } => Reflect.get(globalThis, name);

/** A runtime may lack Temporal, or have it only as a package. */
const temporalClass = (name: string): { from(contents: unknown): unknown; new (...contents: unknown[]): unknown } =>
  Reflect.get(globalClass("Temporal"), name);

const temporalAsText = ["Instant", "PlainDate", "PlainDateTime", "PlainMonthDay", "PlainTime", "PlainYearMonth"];
const durationUnits = "years months weeks days hours minutes seconds milliseconds microseconds nanoseconds".split(" ");
/** The arguments of the constructor. Text would balance a duration's units, and depend on a time zone's rules. */
const temporalAsFields = { Duration: durationUnits, ZonedDateTime: ["epochNanoseconds", "timeZoneId", "calendarId"] };

/** The type of a value that cannot be restored. Its content is the reason. */
const lostType = "unrestorable";

export const typedAsLost = (reason: string): unknown => [lostType, reason];

const codecs = new Map<string, Codec>([
  [
    "undefined",
    codec(
      () => [],
      () => undefined,
    ),
  ],
  [
    "number",
    codec(
      (value: number) => [Object.is(value, -0) ? "-0" : `${value}`],
      ([text]) => Number(text),
    ),
  ],
  [
    "bigint",
    codec(
      (value: bigint): [string] => [`${value}`],
      ([text]) => BigInt(text),
    ),
  ],
  [
    "Array",
    codec(
      (value: Items) => [...value],
      (items) => items,
    ),
  ],
  [
    "Set",
    codec(
      (value: Set<unknown>) => [...value],
      (items) => new Set(items),
    ),
  ],
  [
    "Map",
    codec(
      (value: Map<unknown, unknown>) => [...value],
      (entries) => new Map(entries),
    ),
  ],
  [
    "dictionary",
    codec(
      (value: object) => [{ ...value }],
      ([fields]) => Object.setPrototypeOf(fields, null),
    ),
  ],
  [
    "Date",
    codec(
      (value: Date): [number] => [value.getTime()],
      ([millis]) => new Date(millis),
    ),
  ],
  [
    "RegExp",
    codec(
      (value: RegExp): [string, string] => [value.source, value.flags],
      (contents) => new RegExp(...contents),
    ),
  ],
  [
    "URL",
    codec(
      (value: URL): [string] => [value.href],
      ([href]) => new URL(href),
    ),
  ],
  ["Uint8Array", codec(toBase64, fromBase64)],
  ["Buffer", codec(toBase64, (contents) => globalClass("Buffer").from(fromBase64(contents)))],
  [
    "ArrayBuffer",
    codec(
      (value: ArrayBuffer) => toBase64(new Uint8Array(value)),
      (contents) => fromBase64(contents).buffer,
    ),
  ],
  ...numberArrays.map(
    ({ name }) =>
      [
        name,
        codec(
          (value: Iterable<number>) => [...value],
          (items) => globalClass(name).from(items),
        ),
      ] as const,
  ),
  ...temporalAsText.map((name): [string, Codec] => [
    `Temporal.${name}`,
    codec(
      (value: object) => [value.toString()],
      ([text]) => temporalClass(name).from(text),
    ),
  ]),
  ...Object.entries(temporalAsFields).map(([name, fields]): [string, Codec] => [
    `Temporal.${name}`,
    codec(
      (value: Record<string, unknown>) => fields.map((field) => value[field]),
      (contents) => new (temporalClass(name))(...contents),
    ),
  ]),
]);

/** Goes by the name of the class, because a test runner's sandbox has its own Object and Array. */
function typeOf(value: unknown): string {
  if (typeof value !== "object") return typeof value;
  if (isUnrestorable(value)) return "of an earlier step's result";
  const prototype: object | null = Object.getPrototypeOf(value);
  if (prototype === null) return "dictionary";
  const name = prototype.constructor?.name;
  // Other libraries have classes with Temporal's names.
  return Reflect.get(prototype, Symbol.toStringTag) === `Temporal.${name}` ? `Temporal.${name}` : name;
}

function standsForItself(value: unknown): boolean {
  if (typeof value === "number") return Number.isFinite(value) && !Object.is(value, -0);
  return value === null || typeof value === "string" || typeof value === "boolean";
}

const mapFields = (value: object, convert: (field: unknown, name: string) => unknown): object =>
  Object.fromEntries(Object.entries(value).map(([name, field]) => [name, convert(field, name)]));

const unknownType = (type: string): string => `the type ${type} is not supported`;

function codecOf(type: string): Codec {
  const found = codecs.get(type);
  if (!found) throw new TypeError(unknownType(type));
  return found;
}

/** Whether JSON alone keeps the value. */
export function isPlain(value: unknown): boolean {
  if (standsForItself(value)) return true;
  if (typeOf(value) === "Array") return [...(value as Items)].every(isPlain);
  return typeOf(value) === "Object" && Object.values(value as object).every(isPlain);
}

/**
 * Calls `onLoss` for each value that `fromTyped` cannot restore.
 * Throws as soon as the JSON would be longer than `maxLength`.
 */
export function toTyped(root: unknown, maxLength: number, onLoss: (reason: string) => void): unknown {
  let room = maxLength;
  function convert(value: unknown): unknown {
    const isBinary = !isUnrestorable(value) && (ArrayBuffer.isView(value) || value instanceof ArrayBuffer);
    room -= isBinary ? value.byteLength : 1;
    if (room < 0) throw new RangeError("it is too large");
    if (standsForItself(value)) return value;
    const type = typeOf(value);
    if (type === "Object") return mapFields(value as object, convert);
    if (!codecs.has(type)) {
      onLoss(unknownType(type));
      return typedAsLost(unknownType(type));
    }
    return [
      type,
      ...codecOf(type)
        .contentsOf(value as never)
        .map(convert),
    ];
  }
  return convert(root);
}

/** `json` is the same value as JSON. `forLoss` returns what stands for a value that cannot be restored. */
export function fromTyped(typed: unknown, json: unknown, forLoss: (reason: string, json: unknown) => unknown): unknown {
  if (isObject(typed)) return mapFields(typed, (field, name) => fromTyped(field, fieldsOf(json)[name], forLoss));
  if (!Array.isArray(typed)) return typed;
  const [type, ...contents] = typed;
  if (type === lostType) return forLoss(String(contents[0]), json);
  const items = type === "Array" && Array.isArray(json) ? json : [];
  return codecOf(type).create(contents.map((item, index) => fromTyped(item, items[index], forLoss)) as never);
}
