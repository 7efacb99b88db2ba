// What the reason with which a model ends its answer means. Gateways and frameworks pass on the reasons of any host,
// so one list serves all formats. The lists are in lower case. Pure.

import type { EarlyStop, StopCause } from "../../runs/early-stop.ts";

const whole = ["stop", "end", "end_turn", "stop_sequence", "eos", "eos_token", "complete", "completed"];
const toolCalls = ["tool_calls", "tool-calls", "tool_call", "tool_use", "function_call", "requires_action"];

/** The host has given up, so a retry may help. */
const failures = [
  "error",
  "abort",
  "cancelled",
  "failed",
  "timeout",
  "network_error",
  "insufficient_system_resource",
  "server_timeout",
  "schema_enforcement_failed",
];

/** The next request goes on in the middle of the text. */
const continuations = ["continuation", "requires_continuation"];

const causes: readonly (readonly [StopCause, readonly string[]])[] = [
  ["length", ["length", "max_tokens", "max_output_tokens", "model_length", "model_context_window_exceeded"]],
  ["refusal", ["refusal"]],
  ["filter", ["content_filter", "content-filter", "content_filtered", "guardrail_intervened", "model_armor"]],
  ["filter", ["safety", "recitation", "blocklist", "prohibited_content", "spii"]],
  ["filter", ["image_safety", "image_prohibited_content", "image_recitation"]],
  ["steps", ["stop-condition", "max_messages", "too_many_tool_calls"]],
  ["pause", ["pause_turn", "compaction", "steered", ...continuations]],
];

const maxReasonLength = 64;

const isIn = (list: readonly string[], reason: unknown): boolean =>
  typeof reason === "string" && list.includes(reason.toLowerCase());

export const isFailureReason = (reason: unknown): boolean => isIn(failures, reason);

export const isToolReason = (reason: unknown): boolean => isIn(toolCalls, reason);

/** Returns undefined for the reason of a whole answer. */
export function earlyStopOf(reason: unknown): EarlyStop | undefined {
  if (isIn(whole, reason) || isToolReason(reason)) return undefined;
  const [cause = "other"] = causes.find(([, reasons]) => isIn(reasons, reason)) ?? [];
  return { cause, reason: typeof reason === "string" ? reason.slice(0, maxReasonLength) : "unknown" };
}

export const isInsideText = ({ cause, reason }: EarlyStop): boolean =>
  cause === "length" || isIn(continuations, reason);
