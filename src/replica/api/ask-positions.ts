/**
 * Asks several nodes for their positions at once.
 * @module
 */

import type { Scheduler } from "../../base/ports.ts";
import { withTimeout } from "../../base/timeout.ts";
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
  return Promise.all(
    members.map(async (member) => {
      const asking = withTimeout(scheduler, answerMsMax, () => ask(member));
      return { member, report: (await asking.catch(() => null)) ?? null };
    }),
  );
}
