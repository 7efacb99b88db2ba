// Finds approvals that the SDK would act on although they are no decisions of the last message. Pure.
//
// The SDK (6 and 7) takes any truthy `approved` in any state, skips empty messages, and looks up
// the call by ids, of which the last in a step wins.

import { fieldsOf } from "../status.ts";

type Part = Readonly<Record<string, unknown>>;

function stepsOf(message: unknown): Part[][] {
  const { parts } = fieldsOf(message);
  const steps: Part[][] = [[]];
  for (const part of Array.isArray(parts) ? parts.map(fieldsOf) : []) {
    if (part.type === "step-start") steps.push([]);
    else steps.at(-1)?.push(part);
  }
  return steps;
}

const isPrompt = (message: unknown): boolean =>
  fieldsOf(message).role === "user" &&
  stepsOf(message)
    .flat()
    .some(({ type, text }) => type === "file" || (type === "text" && text));

const areDistinct = (ids: readonly unknown[]): boolean =>
  ids.every((id) => typeof id === "string") && new Set(ids).size === ids.length;

function hasStray(step: readonly Part[], isLast: boolean): boolean {
  const calls = step.filter(({ type }) => type === "dynamic-tool" || String(type).startsWith("tool-"));
  const approved = calls.filter(({ approval }) => fieldsOf(approval).approved);
  if (approved.length === 0) return false;
  const isDecision = ({ state, approval }: Part): boolean =>
    isLast && state === "approval-responded" && fieldsOf(approval).approved === true;
  // The SDK itself denies an approved call that fails its checks.
  const hasResult = ({ state, providerExecuted }: Part): boolean =>
    state === "output-available" || state === "output-error" || (state === "output-denied" && !providerExecuted);
  const approvalIds = calls.filter(({ approval }) => approval != null).map(({ approval }) => fieldsOf(approval).id);
  return (
    !approved.every((part) => isDecision(part) || hasResult(part)) ||
    !areDistinct(calls.map(({ toolCallId }) => toolCallId)) ||
    !areDistinct(approvalIds)
  );
}

export function hasStrayApproval(messages: readonly unknown[]): boolean {
  const prompt = messages.findLastIndex(isPrompt);
  // The SDK runs nothing that came before the user's last message, but it passes a provider's tools on.
  return messages.some((message, index) =>
    stepsOf(message).some((step) =>
      hasStray(
        step.filter((part) => index > prompt || part.providerExecuted),
        index === messages.length - 1,
      ),
    ),
  );
}
