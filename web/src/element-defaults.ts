// The element's defaults are private, so /statuswire.js does not export them.
// It attaches them to the element's class, where the page of a read-only link finds them.

import type { RunElement } from "@statuswire/client/element";
import type { defaults } from "../../client/src/element/defaults.ts";

type Defaults = typeof defaults;

const key = Symbol.for("statuswire.defaults");

export function attachDefaults(element: typeof RunElement, value: Defaults): void {
  Object.defineProperty(element, key, { value });
}

export const defaultsOf = (element: typeof RunElement): Defaults => Reflect.get(element, key);
