// Reads an element's attributes and properties. A mistake throws an error that names it.

import { bad, shown } from "../checks.ts";
import type { Client } from "../client.ts";
import { checkId } from "../runs/ids.ts";
import { isConversationId, isObject, parseJson } from "../status.ts";
import type { Source } from "./connections.ts";
import { defaults } from "./defaults.ts";
import { defaultLabels, fill, type Labels } from "./labels.ts";
import { webUrlOf } from "./links.ts";

export const attributeNames = [
  "conversation",
  "run",
  "token-url",
  "cookie",
  "server",
  "limit",
  "run-url",
  "labels",
  "details",
  "markdown",
  "tail",
];

export interface Properties {
  readonly client: Client | undefined;
  readonly labels: unknown;
}

export interface Settings {
  readonly source: Source;
  readonly conversation: string;
  /** Undefined for a list. */
  readonly run: string | undefined;
  readonly limit: number;
  /** The address of a run's own page, with `{run}` for its id. */
  readonly runUrl: string | undefined;
  readonly labels: Labels;
  /** The fields of a question's metadata that are shown. */
  readonly details: readonly string[];
  readonly isMarkdown: boolean;
  /** Whether earlier text is loaded only on demand. */
  readonly isTail: boolean;
  /** For times and durations. Undefined is the browser's. */
  readonly locale: string | undefined;
}

const defaultLimit = 10;
export const maxListed = 1_000;

export function readSettings(element: Element, { client, labels }: Properties): Settings {
  // With `run-id` for `run`, it would otherwise show a list and no error.
  const unknown = element
    .getAttributeNames()
    .find((name) => /^(run|conversation|token|server|label)/.test(name) && !attributeNames.includes(name));
  if (unknown !== undefined) bad(`${shown(unknown)} is not an attribute: expected ${attributeNames.join(", ")}`);
  const read = (name: string): string | undefined => {
    const value = element.getAttribute(name) ?? undefined;
    return value?.trim() === "" ? bad(`the attribute ${name} is empty`) : value;
  };
  const conversation = read("conversation")?.trim() ?? bad("the attribute conversation is missing");
  if (!isConversationId(conversation)) {
    bad(`${shown(conversation)} is not a valid conversation id: use 1 to 128 of A-Z, a-z, 0-9, _ and -`);
  }
  const run = read("run");
  const runUrl = read("run-url");
  const limit = Number(read("limit") ?? defaultLimit);
  if (!Number.isInteger(limit) || limit < 1 || limit > maxListed) {
    bad(`limit is ${shown(read("limit"))}: expected an integer from 1 to ${maxListed}`);
  }
  if (runUrl !== undefined) checkRunUrl(runUrl);
  return {
    source: sourceOf(client, read("server"), read("token-url"), element.hasAttribute("cookie")),
    conversation,
    run: run === undefined ? undefined : checkId("run", run),
    limit,
    runUrl,
    labels: labelsOf(labels ?? read("labels") ?? {}),
    details: element.getAttribute("details")?.match(/[^\s,]+/g) ?? [],
    isMarkdown: (element.getAttribute("markdown") ?? "false") !== "false",
    isTail: (element.getAttribute("tail") ?? "false") !== "false",
    locale: localeOf(element.closest("[lang]")?.getAttribute("lang") ?? document.documentElement.lang),
  };
}

/** The page's language, in the user's regional form. */
function localeOf(language: string): string | undefined {
  try {
    return Intl.getCanonicalLocales(navigator.languages.find((own) => own.startsWith(`${language}-`)) ?? language)[0];
  } catch {
    return undefined;
  }
}

function sourceOf(
  client: Client | undefined,
  server: string | undefined,
  tokenUrl: string | undefined,
  hasCookie: boolean,
): Source {
  if (client) {
    return typeof client.request === "function"
      ? { client }
      : bad("the property client must be the result of createClient or connect");
  }
  if (tokenUrl === undefined && !hasCookie) {
    bad("the attribute token-url is missing: it names your route that returns the user's token");
  }
  return {
    server:
      server?.trim() ??
      defaults.server ??
      bad("the attribute server is missing: it is the address of the Statuswire server"),
    tokenUrl: tokenUrl === undefined ? undefined : urlOf("token-url", tokenUrl),
  };
}

/** A run's id is a worker's text, so it must not choose the scheme or the host. */
function checkRunUrl(template: string): void {
  if (!template.includes("{run}")) bad("run-url must contain {run}");
  const [one, other] = ["a", "javascript"].map((run) => new URL(urlOf("run-url", fill(template, { run }))).origin);
  if (one !== other) bad("run-url must have {run} in its path, query or fragment");
}

const urlOf = (name: string, text: string): string =>
  webUrlOf(text) ?? bad(`${name} must be a path, or an address with http or https`);

/** Takes an object, or its JSON. */
function labelsOf(given: unknown): Labels {
  const labels = typeof given === "string" ? parseJson(given) : given;
  if (!isObject(labels)) bad(`labels must be a JSON object, such as {"cancel":"Stop"}`);
  for (const [name, text] of Object.entries(labels)) {
    if (!Object.hasOwn(defaultLabels, name)) {
      bad(`${shown(name)} is not a label: expected ${Object.keys(defaultLabels).join(", ")}`);
    }
    if (typeof text !== "string") bad(`the label ${name} is ${shown(text)}: expected a string`);
  }
  return { ...defaultLabels, ...labels };
}
