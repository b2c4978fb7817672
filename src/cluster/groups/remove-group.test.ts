// Goal: the slots of a lost group get a new owner, and no other slot changes its owner.
// Method: the replicated rows of two groups, from which group 2 is missing.
import { expect, test, vi } from "vitest";
import { StrongroomError } from "../../base/errors.ts";
import { readGroupList } from "../../state/keyspace/slots/group-list.ts";
import { SlotState } from "../../state/keyspace/slots/state.ts";
import type { RowChange } from "../../state/keyspace/stored-rows.ts";
import { fenceGroup } from "./homes.ts";
import { removeGroup } from "./remove-group.ts";

function cluster(running = [0, 1]) {
  const rows = ["0-99", "200-16383"].map(
    (owned) => new Map(Object.entries({ owned, "group:2": `${"ab".repeat(16)} 5001` })),
  );
  const sideOf = (group: number) => ({
    state: async () => new SlotState(new Map(rows[group])),
    change: async (changes: readonly RowChange[]) => {
      if (changes.some(({ name, from }) => (rows[group].get(name) ?? "") !== from)) return false;
      for (const { name, to } of changes) rows[group].set(name, to);
      return true;
    },
  });
  const owned = () => rows.map((one) => one.get("owned"));
  const fence = vi.fn(async () => {});
  return { rows, owned, deps: { groups: [0, 1, 2], running, sideOf, fence } };
}

test("remove group: an heir takes the slots of a lost group, and only once", async () => {
  const { rows, owned, deps } = cluster();
  await expect(removeGroup(deps, 2, true)).rejects.toThrow("--give-slots-to");
  await removeGroup(deps, 2, true, 0);
  await removeGroup(deps, 2, true, 1);
  expect(owned()).toEqual(["0-199", "200-16383"]);
  expect(deps.fence.mock.calls).toEqual([[2]]);
  expect(rows.map((one) => readGroupList(one).get(2)?.removed)).toEqual([true, true]);
});

test("remove group: nothing changes until the log of the lost group is closed", async () => {
  const { rows, deps } = cluster();
  const before = structuredClone(rows);
  deps.fence.mockRejectedValue(new Error("still open"));
  await expect(removeGroup(deps, 2, true, 0)).rejects.toThrow("still open");
  expect(rows).toEqual(before);
});

test("remove group: no heir takes the slots of a group that the directory hides", async () => {
  const { rows, owned, deps } = cluster();
  rows[1].set("group:0", `${"cd".repeat(16)} 5001`);
  const removal = removeGroup({ ...deps, groups: [1, 2] }, 2, true, 1);
  await expect(removal).rejects.toThrow("cannot find group 0");
  expect(owned()).toEqual(["0-99", "200-16383"]);
});

test("remove group: no heir takes slots that are in use, move, or have old keys", async () => {
  await expect(removeGroup(cluster([0, 1, 2]).deps, 2, true, 0)).rejects.toThrow(
    "nodes are running",
  );
  for (const heir of [2, 7])
    await expect(removeGroup(cluster().deps, 2, true, heir)).rejects.toThrow("GROUP_UNKNOWN");
  for (const [name, text, reason] of [
    ["out", "1 given 1 150", "still in progress"],
    ["leftover", "150", "old keys"],
  ]) {
    const { rows, owned, deps } = cluster();
    rows[0].set(name, text);
    await expect(removeGroup(deps, 2, true, 0)).rejects.toThrow(reason);
    expect(owned()).toEqual(["0-99", "200-16383"]);
  }
});

test("remove group: a group with queues stays, also without slots", async () => {
  const { rows, deps } = cluster();
  rows.push(new Map(Object.entries({ owned: "none", queues: "yes" })));
  await expect(removeGroup(deps, 2, false)).rejects.toThrow("it has queues");
  const running = { ...deps, running: [0, 1, 2] };
  await expect(removeGroup(running, 2, true)).rejects.toThrow("it has queues");
  expect(rows[2].has("removed")).toBe(false);
});

test.each(["PEER_UNREACHABLE", "CLUSTER_NO_LEADER"] as const)(
  "remove group: a running group that may have queues stays after %s",
  async (code) => {
    const remove = (group: number, running: number[]) => {
      const { rows, deps } = cluster();
      rows[1] = new Map(Object.entries({ owned: "0-16383" }));
      rows[1].set(`group:${group}`, `${"cd".repeat(16)} 5001`);
      const silent = { ...deps.sideOf(1), state: () => Promise.reject(new StrongroomError(code)) };
      const sideOf = (one: number) => (one === group ? silent : deps.sideOf(one));
      return removeGroup({ ...deps, groups: [group, 1], running, sideOf }, group, true);
    };
    await expect(remove(0, [0, 1, 2])).rejects.toThrow("may have queues");
    await remove(0, [1]);
    await remove(2, [1, 2]);
  },
);

