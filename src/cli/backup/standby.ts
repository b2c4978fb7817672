/**
 * `backup restore --follow` runs a standby, and `backup restore --promote` makes it a database.
 * @module
 */
import { parseExpectedHead } from "../../backup/read/expected-head.ts";
import { renderMs } from "../../backup/read/overview.ts";
import { StrongroomError } from "../../base/errors.ts";
import { Follower, type StandbyStatus } from "../../node/standby/follow.ts";
import { promote } from "../../node/standby/promote.ts";
import { isFollowing, standbyPages } from "../../servers/admin/standby-pages.ts";
import { commandLine } from "../command-line.ts";
import { openHealthPort } from "../serve/admin-port.ts";
import { type Logger, openLogger } from "../serve/logger.ts";
import { erasureChoicesOf, partsOf, printRestored, requireOutside } from "./restore.ts";
import { listOf, type Session } from "./session.ts";

const reportEveryMs = 250;
const nextSteps = [
  "In a failover, set `backup` to a destination that this site may write to, and start the",
  "database with `strongroom serve` or `strongroom cluster init`. Keep clients off the old site.",
  "See docs/operations/second-site.md.",
];

function adviceFor({ options, context }: Session): string[] {
  if (typeof options.drill !== "string") return nextSteps;
  const origin = { options, environment: context.environment };
  return [
    `Start the drill's node with ${commandLine(origin, ["serve", "--drill", options.drill])}.`,
    `Delete ${options.drill} afterwards, because no erasure reaches it.`,
  ];
}

async function requestOf(session: Session) {
  const { options, settings } = session;
  const { "data-dir": dataDir, "cluster-id": database } = settings;
  const [timeline, ...others] = listOf(options, "timeline");
  if (others.length > 0) throw new StrongroomError("STANDBY_SEVERAL_GROUPS", "several --timeline");
  if (timeline?.length < 8) throw new StrongroomError("BACKUP_TIMELINE_UNKNOWN", timeline);
  await requireOutside(session, dataDir);
  return { ...partsOf(session).sizes, dataDir, timeline, database };
}

function fieldsOf({ timeline, index, timeMs }: StandbyStatus) {
  return { timeline, index, completeUntil: timeMs === 0 ? "" : renderMs(timeMs) };
}

/** @returns a function that logs the status if it has changed. */
function reporterOf(logger: Logger, follower: Follower): () => void {
  let last = "";
  return () => {
    const { status } = follower;
    const { problem, isStarting } = status;
    const state = problem?.code ?? (isFollowing(status) ? "following" : "behind");
    if (state === last || (problem === null && isStarting)) return;
    last = state;
    const fields = fieldsOf(status);
    if (problem !== null) logger.error(fields, `the standby is waiting: ${problem.explain()}`);
    else if (state === "following") logger.info(fields, "the standby is following the backup");
    else
      logger.warn(
        fields,
        "the standby is behind; unless it is catching up, check the primary and its backup, " +
          "and this machine's clock",
      );
  };
}

/** Runs until a signal arrives. @returns the exit status. */
export async function followCommand(session: Session): Promise<number> {
  const { settings } = session;
  const logger = openLogger(settings["log-level"]);
  const { deps } = partsOf(session);
  const warn = (text: string): void => logger.warn(text);
  session.stop.onHangup = () => warn("a standby ignores SIGHUP; restart it to change its settings");
  const source = { ...deps.source, warn, notify: warn };
  const follower = new Follower(await requestOf(session), { ...deps, source });
  const pages = () => standbyPages(follower.status);
  const health = await openHealthPort(settings, { pages, reasonIn: "the standby's log" });
  const timer = setInterval(reporterOf(logger, follower), reportEveryMs);
  try {
    await follower.run();
  } finally {
    clearInterval(timer);
    await health?.close();
  }
  logger.info(fieldsOf(follower.status), "the standby has stopped");
  return 0;
}

/** @returns the exit status. */
export async function promoteCommand(session: Session): Promise<number> {
  const { options } = session;
  const request = {
    ...(await requestOf(session)),
    cluster: options.cluster === true,
    expected: listOf(options, "expect").map(parseExpectedHead),
    foreignErasures: erasureChoicesOf(options),
  };
  const { timeMs, lastWriteMs, ...restored } = await promote(request, partsOf(session).deps);
  const group = { ...restored, time: renderMs(timeMs), lastWrite: renderMs(lastWriteMs) };
  const state = [
    `promoted the standby of timeline ${group.timeline} at entry ${group.index}`,
    `last write:     ${group.lastWrite}`,
    `complete until: ${group.time}`,
  ];
  printRestored(session, [group], state, request.cluster ? undefined : adviceFor(session));
  return 0;
}
