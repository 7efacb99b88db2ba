// What a publisher's jobs share: since when the server is down, and the reports that outlast their calls.

import { hasCode } from "../../runs/codes.ts";
import { Api, defaultRetryMillis, isTemporary, type PublisherOptions } from "../api.ts";

const maxReports = 1_000;
const maxReportsLength = 64 * 2 ** 20;
const maxReportMillis = 3_600_000;
const probeMillis = 250;

/** A timer that does not keep the process alive. */
function idleTimer(fire: () => void, millis: number): ReturnType<typeof setTimeout> {
  const timer = setTimeout(fire, millis);
  (timer as { unref?(): void }).unref?.();
  return timer;
}

/** A pause that does not keep the process alive. */
export const idle = (millis: number): Promise<void> => new Promise((resolve) => void idleTimer(resolve, millis));

export class Link {
  /** Tries each request once. */
  readonly api: Api;
  readonly retryMillis: number;
  /** Undefined while the server replies. */
  downSince: number | undefined;
  #probe: Promise<void> | undefined;
  #reports = 0;
  #reportsLength = 0;

  constructor(options: PublisherOptions) {
    this.api = new Api({ ...options, retryMillis: 0 }, { retriesProxyPages: true });
    this.retryMillis = options.retryMillis ?? defaultRetryMillis;
  }

  /** Sends a request, and notes whether the server is up. */
  async send<T>(request: () => Promise<T>): Promise<T> {
    try {
      const reply = await request();
      this.downSince = undefined;
      return reply;
    } catch (error) {
      if (isTemporary(error)) this.downSince ??= Date.now();
      else if (hasCode(error, "run_held")) this.downSince = undefined;
      throw error;
    }
  }

  /** While the server is down, these requests take turns, with gaps in which the process can exit. */
  async sendInBackground<T>(request: () => Promise<T>): Promise<T> {
    while (this.#probe) await this.#probe;
    if (this.downSince === undefined) return this.send(request);
    const reply = idle(probeMillis).then(() => this.send(request));
    const endTurn = (): void => (this.#probe = undefined);
    this.#probe = reply.then(endTurn, endTurn);
    return reply;
  }

  /** Lets a report with `length` of unsent text go on. Calls `drop` if it takes too long, or if too much is waiting. */
  async keep(report: Promise<unknown>, length: number, drop: () => void): Promise<void> {
    if (this.#reports >= maxReports || this.#reportsLength + length > maxReportsLength) return drop();
    const timer = idleTimer(drop, maxReportMillis);
    this.#reports++;
    this.#reportsLength += length;
    await report;
    this.#reports--;
    this.#reportsLength -= length;
    clearTimeout(timer);
  }
}
