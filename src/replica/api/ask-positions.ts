/**
 * Asks several nodes for their positions at once.
 * @module
 */
import type { Scheduler } from "../../base/ports.ts";
import type { Member } from "../../storage/log/cluster-log.ts";
import type { PositionReport } from "./recovery-api.ts";

export interface PositionAnswer {
  readonly member: Member;
  /** Null if the node did not answer in time. */
  readonly report: PositionReport | null;
}

const answerMsMax = 3000;

export function askPositions(
  members: readonly Member[],
  ask: (member: Member) => Promise<PositionReport>,
  scheduler: Scheduler,
): Promise<PositionAnswer[]> {
  const late = scheduler.delay(answerMsMax).then(() => null);
  return Promise.all(
    members.map(async (member) => {
      // An async function also catches what `ask` throws at once.
      const report = (async () => ask(member))().catch(() => null);
      return { member, report: await Promise.race([report, late]) };
    }),
  );
}
