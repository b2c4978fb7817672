/**
 * Chooses the machine that continues the cluster, if several have survived. Hazards: one survivor
 * may have writes that another lacks, in its store or in its etcd member's files; and a recovery on
 * each of them would create two clusters. The command therefore runs on all of them. Each one stops
 * its machine and reads its own files, so that all compare the same positions, and none needs a
 * quorum. See docs/design/recovery.md#own-etcd.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import { waitUntil } from "../../base/wait-until.ts";
import { isSuccessorAt } from "../../cluster/machines/successor.ts";
import { positionExchange, positionReply } from "../../cluster/machines/vacancy.ts";
import { askPort } from "../../platform/net/port-probe.ts";
import { keepAliveScheduler, keepAliveTime } from "../../platform/process/scheduler.ts";
import { type BackupCheckParts, inspectOwnStore, mayBeInEtcd } from "./backup-checks.ts";
import type { Host } from "./host.ts";

const pollMs = 250;

interface Survivor {
  readonly address: string;
  /** The last log entry in its store, and the last of those that follow in etcd's files. */
  readonly stored: number;
  readonly last: number;
}

/** An exponential search, because each probe reads all of etcd's files. */
export function lastEntryAfter(stored: number, isInEtcd: (index: number) => boolean): number {
  let last = stored;
  for (let step = 1, factor = 2; step >= 1; step *= factor)
    if (isInEtcd(last + step)) last += step;
    else factor = 1 / 2;
  return last;
}

export function bestOf(all: readonly Survivor[]): Survivor {
  const byAddress = (one: Survivor, other: Survivor) => (one.address < other.address ? -1 : 1);
  return all.toSorted((a, b) => b.last - a.last || b.stored - a.stored || byAddress(a, b))[0];
}

/** Resolves once this machine has the others' positions, and they have asked for its own. */
async function exchange(host: Host, own: Survivor, others: readonly string[]) {
  const { secret, signal, context } = host;
  const heard: Survivor[] = [];
  let answered = 0;
  host.answerWith((request) => {
    const reply = positionReply(secret, own.address, request, [own.stored, own.last]);
    if (reply !== "") answered++;
    return reply;
  });
  await waitUntil(keepAliveTime, { pollMs, signal }, async () => {
    for (const address of others.filter((one) => !heard.some((known) => known.address === one))) {
      const { request, read } = positionExchange(secret, address, context.random);
      const indexes = read(await askPort(address, request));
      if (indexes !== null) heard.push({ address, stored: indexes[0], last: indexes[1] });
      // It will never answer, and naming it as lost instead would create a second cluster.
      else if (await isSuccessorAt(address, host))
        throw new StrongroomError("RECOVERY_OTHER_SURVIVOR", `${address} has already recovered`);
    }
    return heard.length === others.length && answered >= others.length;
  });
  // The last reply may not have been sent yet.
  await keepAliveScheduler.delay(pollMs);
  signal.throwIfAborted();
  return heard;
}

/**
 * Call while this machine is stopped, and its ports are held.
 * @param others - The machines that `--lost` does not name.
 * @throws RECOVERY_OTHER_SURVIVOR, NODE_STOPPING, and the errors of opening the store.
 */
export async function requireBestSurvivor(
  host: Host,
  others: readonly string[],
  parts: BackupCheckParts,
): Promise<void> {
  const { address } = host.file;
  host.say("reading this machine's data, to compare it with the other survivors'");
  const { appliedIndex: stored } = await inspectOwnStore(host, parts);
  const last = lastEntryAfter(stored, (index) => mayBeInEtcd(host, index));
  const own = { address, stored, last };
  host.say(
    `this machine has the log up to entry ${last}; now run the same command on ` +
      `${others.join(", ")}. If that is impossible, press Ctrl-C, stop it, and add it to --lost`,
  );
  const best = bestOf([own, ...(await exchange(host, own, others))]);
  if (best !== own)
    throw new StrongroomError("RECOVERY_OTHER_SURVIVOR", `${best.address} has entry ${best.last}`);
  host.say("no other survivor has newer data, so the cluster continues here");
}
