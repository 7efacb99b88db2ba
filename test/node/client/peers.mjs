// The built client beside one set of its peer dependencies. Together, the two sets have every
// major version that the client's package.json allows.
import { cp, mkdir, mkdtemp, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";

export const root = fileURLToPath(new URL("../../../", import.meta.url));

/** By the major version of the AI SDK. */
export const peerSets = { 6: join(root, "client", "node_modules"), 7: join(root, "test", "peers", "node_modules") };

/** The version that test/e2e/ai_test.go asks for. */
export const sdkVersion = Number(process.env.AI_SDK ?? 6);

/** Makes a project directory, with the peers of an SDK version or of a directory in test/. The client is copied, because a link would lead it to its own peers. */
export async function newProject(version, peers = ["ai", "@ai-sdk/react", "react", "react-dom"]) {
  const folder = await mkdtemp(join(tmpdir(), "statuswire-peers-"));
  const modules = join(folder, "node_modules");
  for (const name of peers) {
    await mkdir(dirname(join(modules, name)), { recursive: true });
    await symlink(join(peerSets[version] ?? join(root, "test", version, "node_modules"), name), join(modules, name));
  }
  const isCode = (path) => !path.endsWith(".d.ts") && !path.endsWith(join("dist", "cjs"));
  for (const name of ["package.json", "dist"]) await cp(join(root, "client", name), join(modules, "@statuswire", "client", name), { recursive: true, filter: isCode });
  await writeFile(join(folder, "package.json"), '{"type":"module"}');
  await writeFile(join(folder, "load.js"), "export const load = (name) => import(name);");
  const { load } = await import(pathToFileURL(join(folder, "load.js")));
  return { folder, load, remove: () => rm(folder, { recursive: true, maxRetries: 20, retryDelay: 100 }) };
}
