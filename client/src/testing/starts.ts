// Who holds a run in the server in memory: starts, the queue and releases.
// They repeat start.go and queue.go in internal/runs/state. Pure.

import { millisOf } from "../server/durations.ts";
import { endWithoutWorker, inheritedCancel, isReachedBy, leftAfterCancel } from "./cancel.ts";
import {
  acceptsLateReport,
  announceSettings,
  type Change,
  checkCurrent,
  type Facts,
  isControlledBy,
  isRejoined,
  isRestartable,
  isSame,
  isUntouched,
  refuse,
  refuseMissing,
  type RunRecord,
  type RunRequest,
} from "./record.ts";

const maxSteps = 1_000;

export function create(request: RunRequest, facts: Facts): Change {
  const { op, run: id, attempt, parent } = request;
  if (op !== "start" || request.if_exists) refuseMissing(id);
  if (parent !== undefined) checkNewStep(parent, facts);
  const empty: RunRecord = {
    id,
    state: "running",
    rev: 0,
    attempt: typeof attempt === "number" ? attempt : 1,
    settings: { title: "", cancelable: true },
    startedAt: facts.now,
    questions: new Map(),
    dropped: [],
    parent,
  };
  const record = withSettings(empty, request);
  return announceSettings(
    "started",
    request.queued ? inQueue({ ...record, isFromQueue: true }) : held(record, facts),
    facts,
  );
}

function checkNewStep(id: string, { parent, siblings }: Facts): void {
  const name = JSON.stringify(id);
  if (!parent) refuse(20301, `parent run ${name} is not found: start or queue it first, in the same conversation`);
  if (parent.parent !== undefined) refuse(20317, `run ${name} is a step, and a step cannot have steps`);
  if (parent.state === "completed") refuse(20302, `parent run ${name} is completed, and takes no more steps`);
  if (siblings >= maxSteps) refuse(20308, `run ${name} has ${maxSteps} steps, which is the limit`);
}

export function startAgain(record: RunRecord, request: RunRequest, facts: Facts): Change {
  if (request.queued) {
    return record.outcome && !isRestartable(record) && !facts.hasSteps
      ? { record }
      : join({ ...record, isFromQueue: true }, request, facts);
  }
  if (!isRestartable(record)) return skip(record, request, facts);
  if (isReachedBy(record, facts)) return inheritedCancel(record, facts);
  const isRetry = request.worker !== undefined && request.worker === record.worker;
  const isFirstWorker = isVacant(record) && record.vacancy === "new";
  const next = isRetry || isFirstWorker ? record.attempt : record.attempt + 1;
  const attempt = request.attempt === "next" ? next : (request.attempt ?? 1);
  if (attempt > record.attempt) {
    return restart({ ...record, attempt }, request, request.resume ? "all" : "nothing", facts);
  }
  checkCurrent(record, attempt);
  if (record.queued || isRejoined(record)) {
    return announceSettings("updated", held(withSettings(record, keepingMetadata(record, request)), facts), facts);
  }
  if (record.outcome) return reopen(record, request, facts);
  return isRetry ? { record } : join(record, request, facts);
}

export function release(record: RunRecord, request: RunRequest, facts: Facts): Change {
  const { worker, error, resume, retry_in: retryIn, with_parent: withParent, keep_timeout: keepsTimeout } = request;
  const { outcome } = record;
  if ((outcome && !acceptsLateReport(record)) || record.queued) return { record };
  if (worker !== undefined && worker !== record.worker) refuseTaken(record);
  if (outcome && record.cancel) return leftAfterCancel({ ...record, outcome: { ...outcome, error } }, facts);
  const retryAt = retryIn === undefined ? undefined : new Date(facts.now.getTime() + millisOf(retryIn));
  const queued = inQueue({
    ...record,
    vacancy: "released",
    outcome: undefined,
    release: { error, retryAt, resume, withParent },
  });
  return announceSettings(
    outcome ? "restarted" : "updated",
    keepsTimeout ? { ...queued, settings: record.settings } : queued,
    facts,
    outcome && { resume: true },
  );
}

/** A worker that writes holds the run. Only a start takes a job. */
export const rejoin = (record: RunRecord, facts: Facts): Change =>
  record.queued && record.vacancy === "released" && !record.job
    ? announceSettings("updated", { ...record, queued: undefined }, facts)
    : { record };

const refuseTaken = ({ id, attempt }: RunRecord): never =>
  refuse(20312, `another worker has started attempt ${attempt} of run ${JSON.stringify(id)}`);

const inQueue = (record: RunRecord): RunRecord => ({
  ...record,
  queued: true,
  vacancy: record.vacancy ?? "new",
  worker: undefined,
  settings: { ...record.settings, queue_timeout: record.settings.queue_timeout ?? "24h" },
});

/** The worker skips a step that its parent's cancel reaches, so that one stays in the queue, where it is ended. */
function held(record: RunRecord, facts: Facts): RunRecord {
  if (isReachedBy(record, facts)) return inQueue(record);
  const takenAt = record.takenAt ?? (record.vacancy === "new" ? facts.now : undefined);
  return { ...record, queued: undefined, vacancy: undefined, release: undefined, takenAt };
}

