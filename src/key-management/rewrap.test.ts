// Goal: after a change of the KEKs, every node and the backup can still be opened, and a removed
// KEK opens nothing.
// Method: each test violates one precondition, for both ways to remove a KEK.
// @module-tag virtual-time
// @module-tag slow

import { describe, expect, test, vi } from "vitest";
import { caughtUp } from "../backup/write/testing/rig.ts";
import { StrongroomError } from "../base/errors.ts";
import { wrappedKeysPerKeyMax } from "../formats/codec/wrapped-keys.ts";
import { fresh } from "../node/testing/harness.ts";
import { MemoryObjects } from "../platform/testing/memory-objects.ts";
import { pause, until } from "../platform/testing/wait.ts";
import { hasUnknownBackup } from "./backup-keys.ts";
import { addMemberFileJob, alignMemberFiles } from "./member-files.ts";
import {
  expectRefused,
  type KeyNode,
  openPair,
  openSingle,
  placesOf,
  storeValue,
} from "./testing/group.ts";
import { Providers } from "./testing/providers.ts";

const hasOldCopies = async (node: KeyNode): Promise<boolean> =>
  (await placesOf(node, 1)).some((place) => /older control records|log entries/.test(place));

async function openWithBackup() {
  const destination = new MemoryObjects();
  const node = await openSingle({}, { destination });
  await storeValue(node);
  await caughtUp(node);
  return { node, destination, backup: node.replica.backup ?? expect.unreachable() };
}

/** Gives a node the member file of a machine with its own etcd. */
function addMemberFile({ replica }: KeyNode, voters: string[]) {
  const file = { voters, learners: [] as string[], wrapped: { "test:a": "old" } };
  const update = async (change: object) => void Object.assign(file, change);
  const machine = { file, update, wrap: async () => "new" };
  Object.assign(replica.node.cluster as object, { machine });
  return machine;
}

