// The element's own words, which a page can replace. `{name}` stands for a value.

/** These are optional in the type, because a page may have written out all labels of an earlier release. */
const laterLabels = {
  userChanged: "Nothing was sent, because the signed-in user has changed.",
  queuedForRetry: "Queued for a retry",
  retries: "Retry {retries}",
  started: "Started {time}",
  elapsed: "{duration} so far",
  took: "Took {duration}",
  inQueue: "{duration} in the queue",
  nextTry: "Next try in {duration}",
  deadline: "Expires {time}",
  engineStatus: "Engine",
  toolStatus: "Tool",
  infoStatus: "Info",
  errorStatus: "Error",
  showEarlierStatuses: "Show earlier activity",
  statusesMissing: "Some activity may be missing.",
  openResult: "Open the result",
  exitCode: "Exit code {code}.",
  outputIncomplete: "Some output is missing.",
};

export const defaultLabels = {
  queued: "Queued",
  running: "Running",
  waiting: "Waiting",
  cancelling: "Cancelling…",
  completed: "Completed",
  failed: "Failed",
  cancelled: "Cancelled",
  timedOut: "Timed out",
  run: "Run: {title}",
  step: "Step: {title}",
  attempt: "Attempt {attempt}",
  open: "Open",
  cancel: "Cancel",
  progress: "{step} of {total}",
  steps: "Steps",
  stepCount: "{count} {state}",
  text: "Text of {part}",
  showEarlier: "Show earlier text",
  answer: "Your answer",
  send: "Send",
  answered: "{user} answered: {answer}",
  unanswered: "No answer yet.",
  approvers: "Only {users} may answer.",
  noApprovers: "Nobody may answer.",
  notAllowed: "You may not answer.",
  expired: "Nobody answered in time.",
  closed: "The question was closed without an answer.",
  cancelledBy: "Cancelled by {user}.",
  silent: "The worker stopped responding.",
  mayHaveCommitted: "The work may already have taken effect.",
  error: "Error: {error}",
  result: "Result: {result}",
  runs: "Runs",
  noRuns: "No runs yet.",
  showMore: "Show more",
  loading: "Loading…",
  notFound: "The run “{run}” has not started, or no longer exists.",
  reconnecting: "Not connected. Trying again…",
  disconnected: "Not connected.",
  signedOut: "You are not signed in.",
  retry: "Try again",
  ...laterLabels,
};

export type AllLabels = Readonly<typeof defaultLabels>;
export type Labels = Omit<AllLabels, keyof typeof laterLabels> & Partial<AllLabels>;

/** A value is inserted as it is, even if it contains braces. */
export const fill = (label: string, values: Readonly<Record<string, string | number>>): string =>
  label.replace(/\{(\w+)\}/g, (all, name: string) => (Object.hasOwn(values, name) ? `${values[name]}` : all));