/** Whether the attempt waits for a worker, or has timed out doing so. */
export const isVacant = ({ vacancy, queued, state }: RunRecord): boolean =>
  vacancy !== undefined && (queued === true || state === "timed_out");

/**
 * If this is the first worker of a cancelled run that was started when its job was enqueued, nobody else
 * will end the run.
 */
export function skip(record: RunRecord, { attempt, worker }: RunRequest, facts: Facts): Change {
  const claims = record.usesAttempts ? worker !== undefined && attempt === record.attempt : attempt !== undefined;
  if (record.worker !== undefined || !claims || record.queued || isRejoined(record) || facts.hasOpenSteps) {
    return { record };
  }
  const timedOutUnclaimed =
    record.state === "timed_out" && !record.usesAttempts && record.noReturnAttempt === undefined;
  return !record.outcome || timedOutUnclaimed ? endWithoutWorker(record, facts) : { record };
}

/** Only the first worker of a run that timed out in the queue may start an attempt that has ended. */
function reopen(record: RunRecord, request: RunRequest, facts: Facts): Change {
  const isFirstWorker =
    isVacant(record) ||
    (record.worker === undefined &&
      request.attempt !== undefined &&
      (isClaim(record, request) || isUntouched(record, facts)));
  if (record.state === "timed_out" && record.vacancy !== "released" && isFirstWorker) {
    return restart(record, keepingMetadata(record, request), "all", facts);
  }
  if (request.attempt !== undefined) {
    refuse(
      20302,
      `attempt ${record.attempt} of run ${JSON.stringify(record.id)} has ended as ${record.state}: ` +
        `start a higher attempt`,
    );
  }
  return join(record, request, facts);
}

export function restart(
  record: RunRecord,
  request: RunRequest,
  keeps: "nothing" | "questions" | "all",
  facts: Facts,
): Change {
  const kept =
    keeps !== "nothing"
      ? record
      : { ...record, questions: new Map(), dropped: [...record.dropped, ...record.questions] };
  return announceSettings(
    "restarted",
    held({ ...withSettings(kept, request), outcome: undefined }, facts),
    facts,
    keeps === "all" ? { resume: true } : {},
  );
}

/** The start that claims the attempt applies its settings. Any other only applies its guards. */
function join(record: RunRecord, request: RunRequest, facts: Facts): Change {
  if (request.worker !== undefined && record.worker !== undefined) refuseTaken(record);
  const next = isClaim(record, request)
    ? withSettings(record, keepingMetadata(record, request))
    : withQueueGuards(restricted(record, request, facts), request);
  return isSame(next.settings, record.settings) ? { record: next } : announceSettings("updated", next, facts);
}

/** A start of the current attempt adds to the metadata, unless it is the first worker of a queued run. */
function keepingMetadata(record: RunRecord, request: RunRequest): RunRequest {
  const replaces = isVacant(record) && record.vacancy === "new";
  return request.metadata && !replaces
    ? { ...request, metadata: { ...record.settings.metadata, ...request.metadata } }
    : request;
}

function withQueueGuards(
  record: RunRecord,
  { queued, cancelable, queue_timeout: queueTimeout }: RunRequest,
): RunRecord {
  if (!queued) return record;
  const { settings, isExplicitlyCancelable } = record;
  const forbidsCancels = cancelable === false && !isExplicitlyCancelable;
  return {
    ...record,
    settings: {
      ...settings,
      cancelable: settings.cancelable && !forbidsCancels,
      queue_timeout: settings.queue_timeout ?? queueTimeout,
    },
  };
}

const isClaim = ({ usesAttempts }: RunRecord, { worker, attempt }: RunRequest): boolean =>
  worker !== undefined || (attempt !== undefined && !usesAttempts);

function restricted(record: RunRecord, { controllers }: RunRequest, { parent }: Facts): RunRecord {
  const before = record.settings.controllers;
  if (!controllers?.every((user) => isControlledBy(record, parent, user))) return record;
  return !before || (record.worker === undefined && controllers.length < before.length)
    ? { ...record, settings: { ...record.settings, controllers } }
    : record;
}

/** A start keeps the settings that it leaves out, and cannot take back `replace`. */
function withSettings(record: RunRecord, request: RunRequest): RunRecord {
  const before = record.settings;
  const settings = {
    title: request.title || before.title,
    cancelable: request.cancelable ?? before.cancelable,
    controllers: request.controllers ?? before.controllers,
    metadata: request.metadata ?? before.metadata,
    exclusive: request.exclusive || before.exclusive,
    replace: request.replace || request.job || before.replace,
    queue_timeout: request.queue_timeout ?? before.queue_timeout,
  };
  const isExplicitlyCancelable = request.cancelable ?? record.isExplicitlyCancelable;
  return {
    ...record,
    settings,
    isExplicitlyCancelable,
    job: request.job || undefined,
    worker: request.worker,
    usesAttempts: record.usesAttempts || request.attempt !== undefined,
    resumed: request.resume ? record.rev > 0 : undefined,
  };
}
