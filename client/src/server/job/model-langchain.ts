// Reads LangChain's messages, also inside LangGraph's pairs and the events of `streamEvents`. Pure.

import { fieldsOf, isObject } from "../../status.ts";
import { ended, type Fields, listOf, type ModelEvent, refused, stringOf } from "./model-events.ts";
import { joined } from "./model-gaps.ts";

const toolBlock = /tool|_call$/;

/** In the mode `messages`, LangGraph pairs each chunk with its node. */
export function fieldsOfPair([message, metadata]: unknown[]): Fields {
  const { langgraph_node: node, langgraph_step: step } = fieldsOf(metadata);
  return node === undefined ? {} : { event: "on_chat_model_stream", data: { chunk: message }, run_id: step };
}

export function readLangChainChunk(item: Fields): ModelEvent | undefined {
  const isWrapped = item.event === "on_chat_model_stream";
  const chunk = isWrapped ? fieldsOf(fieldsOf(item.data).chunk) : item;
  const { response_metadata: metadata } = chunk;
  const isChunk = "tool_call_chunks" in chunk;
  if (!(isChunk || chunk.type === "ai") || !isObject(metadata)) return undefined;
  const content = { ...contentOf(chunk), messageKey: isWrapped ? item.run_id : undefined, replyId: chunk.id };
  const more = fieldsOf(chunk.additional_kwargs);
  const reason = reasonOf(metadata) ?? more.stop_reason;
  const textState = content.text ? "unsure" : undefined;
  const event: ModelEvent = reason ? ended(reason) : { state: isChunk && promisesEnding(chunk) ? "open" : textState };
  // Applications write whole messages, but no chunks.
  if (event.failure && !isChunk) return { ...content, state: "ended" };
  const isRefusal = more.refusal || listOf(chunk.content).some(({ type }) => type === "refusal");
  return { ...event, ...content, earlyStop: isRefusal ? refused : event.earlyStop };
}

/**
 * LangChain passes on the ending of Anthropic's messages and OpenAI's responses. That of a chat completion is missing
 * if the model was invoked, as in a graph, and then so is the field `completion`.
 */
function promisesEnding({ content, response_metadata: given, additional_kwargs: more }: Fields): boolean {
  const metadata = fieldsOf(given);
  if (metadata.model_provider === "anthropic") return fieldsOf(more).type === "message";
  if (metadata.model_provider !== "openai") return false;
  return Array.isArray(content) ? "id" in metadata : "completion" in metadata && content !== "";
}

/** Each output item of OpenAI's responses begins with a chunk that has no blocks. */
function contentOf(chunk: Fields): ModelEvent {
  const { content, tool_calls: calls, tool_call_chunks: callChunks } = chunk;
  const isOpenAis = fieldsOf(chunk.response_metadata).model_provider === "openai";
  if (isOpenAis && Array.isArray(content) && content.length === 0) return { dividesBefore: true };
  const blocks = typeof content === "string" ? [content] : listOf(content).map(blockOf);
  const callsTool = listOf(calls).length + listOf(callChunks).length > 0;
  return joined(callsTool ? [...blocks, undefined] : blocks);
}

function blockOf({ type, text }: Fields): string | undefined {
  if (type === "text") return stringOf(text);
  return toolBlock.test(stringOf(type)) ? undefined : "";
}

function reasonOf(metadata: Fields): unknown {
  const { finish_reason, finishReason, stop_reason, stopReason, done_reason, status } = metadata;
  const isLast = metadata.object === "response" && status !== "queued" && status !== "in_progress";
  const lastStatus = isLast ? status : undefined;
  const nested = fieldsOf(metadata.messageStop).stopReason ?? fieldsOf(metadata.incomplete_details).reason;
  const reasons = [nested, finish_reason, finishReason, stop_reason, stopReason, done_reason, lastStatus];
  return reasons.find((reason) => reason && !stringOf(reason).endsWith("UNSPECIFIED"));
}
