// Goal: a new group learns the newest peer key of every other group, even if it is unreachable at
// first.

import { expect, test } from "vitest";
import { StrongroomError } from "../../base/errors.ts";
import { ManualTime } from "../../platform/testing/manual-time.ts";
import { Activity } from "../../replica/api/activity.ts";
import { StateHolder } from "../../replica/api/replica-state.ts";
import { ActivityFile } from "../../replica/files/activity-file.ts";
import { ReplicaJobs } from "../../replica/jobs.ts";
import { listChanges, readGroupList } from "../../state/keyspace/slots/group-list.ts";
import { SlotState } from "../../state/keyspace/slots/state.ts";
import type { RowChange } from "../../state/keyspace/stored-rows.ts";
import { Introductions, requireIntroduced } from "./introductions.ts";
import type { GroupSide } from "./slots/group-side.ts";

test("introductions: a group gets the list of the others once it is reachable", async () => {
  const time = new ManualTime();
  const rows = new Map<string, string>();
  const side = {
    state: async () => new SlotState(rows),
    async change(changes: readonly RowChange[]) {
      if (time.clock.monotonicMs() === 0) throw new StrongroomError("PEER_UNREACHABLE");
      for (const { name, to } of changes) rows.set(name, to);
      return true;
    },
  };
  const state = new StateHolder();
  state.change({ kind: "serve" });
  const activity = new Activity();
  const activityFile = new ActivityFile(activity);
  const jobs = new ReplicaJobs({ clock: time.clock, alarm() {}, activity, activityFile }, state);
  const known = new Map([0, 1, 2].map((n) => [n, { cluster: `${n}`.repeat(32), floor: 5001 + n }]));
  const sideOf = () => side as GroupSide;
  new Introductions({ jobs, sideOf, known: () => known, mayTell: () => true, recovered: null }).add(
    2,
  );
  for (let second = 0; second < 2; second++) {
    jobs.tick();
    await time.advance(1000);
  }
  const floors = [...readGroupList(rows)].map(([group, { floor }]) => `${group} ${floor}`);
  expect(floors).toEqual(["0 5001", "1 5002"]);
});

test("introductions: a group gets its first slots only once a third group lists it", async () => {
  const listing = (...groups: number[]) => {
    const list = new Map(groups.map((n) => [n, { cluster: `${n}`.repeat(32), floor: 5001 }]));
    const rows = listChanges(new Map(), list).map(({ name, to }) => [name, to] as const);
    return { state: async () => new SlotState(new Map([["owned", "none"], ...rows])) };
  };
  const migrate = (own: number[], others: number[]) =>
    requireIntroduced({ own: listing(...own), group: () => listing(...others) }, 2);
  await expect(migrate([1, 2], [0])).rejects.toThrow("SLOTS_GROUP_UNSEEN");
  await migrate([1, 2], [0, 2]);
  await migrate([2], []);
});
