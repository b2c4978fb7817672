/**
 * Tells the operator about crashes outside of log entries, and counts those of clients towards the
 * group's command blocks. The reports name users, commands and jobs. They identify an index only by
 * a number, because its name is encrypted like other data.
 * @module
 */
import { isOfClient, workKind } from "./api/activity.ts";
import type { Crash } from "./api/activity-file.ts";
import { causeTexts, describeRequest, reportBlock } from "./dropped-entries.ts";
import type { ReplicaParts } from "./parts.ts";
import type { CommandBlocks } from "./shared/command-blocks.ts";
import { changeUsersCall } from "./shared/replicated-users.ts";

type Reporter = Pick<ReplicaParts, "node" | "jobs" | "state" | "machine" | "clusterRole">;

function describeWork({ kind, subject, user }: Crash, { jobs }: Reporter, blocks: CommandBlocks) {
  if (kind === workKind.job) return `background job ${jobs.nameOf(subject)}`;
  if (kind === workKind.index) return `search index number ${subject}`;
  if (!isOfClient(kind)) return "the node's own work, such as a flush";
  const request = describeRequest(subject, blocks.userOf(user));
  if (kind === workKind.dryRun) return `the dry run of ${request}`;
  return kind === workKind.delivery ? `the delivery of events for ${request}` : request;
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
  const owned = crashes.filter(({ kind }) => kind !== workKind.none);
  activityFile.replace(owned.map((crash) => ({ ...crash, isReported: true })));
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
  const isPending = ({ kind, isReported, atMs }: Crash): boolean =>
    !isReported || isOfClient(kind) || atMs <= blocks.liftedAtMs;
  // A member that is still replaying the log may not know the user yet.
  const isCurrent = (): boolean => replica.machine.appliedIndex >= replica.clusterRole.joinsAt;
  const isDue = (): boolean =>
    state.isRunning && isCurrent() && activityFile.crashes.some(isPending);
  jobs.whileServing("crash-reports", { isDue, backoff: 1000, graceMs: 30_000 }, async () => {
    report(replica, blocks);
    activityFile.replace(activityFile.crashes.filter(({ atMs }) => atMs > blocks.liftedAtMs));
    const crash = activityFile.crashes.find(({ kind }) => isOfClient(kind));
    if (crash !== undefined) await share(crash, replica, blocks);
  });
}
