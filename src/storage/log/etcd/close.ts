/**
 * `cluster close`: closes the logs of a cluster without involving any node. A restored etcd looks
 * intact to a node whose data is as old as the backup, and that node would lead.
 * @module
 */
import { EtcdChannel, type EtcdServers } from "./client/channel.ts";
import { transactWithRetries } from "./client/retry.ts";
import { ClusterKeys, nameIn } from "./format/keys.ts";
import { EtcdRecovery, type EtcdRecoveryPorts } from "./recovery.ts";

interface CloseOptions extends EtcdRecoveryPorts {
  readonly servers: EtcdServers;
  /** Prefix of all the cluster's keys, without a trailing slash. */
  readonly root: string;
  /** Minimum number of groups. */
  readonly count: number;
  /** True if another etcd is the directory, so that this one need not know every group. */
  readonly hasDirectory?: boolean;
}

export interface ClosedLog {
  readonly group: number;
  /** False if etcd had neither keys nor entries for the group, which suggests a mistyped root. */
  readonly wasKnown: boolean;
  /** True if the log was not closed, because the group has another home. */
  readonly isElsewhere: boolean;
}

/** The highest group number plus one. */
const groupsMax = 1000;

/** The names of the groups that have any key in this etcd. Each read skips one group's keys. */
async function residentsOf(channel: EtcdChannel, options: CloseOptions): Promise<string[]> {
  const { homes } = new ClusterKeys(options.root);
  const names: string[] = [];
  for (let { key } = homes; names.length < groupsMax;) {
    const success = [{ kind: "get", key, end: homes.end, limit: 1, keysOnly: true } as const];
    const [first] = (await transactWithRetries(channel, options, { success })).ranges[0].found;
    if (first === undefined) break;
    const [name] = first.key.toString("latin1", homes.key.length - 1).split("/");
    names.push(name);
    key = Buffer.from(`${options.root}/${name}0`);
  }
  return names;
}

/** The groups that the cluster started with, those that have had a leader, and the residents. */
async function groupsIn(channel: EtcdChannel, options: CloseOptions): Promise<number[]> {
  const keys = new ClusterKeys(options.root);
  const { ranges } = await transactWithRetries(channel, options, {
    success: [
      { kind: "get", key: keys.count },
      { kind: "get", ...keys.slots, keysOnly: true },
    ],
  });
  const count = Math.max(options.count, Number(ranges[0]?.found[0]?.value.toString()) || 0);
  const later = (ranges[1]?.found ?? []).map(({ key }) => nameIn(key));
  later.push(...(await residentsOf(channel, options)));
  const all = Array.from({ length: groupsMax }, (_, group) => group);
  return all.filter((group) => group < count || later.includes(String(group)));
}

/**
 * @param only - The group to close, or null for all groups whose home is this etcd.
 * @throws LOG_UNREACHABLE, LOG_ACCESS_DENIED.
 */
export async function closeEtcdLogs(
  options: CloseOptions,
  only: number | null,
): Promise<ClosedLog[]> {
  const channel = new EtcdChannel(options.servers);
  try {
    const closed: ClosedLog[] = [];
    for (const group of only === null ? await groupsIn(channel, options) : [only]) {
      const keys = new ClusterKeys(options.root);
      const recovery = new EtcdRecovery(channel, keys.group(group), options);
      const { document, hasEntries } = await recovery.inspect();
      const wasKnown = document !== null || hasEntries;
      const copy = new EtcdRecovery(channel, keys.copyOf(group), options);
      const hasHome = async (): Promise<boolean> =>
        options.hasDirectory === true || (await copy.inspect()).document !== null;
      const isElsewhere = only === null && !wasKnown && (await hasHome());
      if (!isElsewhere) await recovery.close();
      closed.push({ group, wasKnown, isElsewhere });
    }
    return closed;
  } finally {
    channel.close();
  }
}
