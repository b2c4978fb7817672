/**
 * The commands of Redis 8.8 and Valkey 9.1 that this server lacks, or implements differently.
 * docs/commands.md shows them. test/differential/coverage.test.ts compares them with both servers.
 * @module
 */
import { serverCategories } from "../src/state/commands/categories.ts";

const names = (text: string): string[] => text.trim().split(/\s+/);

/** Full names in lower case, by topic. */
export const missingCommands: Readonly<Record<string, readonly string[]>> = {
  Arrays: names(`
    arcount ardel ardelrange arget argetrange argrep arinfo arinsert arlastitems arlen armget armset
    arnext arop arring arscan arseek arset`),
  "Vector sets": names(`
    vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim`),
  "Slot migrations, which [`strongroom cluster`](operations/cluster.md) does": names(`
    cluster|cancelslotmigrations cluster|flushslot cluster|getslotmigrations cluster|migrateslots
    cluster|migration cluster|syncslots trimslots client|import-source`),
  Statistics: names(`
    cluster|slot-stats commandlog commandlog|get commandlog|len commandlog|reset hotkeys hotkeys|get
    hotkeys|reset hotkeys|start hotkeys|stop`),
  "Others of Valkey": names("clusterscan"),
};

/** Options of Valkey that this server refuses, by command. */
export const missingOptions: Readonly<Record<string, readonly string[]>> = {
  "script|debug": ["engine_name"],
};

/** The cluster manages its nodes and slots itself. */
const ofClusterAdmin = [...serverCategories]
  .filter(([name, categories]) => name.startsWith("cluster|") && categories.includes("admin"))
  .map(([name]) => name)
  .filter((name) => !/replicas|slaves/.test(name));

export const differentCommands: ReadonlySet<string> = new Set([
  ...ofClusterAdmin,
  ...names(`
    bgrewriteaof bgsave client|capa client|no-evict cluster|links config|get config|rewrite
    config|set debug dump failover function|kill info lolwut memory|doctor memory|malloc-stats
    memory|purge memory|stats memory|usage module|load module|loadex module|unload psync replconf
    replicaof restore restore-asking save script|debug script|kill slaveof sync wait waitaof
    json.debug|memory`),
]);
