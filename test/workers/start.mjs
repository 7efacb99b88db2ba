// node start.mjs CALL PARENT FIELDS
//
// Sends one start for TestEveryStartFieldReachesTheWire. Each field is passed as the option with its name in camel case.

import { createPublisher } from "../../client/dist/server.js";

const [call, parent, fields] = process.argv.slice(2);
const optionOf = (field) => (field === "run" ? "id" : field.replace(/_(.)/g, (_, letter) => letter.toUpperCase()));
const options = Object.fromEntries(Object.entries(JSON.parse(fields)).map(([field, value]) => [optionOf(field), value]));
const publisher = createPublisher({ url: process.env.STATUSWIRE_URL, token: process.env.STATUSWIRE_TOKEN });

if (call === "queue") {
  await publisher.queueRun("c1", options);
} else if (call === "run") {
  await (await publisher.startRun("c1", options)).end();
} else {
  const job = await publisher.startRun("c1", { id: parent });
  await (await job.step(options)).end();
  await job.end();
}
