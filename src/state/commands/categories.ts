/**
 * The ACL categories of all commands. A data command's categories follow from its definition. The
 * server commands' categories are listed here, because every replica and the library must
 * understand the same ACL rules, whether or not a server is running.
 * @module
 */
import { type Category, type CommandSpec, categories, type Group } from "./command.ts";

/** The commands of `servers/redis/commands` by their categories, in the order of `categories`. */
const serverRows: Readonly<Record<string, string>> = {
  "admin fast dangerous": "lastsave role",
  "admin slow dangerous": `
    acl|deluser acl|dryrun acl|getuser acl|list acl|load acl|log acl|save acl|setuser acl|users
    acl|unblock
    bgrewriteaof bgsave cluster|addslots cluster|addslotsrange cluster|bumpepoch
    cluster|count-failure-reports cluster|delslots cluster|delslotsrange cluster|failover
    cluster|flushslots cluster|forget cluster|meet cluster|replicas cluster|replicate
    cluster|reset cluster|saveconfig cluster|set-config-epoch cluster|setslot cluster|slaves
    config|get config|resetstat config|rewrite config|set debug failover latency|doctor
    latency|graph latency|histogram latency|history latency|latest latency|reset module|list
    module|load module|loadex module|unload monitor psync replconf replicaof save shutdown slaveof
    slowlog|get slowlog|len slowlog|reset sync sentinel|failover
    ft.config|get ft.config|set`,
  "admin slow dangerous connection": `
    client|kill client|list client|no-evict client|pause client|unblock client|unpause`,
  fast: "time",
  "fast connection": "asking auth echo hello ping quit readonly readwrite reset select",
  "fast transaction": "discard multi unwatch watch",
  "keyspace write slow dangerous": "migrate",
  "pubsub fast": "publish spublish",
  "pubsub slow": `
    psubscribe pubsub|channels pubsub|numpat pubsub|numsub pubsub|shardchannels pubsub|shardnumsub
    punsubscribe ssubscribe subscribe sunsubscribe unsubscribe`,
  "read fast": "lolwut",
  "read slow": "memory|usage",
  slow: `
    acl acl|cat acl|genpass acl|help acl|whoami client cluster cluster|countkeysinslot
    cluster|getkeysinslot cluster|help cluster|info cluster|keyslot cluster|links cluster|myid
    cluster|myshardid
    cluster|nodes cluster|shards cluster|slots config config|help latency latency|help memory
    memory|doctor memory|help memory|malloc-stats memory|purge memory|stats module module|help
    pubsub pubsub|help slowlog slowlog|help sentinel sentinel|ckquorum
    sentinel|get-master-addr-by-name sentinel|help sentinel|master sentinel|masters sentinel|myid
    sentinel|replicas sentinel|sentinels sentinel|slaves ft.config ft.config|help`,
  "slow connection": `
    client|caching client|capa
    client|getname client|getredir client|help client|id client|info
    client|no-touch client|reply client|setinfo client|setname client|tracking client|trackinginfo
    command command|count command|docs command|getkeys command|getkeysandflags command|help
    command|info command|list`,
  "slow blocking connection": "wait waitaof",
  "slow dangerous": "info",
  "slow transaction": "exec",
};

/** The categories of each server command, by its full name. */
export const serverCategories: ReadonlyMap<string, readonly string[]> = new Map(
  Object.entries(serverRows).flatMap(([words, names]) =>
    names
      .trim()
      .split(/\s+/)
      .map((name) => [name, words.split(" ")] as const),
  ),
);

const ofGroup: Partial<Record<Group, Category>> = {
  generic: "keyspace",
  "sorted-set": "sortedset",
};

/** The categories of a data command. A container has only "slow". */
export function categoriesOf(spec: CommandSpec): Category[] {
  const { group, flags } = spec;
  const found = new Set<string>(spec.categories ?? [ofGroup[group] ?? group]);
  if (spec.subcommands !== undefined) found.clear();
  if (flags.includes("write")) found.add("write");
  if (flags.includes("readonly") && group !== "scripting") found.add("read");
  if (flags.includes("admin")) found.add("admin").add("dangerous");
  if (flags.includes("blocking")) found.add("blocking");
  found.add(flags.includes("fast") ? "fast" : "slow");
  return categories.filter((category) => found.has(category));
}
