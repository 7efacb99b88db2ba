// What the application keeps for good: transcripts and refunds. Files stand in for its database.
import { randomBytes } from "node:crypto";
import { appendFileSync, existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";

const data = process.env.DATA ?? "data";
mkdirSync(`${data}/cases`, { recursive: true, mode: 0o700 });
if (!existsSync(`${data}/session.secret`)) writeFileSync(`${data}/session.secret`, randomBytes(32));

export const sessionSecret = readFileSync(`${data}/session.secret`);

/** @param {string} id */
const fileOf = (id) => `${data}/cases/${id}.json`;

/** @param {string} id @returns {import("ai").UIMessage[] | undefined} */
export const loadCase = (id) => (existsSync(fileOf(id)) ? JSON.parse(readFileSync(fileOf(id), "utf8")) : undefined);

/**
 * Reads and writes in one step, as a transaction would. Returns the new messages.
 * @param {string} id @param {(saved: import("ai").UIMessage[]) => import("ai").UIMessage[]} change
 */
export function updateCase(id, change) {
  const messages = change(loadCase(id) ?? []);
  writeFileSync(`${fileOf(id)}.new`, JSON.stringify(messages));
  renameSync(`${fileOf(id)}.new`, fileOf(id));
  return messages;
}

/** @param {{ toolCallId: string, order: string, amount: number }} refund */
export const recordRefund = (refund) => appendFileSync(`${data}/refunds.jsonl`, `${JSON.stringify(refund)}\n`);
