// Goal: leaders end up evenly spread over the machines, one handover at a time, and then stay.
// @module-tag slow
import { expect, test } from "vitest";
import type { Member } from "../storage/log/cluster-log.ts";
import { LeaderSpread, steadyMs } from "./spread-leaders.ts";

/** All groups begin with their leader on the first machine. @returns the handovers of an hour. */
function handovers(count: number, machines: readonly string[], dead = ""): string[] {
  const groups = Array.from({ length: count }, (_, group) => {
    const members = machines.map((host, n) => {
      const names = { incarnation: `${group}-${n}`, peerAddress: `${host}:${group}${n}` };
      return { ...names, alive: host !== dead } as Member;
    });
    return { group, members, leader: members[0], spread: new LeaderSpread() };
  });
  const done: string[] = [];
  for (let nowMs = 0; nowMs < 3_600_000; nowMs += 1000) {
    const seen = groups.map((one) => ({ ...one }));
    for (const one of groups) {
      const to = one.spread.successor(seen, one.group, nowMs);
      if (to === null) continue;
      one.leader = to;
      done.push(to.incarnation);
      expect(nowMs).toBeGreaterThanOrEqual(done.length * steadyMs);
    }
  }
  return done;
}

test("spread: each machine gets its share of the leaders", () => {
  expect(handovers(6, ["a", "b", "[::1]"])).toEqual(["0-1", "1-2", "2-1", "3-2"]);
  expect(handovers(3, ["a", "b", "c"], "b")).toEqual(["0-2"]);
});

test("spread: nothing changes with one group, or on one machine", () => {
  expect(handovers(1, ["a", "b", "c"])).toEqual([]);
  expect(handovers(3, ["a", "a", "a"])).toEqual([]);
});
