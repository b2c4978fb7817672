/**
 * Four kinds of tests. `house`: the rules of the repository. `unit`: beside the code, in workers
 * that keep their modules from file to file. `process`: the rest of test/, whole nodes on real
 * files. `smoke`: the few process tests that `npm test` runs. The mode is the tier of the run
 * (docs/development/testing.md).
 * @module
 */

import { matchesGlob, relative } from "node:path";
import { defineConfig } from "vitest/config";
import { sized } from "./src/platform/testing/sized.ts";
import { omittedTags, tagsFor } from "./test/support/needs.ts";
import { readReport, resultsFolder } from "./test/support/results.ts";

/**
 * A node allocates about 25 MiB of buffers when it opens. With V8's defaults, the garbage
 * collections that follow take half the time of the tests that open many nodes.
 */
const fewerCollections = [
  "--external-memory-accounted-in-global-limit",
  "--initial-old-space-size=512",
];

const timeoutMs = sized(300_000, 3_600_000);
const shared = {
  pool: "forks",
  // More workers than two cores, because many tests wait for timers or for other processes. Yet
  // more would starve the nodes, which then rightly raise alarms about their deadlines.
  maxWorkers: 3,
  // Other versions of V8 may refuse the flags.
  execArgv: process.version.startsWith("v24.") ? fewerCollections : [],
  setupFiles: ["test/support/reporting.ts", "test/support/setup.ts"],
  testTimeout: timeoutMs,
  hookTimeout: timeoutMs,
  expect: { poll: { timeout: 60_000, interval: 20 } },
  // Node runs the sources itself. Code that Vite has transformed is much slower.
  experimental: { viteModuleRunner: false, nodeLoader: false },
};

const house = ["test/house/**/*.test.ts"];
const smoke = [
  "test/smoke/**/*.test.ts",
  "test/simulation/simulation.test.ts",
  "test/upgrade/*.test.ts",
];
const quickProjects = [
  { name: "house", include: house },
  {
    name: "unit",
    include: ["{src,native,bench}/**/*.test.ts"],
    isolate: false,
    setupFiles: [...shared.setupFiles, "test/support/virtual-time.ts"],
  },
  { name: "smoke", include: smoke },
];
const processProject = {
  name: "process",
  include: ["test/**/*.test.ts"],
  exclude: [...house, ...smoke],
};

function projectsOf(tier: string) {
  if (tier === "quick") return quickProjects;
  if (tier !== "rest") return [...quickProjects, processProject];
  const files = (readReport(resultsFolder, "quick") ?? [])
    .filter(({ assertionResults }) => assertionResults.some(({ meta }) => meta.omitted))
    .map(({ name }) => relative(import.meta.dirname, name));
  const remainders = quickProjects.map((project) => ({
    ...project,
    include: files.filter((file) => project.include.some((glob) => matchesGlob(file, glob))),
    tagsFilter: [omittedTags.join(" || ")],
  }));
  return [...remainders, processProject];
}

export default defineConfig(({ mode }) => {
  const tags = [...tagsFor(mode), { name: "virtual-time" }, { name: "real-time" }];
  return {
    test: {
      projects: projectsOf(mode).map((project) => ({ test: { ...shared, tags, ...project } })),
      coverage: { provider: "v8", include: ["src/**/*.ts"], exclude: ["src/**/*.test.ts"] },
    },
  };
});
