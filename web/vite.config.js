import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { minify } from "terser";
import { defineConfig } from "vite";

/** The element's style sheet is a string, which the minifier leaves alone. */
const compactStyles = {
  name: "compact-styles",
  transform: (code, id) => (id.endsWith("/element/styles.ts") ? code.replace(/(?<=const css = `)[^`]+/, (css) => css.replace(/\s*([{};,>])\s*|(:) /g, "$1$2")) : undefined),
};

const repeatableImport = readFileSync(new URL("repeatable-import.js", import.meta.url), "utf8").replace("export ", "");

/** The script's parts come from the server, which may be restarting. An application's bundler loads them its own way. */
const repeatableImports = {
  name: "repeatable-imports",
  applyToEnvironment: ({ name }) => name === "script",
  renderChunk: (code, { dynamicImports }) => (dynamicImports.length > 0 ? `${code.replaceAll("import(", "repeatableImport(")}\n${repeatableImport}` : undefined),
};

const noFrames = fileURLToPath(new URL("src/no-frames.ts", import.meta.url));

/** /statuswire.js has a size limit, and Terser finds more to save after Vite's own minifier. */
const compactScript = {
  name: "compact-script",
  resolveId: { order: "pre", handler: (id) => (id.endsWith("/devtools/frames.ts") ? noFrames : undefined) },
  async generateBundle(_, { "statuswire.js": script }) {
    if (script) script.code = (await minify(script.code, { module: true, format: { ascii_only: true }, compress: { hoist_funs: true, reduce_funcs: false } })).code;
  },
};

/** The imports that statuswire.js provides. */
const inScript = /^@statuswire\/client(\/element|\/runs)?$|^\.\.?\/script\.ts$/;

/**
 * The pages import the client and the element from statuswire.js, which web.go also serves in assets/.
 * A file that they import from client/src by its path is copied, so it must hold no state.
 */
const useScript = {
  name: "use-script",
  apply: "build",
  enforce: "pre",
  applyToEnvironment: ({ name }) => name === "client",
  resolveId: (id) => (inScript.test(id) ? { id: "./statuswire.js", external: true } : undefined),
  transformIndexHtml: () => [
    { tag: "link", attrs: { rel: "modulepreload", crossorigin: true, href: "./assets/statuswire.js" }, injectTo: "head" },
  ],
};

// The page is embedded into the server (web.go), which serves it under a strict
// Content-Security-Policy: nothing inline, nothing from elsewhere.
export default defineConfig({
  base: "./",
  plugins: [compactStyles, repeatableImports, compactScript, useScript],
  resolve: { tsconfigPaths: true }, // @statuswire/client is the one beside it, from its sources
  build: {
    outDir: "dist", // public/.gitkeep goes with it, so that the folder stays
    emptyOutDir: true,
    assetsInlineLimit: 0,
    modulePreload: { polyfill: false },
    target: "es2022",
  },
  builder: {}, // builds each environment, in this order
  environments: {
    client: { build: { rolldownOptions: { input: ["index.html", "share.html"] } } },
    script: {
      consumer: "client",
      build: {
        emptyOutDir: false,
        copyPublicDir: false,
        license: { fileName: "licenses.txt" },
        lib: { entry: "src/script.ts", formats: ["es"] }, // a library gets no code for preloading
        rolldownOptions: { output: { minify: true, comments: false, entryFileNames: "statuswire.js", chunkFileNames: "statuswire-[name].js" } },
      },
    },
  },
  server: {
    fs: { allow: [".", "../client/src"] },
    proxy: {
      "/ws": { target: "ws://127.0.0.1:8080", ws: true },
      "/v1": "http://127.0.0.1:8080",
      "/demo.json": "http://127.0.0.1:8080",
    },
  },
});
