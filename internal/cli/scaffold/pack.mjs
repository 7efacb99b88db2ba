// Builds the npm package, and packs it as ../statuswire-client.tar.gz. That file needs no build step,
// so it installs in any checkout. Its name avoids *.tgz, which many projects let git ignore.
import { execSync } from "node:child_process";
import { copyFileSync, cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { fileURLToPath } from "node:url";

const library = fileURLToPath(new URL(".", import.meta.url));
const target = join(library, "..", "statuswire-client.tar.gz");

// The compiler and its output stay out of the project.
const build = mkdtempSync(join(tmpdir(), "statuswire-pack-"));
try {
  for (const name of ["src", "LICENSE", "tsconfig.json", "tsconfig.cjs.json"]) {
    cpSync(join(library, name), join(build, name), { recursive: true });
  }
  mkdirSync(join(build, "dist", "cjs"), { recursive: true });
  writeFileSync(join(build, "dist", "cjs", "package.json"), '{ "type": "commonjs" }\n');

  const manifest = JSON.parse(readFileSync(join(library, "package.json"), "utf8"));
  const { typescript, ...dependencies } = manifest.devDependencies;
  const bundled = { ...manifest, dependencies, bundleDependencies: Object.keys(dependencies), devDependencies: { typescript } };
  writeFileSync(join(build, "package.json"), JSON.stringify(bundled, null, 2));

  for (const command of ["install --include=dev --no-audit --no-fund", "run build", "pack"]) {
    execSync(`npm ${command} --loglevel=error`, { cwd: build, encoding: "utf8" });
  }
  const packed = readdirSync(build).find((name) => name.endsWith(".tgz"));
  copyFileSync(join(build, packed), target);
  console.log(`wrote ${relative(".", target)}`);
} finally {
  rmSync(build, { recursive: true, force: true });
}