test("remove group: a running group first refuses migrations, unless one has begun", async () => {
  for (const isRaced of [false, true]) {
    const { rows, deps } = cluster([0, 1, 2]);
    rows[0].set("owned", "0-199");
    rows.push(new Map([["owned", "none"]]));
    const sideOf = (group: number) => ({
      ...deps.sideOf(group),
      change(changes: readonly RowChange[]) {
        if (isRaced) rows[2].set("in:0", "1 receiving 5 0");
        return deps.sideOf(group).change(changes);
      },
    });
    const removal = removeGroup({ ...deps, sideOf }, 2, false);
    await (isRaced ? expect(removal).rejects.toThrow("GROUP_REMOVAL_REFUSED") : removal);
    expect(rows[2].get("removed")).toBe(isRaced ? "" : "yes");
    expect(readGroupList(rows[0]).get(2)?.removed).toBe(!isRaced);
  }
});

test.each([
  ["out", "1 copying 2 200-299", "1 ended 2 200-299 the target was removed", "200-16383"],
  ["out", "1 undone 2 200-299 no answer", "1 ended 2 200-299 no answer", "200-16383"],
  ["out", "1 given 2 150-199", "1 ended 2 150-199", "200-16383"],
  ["in:2", "1 receiving 150-199 3", "1 dropped 150-199 0", "200-16383"],
  ["in:2", "1 complete 150-199 3", "1 taken 150-199 3", "150-16383"],
])("remove group: the move %s %s with a lost group ends", async (name, open, ended, slots) => {
  const { rows, owned, deps } = cluster();
  rows[1].set(name, open);
  const running = { ...deps, running: [0, 1, 2] };
  await expect(removeGroup(running, 2, true)).rejects.toThrow("still in progress");
  await removeGroup(deps, 2, true, 0);
  expect(rows[1].get(name)?.trim()).toBe(ended);
  expect(owned()).toEqual([`0-${Number.parseInt(slots, 10) - 1}`, slots]);
});

test.for([
  ["owned", "5", "owns the slots 5"],
  ["leftover", "5", "still deleting"],
  ["out", "1 given 0 5", "still in progress"],
])("remove group: a group whose row %s is %s stays", async ([name, text, reason]) => {
  const { rows, deps } = cluster([0, 1, 2]);
  rows[0].set("owned", "0-199");
  rows.push(new Map(Object.entries({ owned: "none", [name]: text })));
  await expect(removeGroup(deps, 2, false)).rejects.toThrow(reason);
});

test("remove group: it is not marked as removed while its log may be open elsewhere", async () => {
  const markRemoved = vi.fn();
  const fence = (document: Buffer | null, home: Parameters<typeof fenceGroup>[3]) => {
    const sharedHome = () => ({ inspect: async () => ({ document }), close: async () => {} });
    return fenceGroup({ sharedHome, markRemoved } as never, 2, async () => {}, home);
  };
  await expect(fence(Buffer.of(1), "named")).rejects.toThrow("GROUP_HOME_UNKNOWN");
  await expect(fence(null, "shared")).rejects.toThrow("GROUP_HOME_UNKNOWN");
  expect(markRemoved).not.toHaveBeenCalled();
  await fence(null, "closed");
  expect(markRemoved).toHaveBeenCalledWith(2);
});

test("remove group: two lost groups are removed one after the other", async () => {
  const { rows, owned, deps: intact } = cluster([0]);
  rows[0].set("group:1", `${"cd".repeat(16)} 5001`);
  const fail = () => Promise.reject(new Error("no response"));
  const sideOf = (group: number) =>
    group === 0 ? intact.sideOf(0) : { state: fail, change: fail };
  const deps = { ...intact, sideOf };
  await expect(removeGroup(deps, 2, true, 0)).rejects.toThrow("add --also-lost 1");
  await expect(removeGroup(deps, 2, true, 0, [1])).rejects.toThrow("without --give-slots-to");
  const running = { ...deps, running: [0, 1] };
  await expect(removeGroup(running, 2, true, undefined, [1])).rejects.toThrow("1 is running");
  await removeGroup(deps, 2, true, undefined, [1]);
  expect(owned()[0]).toBe("0-99");
  await removeGroup({ ...deps, groups: [0, 1] }, 1, true, 0);
  expect([owned()[0], deps.fence.mock.calls]).toEqual(["0-16383", [[2], [1]]]);
});
