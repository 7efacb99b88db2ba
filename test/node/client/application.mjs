/** A test of an application, without a setting for Jest. */
export const inJest = `
const { createClient } = require("@statuswire/client");
const { createTestServer } = require("@statuswire/client/testing");
const { startServer } = require("@statuswire/client/testing/node");

test("a status arrives", async () => {
  const server = createTestServer();
  server.createConversation("demo", ["alice"]);
  const client = createClient(server.optionsFor("alice"));
  const subscription = await client.conversation("demo").subscribe();
  server.publish("demo", "tool", "Reading …", { metadata: { step: 1 } });
  for await (const { text, metadata } of subscription) {
    expect([text, metadata]).toEqual(["Reading …", { step: 1 }]);
    break;
  }
  await client.close();
});

test("a job completes on the real server", async () => {
  const server = await startServer();
  await server.publisher.putConversation("demo", { owner: "alice" });
  await server.publisher.job("demo", "j", () => "done");
  expect((await server.waitForEnd("demo", "j")).result).toBe("done");
  await server.stop();
}, 120000);
`;
