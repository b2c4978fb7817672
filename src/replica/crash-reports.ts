/**
 * Tells the operator about crashes outside of log entries, and counts those of clients towards the
 * group's command blocks. The reports name users, commands and jobs. They identify an index only by
 * a number, because its name is encrypted like other data.
 * @module
 */
import { isOfClient, workKind } from "./api/activity.ts";
import { causeTexts, describeRequest, reportBlock } from "./dropped-entries.ts";
import type { Crash } from "./files/activity-file.ts";
import type { ReplicaParts } from "./parts.ts";
import type { CommandBlocks } from "./shared/command-blocks.ts";
import { changeUsersCall } from "./shared/replicated-users.ts";

type Reporter = Pick<ReplicaParts, "node" | "jobs" | "state" | "engine">;

function describeWork({ kind, subject, user }: Crash, { jobs }: Reporter, blocks: CommandBlocks) {
  if (kind === workKind.job) return `background job ${jobs.nameOf(subject)}`;
  if (kind === workKind.index) return `search index number ${subject}`;
  if (!isOfClient(kind)) return "the node's own work, such as a flush";
  const request = describeRequest(subject, blocks.userOf(user));
  if (kind === workKind.dryRun) return `the dry run of ${request}`;
  return kind === workKind.delivery ? `the delivery of events for ${request}` : request;
}

/** Two crashes that are this close together are taken for a crash loop. */
const loopMsMax = 600_000;

/**
 * True if the last two processes have run out of memory in the node's own work. A member may have
 * applied an entry of a leader with more memory, and be unable to flush its changes.
 */
export function diesInOwnWork(crashes: readonly Crash[]): boolean {
  const [first, last] = crashes.slice(-2);
  if (last === undefined || last.isReported || last.atMs - first.atMs > loopMsMax) return false;
  return [first, last].every(({ kind, cause }) => kind === workKind.none && cause === "memory");
}

function report(replica: Reporter, blocks: CommandBlocks): void {
  const { activityFile, alarm, audit } = replica.node;
  const { crashes } = activityFile;
  if (crashes.every(({ isReported }) => isReported)) return;
  for (const crash of crashes.filter(({ isReported }) => !isReported)) {
    const work = describeWork(crash, replica, blocks);
    alarm("work-crashed", `${work}: ${causeTexts[crash.cause]}`);
    audit.note({ event: "node", what: "crash", detail: { work, cause: crash.cause } });
  }
  // The last crash is always kept, because `diesInOwnWork` compares the next one with it.
  const kept = crashes.filter((crash) => crash.kind !== workKind.none || crash === crashes.at(-1));
  activityFile.replace(kept.map((crash) => ({ ...crash, isReported: true })));
}

/** Moves a crash to the replicated blocks. Until then, it counts only on this node. */
async function share(crash: Crash, { node }: Reporter, blocks: CommandBlocks): Promise<void> {
  const { activityFile, peers } = node;
  const forget = (): void =>
    activityFile.replace(activityFile.crashes.filter((other) => other !== crash));
  const user = blocks.userOf(crash.user);
  if (user === null || blocks.hasCounted(crash.subject, user, crash.atMs)) return forget();
  const { changes, blockMs } = blocks.counting(crash.subject, user, crash.atMs);
  if (!(await peers.atLeader(changeUsersCall, changes))) return;
  forget();
  reportBlock(node, crash.subject, user, blockMs, { cause: crash.cause });
}

export function addCrashReports(replica: Reporter, blocks: CommandBlocks): void {
  const { node, jobs, state } = replica;
  const { activityFile } = node;
  const isPending = ({ kind, isReported }: Crash): boolean => !isReported || isOfClient(kind);
  const isLifted = ({ atMs }: Crash): boolean => atMs <= blocks.liftedAtMs;
  // A member that is still replaying the log may not know the user yet.
  const has = (isMeant: (crash: Crash) => boolean) => (): boolean =>
    state.isRunning && replica.engine.hasCaughtUp && activityFile.crashes.some(isMeant);
  const reporting = { isDue: has(isPending), backoff: 1000, graceMs: 30_000 };
  jobs.whileServing("crash-reports", reporting, async () => {
    report(replica, blocks);
    const crash = activityFile.crashes.find((one) => isOfClient(one.kind) && !isLifted(one));
    if (crash !== undefined) await share(crash, replica, blocks);
  });
  // It is a separate job, so that ACL UNBLOCK also works while the one above is suspended.
  jobs.whileServing("crash-lifting", { isDue: has(isLifted) }, async () =>
    activityFile.replace(activityFile.crashes.filter((crash) => !isLifted(crash))),
  );
  const counting = { everyMs: 1000, isDue: () => activityFile.isRecording };
  jobs.whileServing("memory-kill-count", counting, async () => activityFile.noteSurvival());
}
