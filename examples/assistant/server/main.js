// The application's routes. Every user is on one support team, and sees all of its cases.
// oxlint-disable oxc/no-async-endpoint-handlers -- Express 5 handles their rejections
import { fileURLToPath } from "node:url";
import { safeValidateUIMessages } from "ai";
import express from "express";
import { answer, exportOrders } from "./assistant.js";
import { logIn, logOut, team, userOf } from "./login.js";
import { createConversation, servers, startAnswer, startJob, tokenFor } from "./statuswire.js";
import { loadCase, updateCase } from "./store.js";

const app = express();
app.use(express.static(fileURLToPath(new URL("../dist", import.meta.url))));
app.use(express.json({ limit: "4mb" }));

app.get("/api/session", (request, response) => response.json({ user: userOf(request), team, servers }));
app.post("/api/session", logIn);
app.delete("/api/session", logOut);
app.use("/api", (request, response, next) => {
  response.locals.user = userOf(request);
  return response.locals.user ? next() : response.status(401).send("Sign in first.");
});
app.param("id", (_request, response, next, id) => (/^case-[0-9a-z]{1,32}$/.test(id) ? next() : response.status(404).send("There is no such case.")));

app.get("/api/token", async (_request, response) => response.type("text").send(await tokenFor(response.locals.user)));

app.get("/api/cases/:id", (request, response) => response.json(loadCase(request.params.id) ?? []));

app.post("/api/cases/:id/messages", async (request, response) => {
  const { id } = request.params;
  const { user } = response.locals;
  const { runId, after } = request.body ?? {};
  const valid = await safeValidateUIMessages({ messages: request.body?.messages });
  if (!valid.success || valid.data.some(({ role }) => role === "system")) return response.status(400).send("The messages are invalid.");
  const messages = valid.data.map((message, index, { length }) => (index === length - 1 && message.role === "user" ? { ...message, metadata: { author: user } } : message));
  if (loadCase(id) === undefined) {
    const title = messages[0].parts.find((part) => part.type === "text")?.text.slice(0, 60) || "New case";
    await createConversation(id, { owner: user, members: team.filter((name) => name !== user), title });
    updateCase(id, (saved) => saved);
  }
  const refusal = await startAnswer({ chatId: id, runId, after, messages }, answer);
  return refusal ? response.status(409).send(refusal) : response.status(202).end();
});

app.post("/api/cases/:id/export", async (request, response) => {
  await startJob(request.params.id, "Export orders", exportOrders);
  response.status(202).end();
});

/** @type {express.ErrorRequestHandler} */
const hideError = (error, _request, response, _next) => {
  console.error(error);
  return response.status(error.status ?? 500).send("That did not work. Try again.");
};
app.use(hideError);

const port = Number(process.env.PORT ?? 3000);
app.listen(port, "127.0.0.1", (error) => {
  if (error) {
    console.error(`${error.message}. Choose another port, as in: PORT=${port + 1} npm start`);
    process.exit(1);
  }
  console.log(`Open http://127.0.0.1:${port}/`);
});
