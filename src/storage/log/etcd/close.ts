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
}

export interface ClosedLog {
  readonly group: number;
  /** False if etcd had neither keys nor entries for the group, which suggests a mistyped root. */
  readonly wasKnown: boolean;
}

/** The highest group number plus one. */
const groupsMax = 1000;

/** The groups that the cluster started with, and all that have had a leader since. */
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
  const all = Array.from({ length: groupsMax }, (_, group) => group);
  return all.filter((group) => group < count || later.includes(String(group)));
}

/**
 * @param only - The group to close, or null for all groups known to etcd.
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
      const recovery = new EtcdRecovery(
        channel,
        new ClusterKeys(options.root).group(group),
        options,
      );
      const { document, hasEntries } = await recovery.inspect();
      await recovery.close();
      closed.push({ group, wasKnown: document !== null || hasEntries });
    }
    return closed;
  } finally {
    channel.close();
  }
}
