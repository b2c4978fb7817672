/**
 * The commands and categories of Redis 8.8 and Valkey 9.1 that this server lacks. ACL rules may
 * name them, so that the users of those servers can be defined unchanged. The names of Bloom
 * filters and time series stay here, because the releases without them accept them in this way.
 * @module
 */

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

const missingNames = new Set([
  ...Object.values(missingCommands).flat(),
  ...names("@array @bloom @cms @cuckoo @tdigest @timeseries @topk"),
]);

/** @param name - A command, or `@` and a category, in lower case. */
export function isMissing(name: string): boolean {
  return missingNames.has(name) || /^(bf|cf|cms|tdigest|topk|ts)\.[a-z_]+$/.test(name);
}
