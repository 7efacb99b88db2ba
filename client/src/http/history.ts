// Serves a history request from as many HTTP pages as it takes.

import type { Sent } from "../peer/units.ts";
import { type PageEnd, PageSize, parsePage } from "./pages.ts";

const badRequest = 20101;
/** As for the server's own reply. */
const maxCharacters = 8 << 20;

export interface HistoryQuery {
  readonly epoch?: string;
  readonly after?: number;
  readonly seen?: Readonly<Record<string, number>>;
  readonly categories?: readonly string[];
  readonly limit?: number;
}

export interface HistoryMemory {
  /** The last history did not get to its end. */
  hasBrokenOff?: boolean;
}

type Reply = Omit<Sent, "subject">;

/** The messages of the reply. `read` returns the body of a page or of its refusal. Throws if a page breaks off. */
export async function* historyOf(
  { seen = {}, categories = [], limit = 1_000, ...others }: HistoryQuery,
  memory: HistoryMemory,
  read: (parameters: URLSearchParams) => Promise<string>,
): AsyncGenerator<Reply, void, void> {
  if ("last" in others && Object.keys(seen).length > 0) {
    // HTTP has no `seen`, so the server would count what is left out here. The client counts by itself.
    return yield refusalOf({
      code: 400,
      err_code: badRequest,
      description: "last and seen cannot be combined over HTTP",
    });
  }
  const parameters = new URLSearchParams(Object.entries(others).map(([name, value]) => [name, `${value}`]));
  if (categories.length > 0) parameters.set("categories", categories.join());
  const size = new PageSize(memory.hasBrokenOff);
  const highest = Math.max(0, ...Object.values(seen));
  let count = 0;
  let characters = 0;
  let gap: number | undefined;
  let reportedGap: number | undefined;
  const notices: Record<string, string> = {};
  for (;;) {
    parameters.set("limit", `${Math.min(size.begin(), limit - count)}`);
    const body = await read(parameters).catch(() => "");
    const { lines, end, error } = parsePage(body);
    if (error !== undefined) return yield refusalOf(error);
    memory.hasBrokenOff = end === undefined;
    if (end === undefined) throw new Error("the history broke off");
    size.end(end);
    const epoch = parameters.get("epoch") ?? end.epoch;
    if (epoch !== end.epoch && highest > (others.after ?? 0)) {
      // HTTP has no `seen`, so the server has not judged that yet.
      const judged = parsePage(await read(new URLSearchParams({ epoch, after: `${highest}`, limit: "1" })));
      if (judged.error !== undefined) return yield refusalOf(judged.error);
      if (judged.end === undefined) throw new Error("the history broke off");
    }
    gap = end.truncated ?? gap;
    if (end.deleted !== undefined) notices["Status-Deleted"] = `${end.deleted}`;
    if (end.older) notices["Status-Older"] = "true";
    for (const { seq, subject, time, status } of lines) {
      if (seq <= (seen[subject.slice(subject.lastIndexOf(".") + 1)] ?? 0)) continue;
      const headers = {
        "Nats-Sequence": `${seq}`,
        "Nats-Subject": subject,
        "Nats-Time-Stamp": time,
        "Status-Epoch": end.epoch,
        ...notices,
        ...gapHeader(gap === reportedGap ? undefined : gap),
      };
      reportedGap = gap;
      count++;
      yield { headers, payload: JSON.stringify(status) };
    }
    characters += body.length;
    const isFull = count >= limit || characters >= maxCharacters;
    if (!end.more || isFull) return yield endOf(end, count, { ...notices, ...gapHeader(gap) });
    parameters.delete("last");
    parameters.set("epoch", end.epoch);
    parameters.set("after", `${end.next_after}`);
  }
}

const gapHeader = (gap: number | undefined): Record<string, string> =>
  gap === undefined ? {} : { "Status-Truncated": `${gap}` };

const refusalOf = (error: unknown): Reply => ({
  headers: { "Nats-Service-Error": "refused" },
  payload: JSON.stringify({ error }),
});

const endOf = ({ next_after, epoch, more }: PageEnd, count: number, notices: Record<string, string>): Reply => ({
  headers: {
    "Status-Count": `${count}`,
    "Status-Next-After": `${next_after}`,
    "Status-Epoch": epoch,
    ...(more ? { "Status-More": "true" } : {}),
    ...notices,
  },
  status: " 204 EOB",
  payload: "",
});
