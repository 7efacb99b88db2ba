// /statuswire.js: the element and the client in one module, for pages without a build.
// The built-in pages load it too.

import { RunElement } from "@statuswire/client/element";
import { defaults } from "../../client/src/element/defaults.ts";
import { attachDefaults } from "./element-defaults.ts";

export * from "@statuswire/client";
export * from "@statuswire/client/element";
export * from "@statuswire/client/runs";

/** The WebSocket of the server that served this script, for `createClient`'s option `servers`. */
export const server = import.meta.url.replace(/[?#].*/, "").replace(/[^/]*$/, "ws");

defaults.server = server;
attachDefaults(RunElement, defaults);
