/**
 * `bundle.ts FOLDER [MAIN]` bundles the program and its dependencies into a few JavaScript files
 * with source maps. `program.sh` calls it. See docs/decisions/0017-one-bundled-program.md.
 * @module
 */
import { build, type Plugin } from "rolldown";
import manifest from "../package.json" with { type: "json" };

const [folder, main = "src/bin/strongroom.ts"] = process.argv.slice(2);
const entries = [
  main,
  "src/replica/flush/store-worker.ts",
  "src/redis-replicas/snapshot-worker.ts",
  "src/cluster/busy/busy-worker.ts",
  "src/platform/process/watchdog-worker.ts",
];

/** An import evaluates every export of `node:http`, and `WebSocket` loads a megabyte of code. */
const lazyHttp: Plugin = {
  name: "lazy-http",
  resolveId: { filter: { id: /^(node:)?http$/ }, handler: () => "\0http.cjs" },
  load: {
    filter: { id: /^\0http\.cjs$/ },
    handler: () => 'module.exports = process.getBuiltinModule("node:http");',
  },
};

// Each file adds to the startup time, and entries that share modules need many more files.
for (const input of entries)
  await build({
    input,
    plugins: [lazyHttp],
    platform: "node",
    // The operator installs the SDK of a cloud only if a KEK or the backup needs it.
    external: Object.keys(manifest.peerDependencies),
    // The global `Buffer` is an accessor, which V8 would call at each use.
    transform: { inject: { Buffer: ["node:buffer", "Buffer"] } },
    logLevel: "warn",
    checks: { ineffectiveDynamicImport: false, pluginTimings: false },
    output: {
      dir: folder,
      format: "esm",
      codeSplitting: {
        groups: [{ name: "initial", tags: ["$initial"], test: (id) => !id.endsWith(input) }],
      },
      sourcemap: "hidden",
      sourcemapExcludeSources: true,
      // V8 keeps a module's source text in memory. Names are preserved for profiles and crash
      // reports.
      minify: { compress: false, mangle: false, codegen: { removeWhitespace: true } },
    },
  });
