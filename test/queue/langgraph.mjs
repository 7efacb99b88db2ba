// LangGraph's interrupt postpones a job, and users never see its payload.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Annotation, Command, interrupt, MemorySaver, START, StateGraph } from "@langchain/langgraph";
import { jobsOn } from "../node/client/job-fixture.mjs";
import { Server } from "../node/client/statuswire.mjs";
import { MAY_HANG } from "../node/until.mjs";

const review = () => ({ decision: interrupt("secret") });

function graphOf(node) {
  const graph = new StateGraph(Annotation.Root({ decision: Annotation() })).addNode("review", node).addEdge(START, "review").compile({ checkpointer: new MemorySaver() });
  return (input) => graph.invoke(input, { configurable: { thread_id: "t" } });
}

const forms = {
  "a job in a node": (job) => graphOf(() => job(review)),
  "a step in a node": (job) => graphOf(() => job(({ step }) => step("s", review))),
  "a graph in a job"(job) {
    const invoke = graphOf(review);
    return (input) => job(() => invoke(input));
  },
};

for (const [name, build] of Object.entries(forms)) {
  test(name, MAY_HANG, async (t) => {
    const { job, get } = await (await jobsOn(await Server.start(t)))(t);
    const invoke = build(job);
    assert.match(JSON.stringify(await invoke({})), /secret/);
    const paused = await get();
    assert.deepEqual([paused.queued, paused.error], [true, undefined]);
    assert.doesNotMatch(JSON.stringify([paused, await get("j.s")]), /secret/);
    assert.deepEqual(await invoke(new Command({ resume: "yes" })), { decision: "yes" });
    const { state, retries } = await get();
    assert.deepEqual([state, retries], ["completed", undefined]);
  });
}
