import { defineConfig } from "vite";

// The page is embedded into the server (web.go), which serves it under a strict
// Content-Security-Policy: nothing inline, nothing from elsewhere.
export default defineConfig({
  base: "./",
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
    client: {},
    script: {
      consumer: "client",
      build: {
        emptyOutDir: false,
        copyPublicDir: false,
        license: { fileName: "licenses.txt" },
        rolldownOptions: { input: "src/script.ts", preserveEntrySignatures: "strict", output: { entryFileNames: "statuswire.js", chunkFileNames: "statuswire-[name].js" } },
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
