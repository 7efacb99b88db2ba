// The codes of errors about runs. A reply may carry only the number.

const codes = {
  20301: "run_not_found",
  20302: "run_ended",
  20303: "run_not_cancelable",
  20304: "question_not_found",
  20305: "question_closed",
  20306: "question_exists",
  20307: "bad_answer",
  20308: "run_limit",
  20309: "run_reserved",
  20310: "run_id_reused",
  20311: "stale_attempt",
  20312: "attempt_taken",
  20313: "run_exclusive",
  20314: "run_not_newest",
  20315: "run_cancelled",
  20316: "not_approver",
  20317: "bad_parent",
  20319: "run_held",
  20320: "run_deleted",
} as const;

/** The `code` of an error about a run: docs/reference/errors.md. */
export type RunErrorCode = (typeof codes)[keyof typeof codes];

export const runCodeOf = (errCode: number | undefined): RunErrorCode | undefined =>
  codes[errCode as keyof typeof codes];

export const hasCode = (error: unknown, code: RunErrorCode): boolean =>
  (error as { code?: unknown } | null | undefined)?.code === code;
