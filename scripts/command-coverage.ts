/**
 * The commands of Redis 8.8 and Valkey 9.1 that this server implements differently.
 * docs/commands.md shows them. test/differential/coverage.test.ts compares them with both servers.
 * @module
 */
import { serverCategories } from "../src/state/commands/categories.ts";

const names = (text: string): string[] => text.trim().split(/\s+/);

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