describe.each(["remove", "replace"])("%s a KEK", (how) => {
  const drop = ({ keys }: KeyNode, id: string, ignoreBackup = false, kekId = "test:a") =>
    how === "remove"
      ? keys.removeKek(id, kekId, ignoreBackup)
      : keys.replaceKek(id, kekId, "test:b", ignoreBackup);
  const expectKept = (node: KeyNode, error: string | RegExp) =>
    expectRefused(node, (id) => drop(node, id), error);

  test("refused if it is unknown, or if the other one returns a different key", async () => {
    const node = await openSingle();
    await expectRefused(node, (id) => drop(node, id, false, "test:z"), "KEK_NOT_IN_USE");
    const wrong = Buffer.alloc(32, 1);
    node.kek("test:b").unwrap = async () => wrong;
    await expectKept(node, how === "remove" ? "KEY_LAST_WRAP" : "KEY_WRAP_DAMAGED");
    expect(wrong).toEqual(Buffer.alloc(32));
  });

  test("refused if a follower has no other, or is down", async () => {
    const { cluster, leader, follower } = await openPair({}, { keks: ["test:a"] });
    await expectKept(leader, /MEMBER_INCAPABLE.*b: it has none of the KEKs/);
    await cluster.kill(follower);
    await expectKept(leader, /KEY_NODE_DOWN.*node b/);
  });

  test("refused until every machine can open its member file with another", async () => {
    const { leader, follower } = await openPair();
    const [own, other] = [leader, follower].map((node) => addMemberFile(node, ["a", "b"]));
    for (const machines of [own.file.voters, own.file.learners]) {
      machines.push("c");
      await expectKept(leader, /KEY_NODE_DOWN.*machine c/);
      machines.pop();
    }
    vi.spyOn(other, "wrap").mockRejectedValueOnce(new StrongroomError("KEK_DENIED"));
    await expectKept(leader, "KEK_DENIED");
    expect(own.file.wrapped).toEqual({ "test:a": "old", "test:b": "new" });
    await drop(leader, fresh());
    for (const { file } of [own, other]) expect(file.wrapped).toEqual({ "test:b": "new" });
  });

  test("refused while the backup cannot be examined, unless it is to be ignored", async () => {
    const { node, destination } = await openWithBackup();
    destination.fault = () => "refused";
    await expectKept(node, "BACKUP_NEEDS_KEK");
    destination.fault = () => null;
    await node.node.close();
    const without = await openSingle({}, {}, node.disk);
    await expectKept(without, /BACKUP_NEEDS_KEK.*without the --backup/);
    await expect(without.keys.pruneBackup(0)).rejects.toThrow("BACKUP_NOT_CONFIGURED");
    expect((await without.keys.proof(1)).unchecked.join()).toContain("without --backup");
    const { databases } = without.replica;
    const inEntry = { backup: null, databases, machine: { midEntry: true } };
    expect(hasUnknownBackup(inEntry as never)).toBe(true);
    expect((await drop(without, fresh(), true)).changed).toBe(true);
  });

  test("it fails while the backup or the group's document has the old copies", async () => {
    const { node, backup } = await openWithBackup();
    const request = fresh();
    const follow = vi
      .spyOn(backup, "followKeyring")
      .mockRejectedValue(new StrongroomError("KEK_DENIED"));
    await expect(drop(node, request)).rejects.toThrow(/CLEARING_INCOMPLETE.*in the backup/);
    follow.mockRestore();
    using _share = vi
      .spyOn(node.replica.clusterRole, "shareKeyring")
      .mockRejectedValue(new Error("etcd"));
    await expect(drop(node, request)).rejects.toThrow("etcd");
  });

  test("it is closed, and no node keeps the copies that it wrapped", async () => {
    const { leader, follower } = await openPair();
    await storeValue(leader, follower);
    await drop(leader, fresh());
    expect(leader.keys.keyring().keks.map(({ id }) => id)).toEqual(["test:b"]);
    expect(await hasOldCopies(leader)).toBe(false);
    expect(await hasOldCopies(follower)).toBe(false);
  });

  test("it does not succeed while a follower that has died during it needs the KEK", async () => {
    const { cluster, leader, follower } = await openPair();
    const propose = leader.replica.propose.bind(leader.replica);
    vi.spyOn(leader.replica, "propose").mockImplementationOnce(async (...all) => {
      await cluster.kill(follower);
      return propose(...all);
    });
    for (const _ of ["first", "repeated"])
      await expect(drop(leader, fresh())).rejects.toThrow(/KEK_REMOVAL_INCOMPLETE.*node b/);
    const returned = await cluster.open(
      "b",
      { keks: ["test:a", "test:b"] },
      { openKek: new Providers().open },
    );
    await drop(leader, fresh());
    expect(String(cluster.disks.get("b")?.readFile("/data/encryption/keys.json"))).not.toContain(
      "test:a",
    );
    await returned.node.close();
  });

  test("it does not succeed while a follower declines to confirm it", async () => {
    const { leader, follower } = await openPair();
    const served: Map<string, unknown> = Reflect.get(follower.replica.node.peers, "served");
    served.delete("confirm-kek-removal");
    await expect(drop(leader, fresh())).rejects.toThrow(/KEK_REMOVAL_INCOMPLETE.*node b/);
  });

  test("a follower repeats a failed purge, despite a partition and a fence", async () => {
    const { cluster, leader, follower } = await openPair();
    await leader.keys.rotate(fresh(), "log", 0);
    await storeValue(leader, follower);
    const clear = vi
      .spyOn(follower.replica.store.compactor, "clearControls")
      .mockResolvedValue([1]);
    await expect(drop(leader, fresh())).rejects.toThrow(/KEK_REMOVAL_INCOMPLETE.*node b/);
    await leader.keys.fence(fresh(), 2);
    await pause(5000);
    expect(clear.mock.lastCall).toEqual(clear.mock.calls[0]);
    cluster.peers.unreachable.add("a");
    clear.mockRestore();
    await until(async () => !(await hasOldCopies(follower)));
  });

  test("a retry completes a failed purge", async () => {
    const node = await openSingle();
    await storeValue(node);
    const request = fresh();
    vi.spyOn(node.replica.store.compactor, "clearControls").mockResolvedValueOnce([1]);
    await expect(drop(node, request)).rejects.toThrow("CLEARING_INCOMPLETE");
    expect(await hasOldCopies(node)).toBe(true);
    await drop(node, request);
    expect(await hasOldCopies(node)).toBe(false);
    expect((await drop(node, fresh())).changed).toBe(false);
  });
});

test("remove a KEK: after a lockout, a restart keeps the log that the backup needs", async () => {
  const { node, destination } = await openWithBackup();
  await node.keys.removeKek(fresh(), "test:a");
  destination.fault = () => "down";
  await node.keys.rotate(fresh(), "log", 0);
  await node.keys.fence(fresh(), 2);
  const { first } = node.replica.log;
  const disk = node.disk.fork({ kind: "kept" });
  await node.node.close();
  const restarted = await openSingle({ keks: ["test:b"] }, { destination }, disk);
  await pause(40_000);
  expect(restarted.replica.log.first).toBe(first);
});

