// After a build: replaces the compiled Markdown parser with a bundle that contains its library.
import { fileURLToPath } from "node:url";
import { build } from "vite";

await build({
  root: fileURLToPath(new URL("..", import.meta.url)),
  configFile: false,
  logLevel: "error",
  build: {
    emptyOutDir: false,
    target: "es2022",
    license: { fileName: "licenses.txt" },
    lib: {
      entry: "src/element/markdown-parser.ts",
      formats: ["es", "cjs"],
      fileName: (format) => `${format === "cjs" ? "cjs/" : ""}element/markdown-parser.js`,
    },
  },
});
