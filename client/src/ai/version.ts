// Which major version of the AI SDK is installed. It is an optional peer, so it is not imported statically.

/** Undefined if the SDK cannot be loaded. */
export async function sdkVersion(): Promise<6 | 7 | undefined> {
  try {
    const { isReasoningFileUIPart } = (await import("ai")) as { isReasoningFileUIPart?: unknown }; // added in 7.0.0
    return isReasoningFileUIPart === undefined ? 6 : 7;
  } catch {
    return undefined;
  }
}