describe("replace a KEK by a new one, which leaves the number of copies unchanged", () => {
  async function openWithNewKek() {
    const pair = await openPair({ keks: ["test:a"] });
    const { leader } = pair;
    const configure = ({ keys }: KeyNode) => keys.configureKeks(["test:a", "test:b"]);
    await configure(leader);
    const expectKept = (error: RegExp) =>
      expectRefused(leader, (id) => leader.keys.replaceKek(id, "test:a", "test:b"), error);
    return { ...pair, configure, expectKept };
  }

  test("refused if a follower lacks the new one, or is down", async () => {
    const { cluster, follower, expectKept } = await openWithNewKek();
    await expectKept(/MEMBER_INCAPABLE.*b: it has none of the KEKs/);
    await cluster.kill(follower);
    await expectKept(/KEY_NODE_DOWN.*node b/);
  });

  test("refused if a machine cannot rewrap its member file", async () => {
    const { leader, follower, configure, expectKept } = await openWithNewKek();
    await configure(follower);
    addMemberFile(leader, ["a", "b", "c"]);
    await expectKept(/KEY_NODE_DOWN.*machine c/);
  });
});

describe.each(["decrypt-only", "fenced"])("a %s key", (state) => {
  async function openWithOldKey() {
    const node = await openSingle();
    await node.keys.rotate(fresh(), "storage", 0);
    if (state === "fenced") await node.keys.fence(fresh(), 1);
    const row = node.replica.control.keys.get(1) ?? expect.unreachable();
    expect(row.state).toBe(state);
    return { node, row };
  }

  test("it keeps its last working copy, even if all other keys have two", async () => {
    const { node, row } = await openWithOldKey();
    const other = node.kek("test:b");
    const unwrap = other.unwrap.bind(other);
    other.unwrap = async (wrapped, ...rest) => {
      const isOld = row.wrappedKeys.some(({ bytes }) => Buffer.compare(bytes, wrapped) === 0);
      return isOld ? Buffer.alloc(32, 1) : unwrap(wrapped, ...rest);
    };
    await expectRefused(node, (id) => node.keys.removeKek(id, "test:a"), /KEY_LAST_WRAP.*key 1,/);
  });

  test("it follows each change of the KEKs", async () => {
    const { node, row } = await openWithOldKey();
    await node.keys.configureKeks(["test:a", "test:b", "test:c", "test:d"]);
    await node.keys.addKek(fresh(), "test:c");
    await node.keys.replaceKek(fresh(), "test:b", "test:d");
    await node.keys.removeKek(fresh(), "test:a");
    expect(row.wrappedKeys.map(({ kekId }) => kekId)).toEqual(["test:c", "test:d"]);
  });
});

test("remove a KEK: refused if it is the only one of a new key", async () => {
  const node = await openSingle();
  await node.keys.rotate(fresh(), "log", 0, ["test:b"]);
  await expectRefused(node, (id) => node.keys.removeKek(id, "test:a"), /KEY_LAST_WRAP.*key 4/);
});

test("remove a KEK: its copies leave the log, even if they were never flushed", async () => {
  const node = await openSingle();
  await node.keys.removeKek(fresh(), "test:a");
  expect(await hasOldCopies(node)).toBe(false);
});

test("add a KEK: refused beyond the limit", async () => {
  const keks = Array.from({ length: wrappedKeysPerKeyMax }, (_, n) => `test:${n}`);
  const node = await openSingle({ keks });
  await node.keys.configureKeks([...keks, "test:z"]);
  await expectRefused(node, (id) => node.keys.addKek(id, "test:z"), "KEKs are allowed");
});

test("replace a KEK: by itself, it wraps every key again and stays open", async () => {
  const node = await openSingle();
  const wrap = vi.spyOn(node.kek("test:a"), "wrap");
  await node.keys.replaceKek(fresh(), "test:a", "test:a");
  expect(wrap).toHaveBeenCalledTimes(4);
  expect(node.keys.keyring().keks).toHaveLength(2);
});

test("reload: a node that must lock refuses a KEK that cannot be revoked", async () => {
  const { keys } = await openSingle({ lockWithoutKekMs: 300_000 });
  await expect(keys.configureKeks(["test:a", "env:KEK"])).rejects.toThrow("CONFIG_INVALID");
});

test("remove a KEK: refused if the other one exists only in memory", async () => {
  const node = await openSingle();
  node.replica.node.kekSet.keks[1].confirm = () => {
    throw new StrongroomError("KEK_MISSING");
  };
  await expectRefused(node, (id) => node.keys.removeKek(id, "test:a"), "KEY_LAST_WRAP");
});

test("member file: it keeps the copy of a failing KEK, and needs the current keyring", async () => {
  const { leader } = await openPair();
  const { replica } = leader;
  const machine = addMemberFile(leader, ["a", "b"]);
  vi.spyOn(machine, "wrap").mockRejectedValueOnce(new StrongroomError("KEK_DENIED"));
  addMemberFileJob(replica);
  await until(() => leader.alarms.join().includes("member-file-failed"));
  expect(machine.file.wrapped).toEqual({ "test:a": "old", "test:b": "new" });
  const ahead = { node: replica.node, control: { keyringIndex: 99 } };
  await expect(alignMemberFiles(ahead as typeof replica)).rejects.toThrow("PEER_BEHIND");
});
