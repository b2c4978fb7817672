/**
 * Three kinds of tests. `house`: the rules of the repository. `unit`: beside the code, quick, in
 * workers that keep their modules from file to file. `process`: the rest of test/, whole nodes on
 * real files.
 * @module
 */
import { defineConfig } from "vitest/config";
import { BaseSequencer, type TestSpecification } from "vitest/node";
import { sized } from "./src/platform/testing/sized.ts";
import { tags } from "./test/support/needs.ts";

/** Starts the longest files first, so that none of them runs alone at the end. */
class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const long = /\/test\/(faults|cluster|keys|etcd|install)\//;
    const rank = ({ moduleId }: TestSpecification): number => (long.test(moduleId) ? 0 : 1);
    return (await super.sort(files)).sort((a, b) => rank(a) - rank(b));
  }
}

/**
 * A node allocates about 25 MiB of buffers when it opens. With V8's defaults, the garbage
 * collections that follow take half the time of the tests that open many nodes.
 */
const fewerCollections = [
  "--external-memory-accounted-in-global-limit",
  "--initial-old-space-size=512",
];

/**
 * `npm test` must stay below 15 minutes on two cores, so only `npm run test:long` runs these. Each
 * starts many processes, mostly for properties that quicker tests check as well.
 */
const onlyInLongRun = [
  "test/backup/{commands,s3}.test.ts",
  "test/clients/{examples,large,search-libraries,sentinel}.test.ts",
  "test/cluster/{groups,recovery,redis-replicas,search,several-etcds}.test.ts",
  "test/cluster/{directory,etcd-reports}.test.ts",
  "test/console/{cluster,data,data-cluster,operating,past,reverse-proxy,search}.test.ts",
  "test/differential/{config-file,replicas,restarts/restarts}.test.ts",
  "test/docs/{site,tutorials}.test.ts",
  "test/durability/{full,pages,rollback}.test.ts",
  "test/etcd/{hostile,members,recovery,space}.test.ts",
  "test/faults/faults.test.ts",
  "test/install/{bundle,chart,demo,package}.test.ts",
  "test/keys/{keys,kms,kms-cloud,migration,mutators,rewrite}.test.ts",
  "test/operations/{company-network,json,places,reload}.test.ts",
  "test/operations/import-{hosted-faults,sources}.test.ts",
  "test/poison/{cluster,single}.test.ts",
  "test/queues/clients.test.ts",
];

const timeoutMs = sized(300_000, 3_600_000);
const shared = {
  tags,
  pool: "forks",
  // More workers than two cores, because many tests wait for timers or for other processes.
  maxWorkers: 4,
  // Other versions of V8 may refuse the flags.
  execArgv: process.version.startsWith("v24.") ? fewerCollections : [],
  setupFiles: ["test/support/setup.ts"],
  testTimeout: timeoutMs,
  hookTimeout: timeoutMs,
  expect: { poll: { timeout: 60_000, interval: 20 } },
  // Node runs the sources itself. Code that Vite has transformed is much slower.
  experimental: { viteModuleRunner: false, nodeLoader: false },
};

export default defineConfig({
  test: {
    sequence: { sequencer: LongestFirst },
    projects: [
      { name: "house", include: ["test/house/**/*.test.ts"] },
      { name: "unit", include: ["{src,native,bench}/**/*.test.ts"], isolate: false },
      {
        name: "process",
        include: ["test/**/*.test.ts"],
        exclude: ["test/house/**", ...sized(onlyInLongRun, [])],
      },
    ].map((project) => ({ test: { ...shared, ...project } })),
    coverage: { provider: "v8", include: ["src/**/*.ts"], exclude: ["src/**/*.test.ts"] },
  },
});
