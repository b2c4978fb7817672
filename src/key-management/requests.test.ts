// Goal: key operations run one at a time on a serving leader, and a request id stands for one.
// @module-tag virtual-time
import { expect, test, vi } from "vitest";
import { StrongroomError } from "../base/errors.ts";
import { proposeChange } from "../control/start.ts";
import { fresh } from "../node/testing/harness.ts";
import { doneBefore, KeyRequests } from "./requests.ts";
import { expectRefused, openPair, openSingle } from "./testing/group.ts";

const unreachable = async () => expect.unreachable();

test("requests: an id is refused for another operation, key or purpose", async () => {
  const node = await openSingle();
  const { keys } = node;
  const rotated = fresh();
  const fenced = fresh();
  const rewritten = fresh();
  await keys.rotate(rotated, "log", 0);
  await keys.fence(fenced, 2);
  await keys.startRewrite(rewritten, 2, 0);
  const others = [
    () => keys.rotate(rotated, "storage", 0),
    () => keys.rotate(fenced, "log", 0),
    () => keys.fence(fenced, 1),
    () => keys.retire(fenced, 2),
    () => keys.retire(rewritten, 2),
    () => keys.startRewrite(fenced, 2, 0),
    () => keys.cancelRewrite(rewritten, 2),
  ];
  for (const other of others) await expectRefused(node, other, "ADMIN_REQUEST_ID_REUSED");
  expect((await keys.startRewrite(rewritten, 2, 0)).changed).toBe(false);
});

test("requests: concurrent operations take turns", async () => {
  const { keys } = await openSingle();
  const both = await Promise.all([1, 2].map(() => keys.rotate(fresh(), "log", 0)));
  expect(both.map(({ keyId }) => keyId)).toEqual([4, 5]);
});

test("requests: the caller's wait is bounded", async () => {
  const requests = new KeyRequests((await openSingle()).replica);
  const { promise, resolve } = Promise.withResolvers<void>();
  await expect(requests.exclusive(() => promise, 1)).rejects.toThrow("KEY_OPERATION_TIMEOUT");
  resolve();
});

test("requests: no work begins on a follower, a halted node or a stopping one", async () => {
  const { leader, follower } = await openPair();
  const mutate = ({ replica }: typeof leader) =>
    new KeyRequests(replica).mutate(fresh(), doneBefore("fence"), unreachable);
  await expect(mutate(follower)).rejects.toThrow("NOT_LEADER");
  const requests = new KeyRequests(follower.replica);
  const plan = { stamp: requests.stamp(null), make: () => expect.unreachable() };
  await expect(requests.entry(plan)).rejects.toThrow("NOT_LEADER");
  follower.replica.applier.halt(new Error("the disk is read-only"));
  await expect(mutate(follower)).rejects.toThrow("NODE_HALTED");
  await expect(follower.keys.startRewrite(fresh(), 1, 0)).rejects.toThrow("NODE_HALTED");
  await leader.node.close();
  await expect(mutate(leader)).rejects.toThrow("NODE_STOPPING");
});

test("requests: a single node that cannot save its keyring changes no key", async () => {
  const node = await openSingle();
  node.disk.fail("create", "EROFS", 1, (path) => path.includes("encryption"));
  await expectRefused(node, (id) => node.keys.rotate(id, "log", 0), "GATE_SIDECAR_UNUSABLE");
});

test("requests: a retry is not confirmed while the entry's effects are not durable", async () => {
  const { keys, replica } = await openSingle();
  const request = fresh();
  await keys.rotate(request, "log", 0);
  vi.spyOn(replica.node.keeper, "follow").mockRejectedValue(new Error("the disk is broken"));
  const fenced = fresh();
  await expect(keys.fence(fenced, 2)).rejects.toThrow();
  await expect(keys.fence(fenced, 2)).rejects.toThrow("NODE_HALTED");
  await expect(keys.resync(fresh(), true)).rejects.toThrow("KEY_OPERATION_UNAVAILABLE");
});

test("requests: only an entry that had no effect is proposed again, at most twice", async () => {
  const { replica } = await openSingle();
  const requests = new KeyRequests(replica);
  const make = () => proposeChange({ kind: "enable-log" });
  const plan = { stamp: requests.stamp(null), make, accepted: vi.fn() };
  expect(await requests.entry(plan)).toEqual({ appliedIndex: 1, changed: false });
  expect(plan.accepted).not.toHaveBeenCalled();
  for (const [code, attempts] of [
    ["LOG_WRITE_FAILED", 1],
    ["NODE_ENTRY_REFUSED", 3],
  ] as const) {
    using propose = vi.spyOn(replica, "propose").mockRejectedValue(new StrongroomError(code));
    await expect(requests.entry(plan)).rejects.toThrow(code);
    expect(propose).toHaveBeenCalledTimes(attempts);
  }
});

test("rollback: a copy from before a confirmed key change does not start", async () => {
  const { keys, disk } = await openSingle();
  const old = disk.fork({ kind: "kept" });
  await keys.rotate(fresh(), "log", 0);
  for (const [path, bytes] of disk.contents())
    if (path.endsWith("/data.json")) old.replaceFile(path, bytes);
  await expect(openSingle({}, {}, old)).rejects.toThrow("DATA_DIR_ROLLED_BACK");
});
