// The position that a SUB carries after a reconnect.

import { highestOf, type Place } from "./recovery.ts";

/** Of a subject and its position together. The lowest `limits.control_line` is 512. */
const maxLength = 480;

/** Encodes the position that all places have reached. Undefined if there is none, or if it does not fit in a SUB. */
export function commonPosition(subject: string, places: readonly Place[]): string | undefined {
  const epoch = places[0]?.epoch;
  const lowest = (sequenceOf: (place: Place) => number): number => Math.min(...places.map(sequenceOf));
  const categories = places.flatMap((place) => Object.keys(place.seen));
  const seen = Object.fromEntries(
    categories.map((name) => [name, lowest((place) => Number(place.seen[name]) || place.after)]),
  );
  const common = { epoch, after: lowest((place) => place.after), seen };
  const highest = Math.max(...places.map(highestOf)); // decides whether all are valid in a later epoch
  const text = JSON.stringify({ ...common, highest: highest > highestOf(common) ? highest : undefined });
  return epoch && places.every((place) => place.epoch === epoch) && subject.length + text.length <= maxLength
    ? text
    : undefined;
}
