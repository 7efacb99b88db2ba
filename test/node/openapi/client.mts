// Administers and publishes through types generated from the server's OpenAPI document.
// TestGeneratedClient generates api.d.ts beside a copy of this file, compiles it and calls run.
import createClient from "openapi-fetch";
import type { components, paths } from "./api.js";

type NewStatus = components["schemas"]["NewStatus"];

function data<T>(result: { data?: T; error?: unknown }): T {
  if (result.data === undefined) throw new Error(JSON.stringify(result.error));
  return result.data;
}

function clientFor(baseUrl: string, token: string | undefined) {
  return createClient<paths>({ baseUrl, headers: { Authorization: `Bearer ${token}` } });
}

/** Returns a summary of what the server replied. */
export async function run(publicUrl: string, adminUrl: string, operatorToken: string): Promise<string> {
  const admin = clientFor(adminUrl, operatorToken);
  const path = { id: "job-1" };
  const put = data(await admin.PUT("/v1/admin/conversations/{id}", { params: { path }, body: { owner: "alice", categories: ["render"] } }));
  const added = data(await admin.PUT("/v1/admin/conversations/{id}/members/{user}", { params: { path: { ...path, user: "idp|a/b" } } }));
  const { token } = data(await admin.POST("/v1/admin/keys", { body: { name: "ci", role: "service" } }));

  const service = clientFor(publicUrl, token);
  const publish = (body: NewStatus | NewStatus[], key: string) =>
    service.POST("/v1/conversations/{conversation}/statuses", {
      params: { path: { conversation: path.id }, header: { "Idempotency-Key": key } },
      body,
    });
  const one: NewStatus = { category: "render", text: "one", priority: "high", metadata: { step: 1 } };
  const first = data(await publish(one, "a"));
  const retry = data(await publish(one, "a"));
  data(await publish([{ category: "tool", text: "two" }, { category: "tool", text: "three" }], "b"));
  // @ts-expect-error a status needs text
  const invalid = await publish({ category: "tool" }, "c");

  const texts: string[] = [];
  let cursor: string | undefined;
  do {
    const query = { categories: ["render", "tool"], limit: 2, cursor };
    const page = data(await admin.GET("/v1/admin/conversations/{id}/history", { params: { path, query } }));
    texts.push(...page.statuses.map(({ status }) => status.text));
    cursor = page.next_cursor;
  } while (cursor);

  data(await admin.DELETE("/v1/admin/keys/{name}", { params: { path: { name: "ci" } } }));
  const revoked = await publish(one, "d");
  return [put.result, added.conversation.members, first.duplicate, retry.duplicate, invalid.error?.error.code, texts, revoked.error?.error.code].join(" ");
}

/** Takes a run from start to end with only the required fields, and returns a summary. */
export async function wholeRun(url: string, serviceToken: string, userToken: string): Promise<string> {
  const [service, user] = [clientFor(url, serviceToken), clientFor(url, userToken)];
  const path = { conversation: "job-1", run: "a/b", question: "q1" };
  const params = { path };
  const route = "/v1/conversations/{conversation}/runs/{run}";
  data(await service.PUT(route, { params, body: { title: "Deploy" } }));
  data(await service.POST("/v1/conversations/{conversation}/statuses", { params, body: { category: "engine", text: "✅ Done", run: path.run, append: "text" } }));
  data(await service.POST(`${route}/heartbeat`, { params }));
  data(await service.PUT(`${route}/questions/{question}`, { params, body: { text: "Go?" } }));
  const { runs } = data(await user.GET("/v1/conversations/{conversation}/runs", { params: { path, query: { state: ["running", "waiting"] } } }));
  data(await user.POST(`${route}/questions/{question}/answer`, { params, body: { value: "yes" } }));
  data(await service.POST(`${route}/end`, { params, body: { state: "completed" } }));
  const ended = data(await user.GET(route, { params }));

  const categories = ["tool", "engine"];
  const history = data(await user.GET("/v1/conversations/{conversation}/history", { params: { path, query: { categories } }, parseAs: "text" }));
  data(await user.GET("/v1/latest", { params: { query: { categories, follow: false } }, parseAs: "text" }));
  await data(await user.GET("/v1/conversations/{conversation}/events", { params: { path, query: { categories } }, parseAs: "stream" }))?.cancel();
  return [runs[0]?.state, ended.state, ended.parts?.["text"], ended.questions?.["q1"]?.answer?.value, /"count":\d+/.exec(history)].join(" ");
}
