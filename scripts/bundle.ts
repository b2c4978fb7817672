/**
 * `bundle.ts FOLDER` bundles the program and its dependencies into a few JavaScript files with
 * source maps. `program.sh` calls it. See docs/decisions/0017-one-bundled-program.md.
 * @module
 */
import { build } from "rolldown";
import manifest from "../package.json" with { type: "json" };

await build({
  input: [
    "src/bin/strongroom.ts",
    "src/replica/flush/store-worker.ts",
    "src/redis-replicas/snapshot-worker.ts",
    "src/cluster/busy/busy-worker.ts",
    "src/platform/process/watchdog-worker.ts",
  ],
  platform: "node",
  // The operator installs the SDK of a cloud only if a KEK or the backup needs it.
  external: Object.keys(manifest.peerDependencies),
  // The global `Buffer` is an accessor, which V8 would call at each use.
  transform: { inject: { Buffer: ["node:buffer", "Buffer"] } },
  logLevel: "warn",
  output: {
    dir: process.argv[2],
    format: "esm",
    sourcemap: "hidden",
    sourcemapExcludeSources: true,
    // V8 keeps a module's source text in memory. Names are preserved for profiles and crash
    // reports.
    minify: { compress: false, mangle: false, codegen: { removeWhitespace: true } },
  },
});
