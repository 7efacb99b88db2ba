// Writes a value as JSON that keeps its types, and reads it again. Pure.
//
// Strings, booleans, null, ordinary numbers and plain objects stand for themselves. Every other value is
// an array: the name of its type, and then its contents. Stored runs have this format, so only add to it.

import { isObject } from "../../status.ts";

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
]);

/** Goes by the name of the class, because a test runner's sandbox has its own Object and Array. */
function typeOf(value: unknown): string {
  if (typeof value !== "object") return typeof value;
  const prototype: object | null = Object.getPrototypeOf(value);
  return prototype === null ? "dictionary" : prototype.constructor?.name;
}

function standsForItself(value: unknown): boolean {
  if (typeof value === "number") return Number.isFinite(value) && !Object.is(value, -0);
  return value === null || typeof value === "string" || typeof value === "boolean";
}

const mapFields = (value: object, convert: (field: unknown) => unknown): object =>
  Object.fromEntries(Object.entries(value).map(([name, field]) => [name, convert(field)]));

function codecOf(type: string): Codec {
  const found = codecs.get(type);
  if (!found) throw new TypeError(`the type ${type} cannot be restored`);
  return found;
}

/** Whether JSON alone keeps the value. */
export function isPlain(value: unknown): boolean {
  if (standsForItself(value)) return true;
  if (typeOf(value) === "Array") return [...(value as Items)].every(isPlain);
  return typeOf(value) === "Object" && Object.values(value as object).every(isPlain);
}

/** Throws for a type that `fromTyped` could not restore, and as soon as the JSON would be longer than `maxLength`. */
export function toTyped(root: unknown, maxLength: number): unknown {
  let room = maxLength;
  function convert(value: unknown): unknown {
    const isBinary = ArrayBuffer.isView(value) || value instanceof ArrayBuffer;
    room -= isBinary ? value.byteLength : 1;
    if (room < 0) throw new RangeError("it is too large");
    if (standsForItself(value)) return value;
    const type = typeOf(value);
    if (type === "Object") return mapFields(value as object, convert);
    return [
      type,
      ...codecOf(type)
        .contentsOf(value as never)
        .map(convert),
    ];
  }
  return convert(root);
}

export function fromTyped(typed: unknown): unknown {
  if (!Array.isArray(typed)) return isObject(typed) ? mapFields(typed, fromTyped) : typed;
  const [type, ...contents] = typed;
  return codecOf(type).create(contents.map(fromTyped) as never);
}
