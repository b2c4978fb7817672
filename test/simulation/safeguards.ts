/**
 * Tests the simulation itself: `--without NAME` takes one safeguard out of the product while its
 * module is loaded. The simulation must then find the fault that the safeguard prevents.
 * @module
 */
import { registerHooks } from "node:module";

/** A file below `src`, a text in it, and the replacement. */
type Edit = readonly [path: string, text: string, replacement: string];

const recovery = "cluster/recovery/";
const guard = "replica/apply/entry-guard.ts";
const progress = "replica/apply/progress-file.ts";
const etcd = "storage/log/etcd/";

export const safeguards: Readonly<Record<string, readonly Edit[]>> = {
  /** A leader serves reads only while its renewal is valid. */
  "read-window": [[`${etcd}log.ts`, " && this.heartbeat.isValid", ""]],
  /** No liveness record raises a clock by more than five minutes. */
  "clock-limit": [[`${etcd}group/view.ts`, "clockAheadMsMax = 300_000", "clockAheadMsMax = 1e15"]],
  /** A node takes a snapshot only from a node that contains its position. */
  "snapshot-position": [
    [`${recovery}waiting.ts`, "contains: report.contains[0]", "contains: true"],
    ["cluster/peer-service.ts", " || !replica.contains(position)", ""],
    ["cluster/snapshot/receive.ts", "header.index < receiver.position.index", "false"],
  ],
  /** A node flushes before it waits for a recovery. */
  "flush-before-waiting": [[`${recovery}leave-log.ts`, "await flush(replica);", ""]],
  /** An empty node founds a database only together with all others. */
  founders: [[`${recovery}founding.ts`, "count < founders", "count < 1"]],
  /** `cluster close` keeps an outdated node from leading a restored etcd. */
  close: [[`${etcd}close.ts`, "await recovery.close();", ""]],
  /** A recovery waits for the positions of all nodes. */
  "all-positions": [[`${recovery}recovery.ts`, "areEnough ? newest : undefined", "newest"]],
  /** A recovery chooses the node that contains all others. */
  "newest-position": [
    [`${recovery}recovery.ts`, "areEnough ? newest", "areEnough ? answers[0]"],
    [`${recovery}recovery.ts`, "objection !== null", "false"],
  ],
  /** A recovery removes the keys of lost entries from the keyring file. */
  "keyring-rewind": [
    [`${recovery}generation.ts`, "keeper.document.appliedIndex <= control.keyringIndex", "true"],
  ],
  /** A leader appends its own entries even if etcd is half full. */
  "appends-when-half-full": [
    [
      `${etcd}leader/space.ts`,
      "return this.pressed ? inFlight.pressed",
      "return this.usedShare >= 0.5 ? 0 : this.pressed ? inFlight.pressed",
    ],
  ],
  /** The request that clears etcd's out-of-space alarm identifies the member. */
  "alarm-member": [[`${etcd}client/requests.ts`, ".wide(2, member)", ""]],
  /** A node frees a full etcd even if it cannot delete entries. */
  "rescue-alone": [
    [
      `${etcd}leader/space.ts`,
      "await this.truncate(",
      "if (stores.length < 2) return; await this.truncate(",
    ],
    [`${etcd}client/retry.ts`, "isFull(error) && !hasReclaimed", "false"],
  ],
  /** A follower asks for a smaller page after a time-out, and waits longer. */
  "smaller-pages": [[`${etcd}follow.ts`, "if (timeout.failed(error)) timedOut();", ""]],
  /** A node passes a request for a queue on again only if the other node has done nothing. */
  "relay-once": [
    ["servers/sqs/service/forwarding.ts", "{ idempotent: false }", "{ idempotent: true }"],
  ],
  /** A query ignores the copies of keys in slots that its group does not own. */
  "search-own-slots": [
    ["replica/search/groups/local-group.ts", "hasOtherKeys ? table : null", "null"],
  ],
  /** A query fails unless the groups have answered for each slot exactly once. */
  "search-cover": [["replica/search/groups/coordinator.ts", "this.requireCover(answers);", ""]],
  /** A FIFO queue removes the duplicate of a repeated send. */
  deduplication: [["state/commands/queues/send.ts", "if (first !== null) return first;", ""]],
  /** A step of a move task adds the messages that it removes. */
  "move-whole": [
    ["state/commands/queues/step-move.ts", "next.slice(0, count)", "next.slice(1, count)"],
  ],
  /** A restore repeats the erasures of another timeline only on request. */
  "foreign-erasures": [
    ["backup/read/erasures.ts", "throw await undecided(other, open);", "erasures.push(...open);"],
  ],
  /** A restored member does not join the group from which it was copied. */
  "history-id": [["control/document.ts", "&& one !== other;", "&& false;"]],
  /** A copy does not advise to delete the timeline of a running database. */
  "live-timeline": [["key-management/erasure/backups.ts", "advice = isLive", "advice = false"]],
  /** A clone does not continue the timeline that its original still writes. */
  "clone-waits": [["backup/write/start.ts", "await requireSilence(node, other);", "{}"]],
  /** A recovery compares the chosen node with the backup. */
  "backup-ahead": [[`${recovery}waiting.ts`, "await this.checkBackup();", "{}"]],
  /** A leader uploads its last writes before it hands over. */
  "last-uploads": [
    ["cluster/view.ts", "await this.service?.replica.backup?.finish();", ""],
    ["cluster/leadership.ts", "await replica.backup?.handOver();", ""],
  ],
  /** One death in an entry drops nothing. */
  "drop-second-death": [[guard, "count > 1", "count > 0"]],
  /** An entry that its proposer has finished is never dropped. */
  "drop-unfinished": [
    [progress, "return index > view.getFloat64(at.finished, true)", "return true"],
  ],
  /** A progress file from before a reboot may be outdated. */
  "drop-same-boot": [[progress, "this.recover(bootId !== null &&", "this.recover(true ||"]],
  /** Only the proposer drops an entry. */
  "drop-own": [[guard, "drops = isOpen && isOwn", "drops = isOpen"]],
  /** A node that has applied a dropped entry, or omitted one that stands, gives up its state. */
  "drop-verdict": [[guard, "cutFrom !== omittedFrom", "false"]],
  /** A leader on a slow link waits longer for each retry, and hands over. */
  "slow-leader": [
    [`${etcd}leader/append.ts`, "timeout.failed(error);", ""],
    [`${etcd}log.ts`, "this.checkStall();", ""],
  ],
};

/** Call before the product is loaded. Loading fails if the source has changed. */
export function removeSafeguard(name: string): void {
  registerHooks({
    load(url, context, next) {
      const loaded = next(url, context);
      const edits = safeguards[name].filter(([path]) => url.endsWith(`/src/${path}`));
      if (edits.length === 0) return loaded;
      let source = Buffer.from(loaded.source as string).toString();
      for (const [path, text, replacement] of edits) {
        if (!source.includes(text))
          throw new Error(`src/${path} lacks "${text}": correct test/simulation/safeguards.ts`);
        source = source.replace(text, replacement);
      }
      return { ...loaded, source };
    },
  });
}
