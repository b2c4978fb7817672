// Goal: a node never serves another or an empty database in place of the one that its data
// directory held. An operator can allow the change. A crash during a first start never prevents the
// next one.
// Method: whole nodes on an in-memory disk, with files copied, deleted and swapped.
// @module-tag virtual-time
// @module-tag slow

import { expect, test } from "vitest";
import { TestCluster } from "../cluster/testing/nodes.ts";
import { checkDurability } from "../platform/testing/durability.ts";
import { type CrashVariant, MemoryDisk } from "../platform/testing/memory-disk.ts";
import type { NodeOptions } from "../replica/api/api.ts";
import { claimKnown, KnownData } from "./known-database.ts";
import { removeTree } from "./restore/new-directory.ts";
import { stateFolderOf } from "./state-directory.ts";
import { copy, filesBelow, move } from "./testing/folders.ts";
import { openTestNode, smallOptions } from "./testing/harness.ts";

const database = { cluster: Buffer.alloc(16), nodeId: "a", clear: null };
const position = { index: 7, session: "0".repeat(16), digest: "" };
const fates: readonly CrashVariant[] = [{ kind: "kept" }, { kind: "dropped" }];

async function write(disk: MemoryDisk, value: string, options: Partial<NodeOptions> = {}) {
  const { node, run } = await openTestNode(disk, options);
  await run("SET", "who", value);
  await node.close();
}

/** The reply to a client's GET, or the error code of a refused start. */
async function read(disk: MemoryDisk, options: Partial<NodeOptions> = {}): Promise<string> {
  try {
    const { node, run } = await openTestNode(disk, options);
    const reply = await run("GET", "who");
    await node.close();
    return reply;
  } catch (error) {
    return (error as { code: string }).code;
  }
}

function remove(disk: MemoryDisk, directory: string): void {
  for (const path of filesBelow(disk, directory)) disk.unlink(path);
  for (const name of disk.list(directory)) disk.removeDirectory(`${directory}/${name}`);
}

function forget(disk: MemoryDisk, dataDir = "/data"): void {
  const known = KnownData.claim(disk, "/state", dataDir);
  known.forget();
  known.release();
}

for (const encryption of ["on", "off"] as const)
  test(`known: refuses another database until an operator accepts it, ${encryption}`, async () => {
    const disk = new MemoryDisk();
    await write(disk, "victim", { encryption });
    await write(disk, "attacker", { encryption, dataDir: "/other" });
    remove(disk, "/data");
    copy(disk, "/other", "/data");
    const before = disk.contents();
    expect(await read(disk, { encryption })).toBe("DATA_DIR_EXCHANGED");
    expect(disk.contents()).toEqual(before);
    forget(disk);
    expect(await read(disk, { encryption })).toMatch("attacker");
    expect(await read(disk, { encryption })).toMatch("attacker");
  });

test("known: another database is refused even without its keyring file", async () => {
  const disk = new MemoryDisk();
  await write(disk, "victim");
  await write(disk, "attacker", { dataDir: "/other" });
  remove(disk, "/data");
  copy(disk, "/other", "/data");
  disk.unlink("/data/encryption/keys.json");
  expect(await read(disk)).toBe("DATA_DIR_EXCHANGED");
  expect(await read(disk, { rebuildSidecar: true })).toBe("DATA_DIR_EXCHANGED");
});

test("known: an emptied directory is refused, whichever files are left in it", async () => {
  const disk = new MemoryDisk();
  await write(disk, "victim");
  for (const folder of ["store", "log", "encryption"]) remove(disk, `/data/${folder}`);
  expect(await read(disk)).toBe("DATA_DIR_EMPTIED");
  forget(disk);
  // The lock file alone still shows that the directory held a database.
  expect(await read(disk)).toBe("DATA_DIR_EMPTIED");
  remove(disk, "/data");
  expect(await read(disk)).toBe("$-1\r\n");
  remove(disk, "/data");
  expect(await read(disk)).toBe("DATA_DIR_EMPTIED");
});

test("known: ignoring the keyring file does not make an emptied directory a new one", async () => {
  const disk = new MemoryDisk();
  await write(disk, "victim");
  for (const folder of ["store", "log"]) remove(disk, `/data/${folder}`);
  disk.replaceFile("/data/encryption/keys.json", Buffer.from("{}"));
  expect(await read(disk, { rebuildSidecar: true })).toBe("DATA_DIR_EMPTIED");
});

test("known: a missing data directory is refused at every start, until it returns", async () => {
  const disk = new MemoryDisk();
  await write(disk, "first");
  move(disk, "/data", "/volume");
  for (const _ of [1, 2]) expect(await read(disk)).toBe("DATA_DIR_EMPTIED");
  expect(disk.status("/data")).toBe(null);
  move(disk, "/volume", "/data");
  expect(await read(disk)).toMatch("first");
  move(disk, "/data", "/volume");
  forget(disk);
  expect(await read(disk)).toBe("$-1\r\n");
});

test("known: a member whose volume is missing founds nothing, alone or in a new etcd", async () => {
  const cluster = new TestCluster();
  await (await cluster.open("a")).node.close();
  const disk = cluster.disks.get("a") as MemoryDisk;
  move(disk, "/data", "/volume");
  expect(await read(disk)).toBe("DATA_DIR_EMPTIED");
  const emptied = new TestCluster();
  emptied.disks.set("a", disk);
  const alarms: string[] = [];
  const alarm = (_: string, detail: string): void => void alarms.push(detail);
  const starting = emptied.open("a", {}, { alarm, stopping: () => alarms.length > 0 });
  await expect(starting).rejects.toThrow("NODE_STOPPING");
  expect(alarms.join()).toContain("mount its volume");
});

test("known: a disposable directory that was deleted is created again, with an alarm", async () => {
  const disk = new MemoryDisk();
  await write(disk, "first");
  await write(disk, "other", { dataDir: "/other" });
  copy(disk, "/data", "/saved");
  remove(disk, "/data");
  disk.removeDirectory("/data");
  // A refused start does not change which database is accepted.
  expect(await read(disk, { keks: [], isDisposable: true })).toBe("KEK_NOT_CONFIGURED");
  copy(disk, "/other", "/data");
  expect(await read(disk)).toBe("DATA_DIR_EXCHANGED");
  remove(disk, "/data");
  disk.removeDirectory("/data");
  const { node, run, alarms } = await openTestNode(disk, { isDisposable: true });
  expect(await run("GET", "who")).toBe("$-1\r\n");
  await node.close();
  expect(alarms.join()).toMatch(/^data-dir-gone: \/data held cluster [0-9a-f]{32}$/);
  remove(disk, "/data");
  copy(disk, "/saved", "/data");
  expect(await read(disk)).toBe("DATA_DIR_EXCHANGED");
});

test("known: an old copy is refused under any path, until an operator accepts it", async () => {
  const disk = new MemoryDisk();
  await write(disk, "old");
  copy(disk, "/data", "/saved");
  await write(disk, "new");
  remove(disk, "/data");
  copy(disk, "/saved", "/data");
  expect(await read(disk)).toBe("DATA_DIR_ROLLED_BACK");
  for (const _ of [1, 2])
    expect(await read(disk, { dataDir: "/saved" })).toBe("DATA_DIR_ROLLED_BACK");
  copy(disk, "/saved", "/accepted");
  forget(disk, "/accepted");
  expect(await read(disk, { dataDir: "/accepted" })).toMatch("old");
  expect(await read(disk, { stateDir: "/elsewhere" })).toMatch("old");
});

test("known: the newest data may move, and copies from before the move become old", async () => {
  const disk = new MemoryDisk();
  await write(disk, "old");
  copy(disk, "/data", "/saved");
  move(disk, "/data", "/moved");
  await write(disk, "new", { dataDir: "/moved" });
  expect(await read(disk, { dataDir: "/saved" })).toBe("DATA_DIR_ROLLED_BACK");
  copy(disk, "/saved", "/data");
  expect(await read(disk)).toBe("DATA_DIR_ROLLED_BACK");
  removeTree(disk, "/data");
  move(disk, "/moved", "/data");
  expect(await read(disk)).toMatch("new");
});

test("known: a copy that has been served does not affect its original", async () => {
  const disk = new MemoryDisk();
  await write(disk, "original");
  copy(disk, "/data", "/clone");
  await write(disk, "clone", { dataDir: "/clone" });
  expect(await read(disk)).toMatch("original");
  move(disk, "/data", "/moved");
  expect(await read(disk, { dataDir: "/moved" })).toMatch("original");
});

test("known: a copy does not affect an original whose record has no position", async () => {
  const disk = new MemoryDisk();
  await write(disk, "original");
  const known = KnownData.claim(disk, "/state", "/data");
  known.forgetPosition();
  known.release();
  copy(disk, "/data", "/clone");
  await write(disk, "clone", { dataDir: "/clone" });
  expect(await read(disk)).toMatch("original");
});

test("known: an old copy may run beside its original, but not in its place", async () => {
  const disk = new MemoryDisk();
  await write(disk, "old", { clientPorts: [1] });
  copy(disk, "/data", "/saved");
  await write(disk, "new", { clientPorts: [1, 2] });
  const readAt = (...clientPorts: number[]) => read(disk, { dataDir: "/saved", clientPorts });
  expect(await readAt(2, 3)).toBe("DATA_DIR_ROLLED_BACK");
  move(disk, "/data", "/volume");
  expect(await readAt(3)).toBe("DATA_DIR_ROLLED_BACK");
  move(disk, "/volume", "/data");
  expect(await readAt(3)).toMatch("old");
});

test("known: a start without a writable state directory is refused", async () => {
  const disk = new MemoryDisk();
  disk.fail("makeDirectory", "EROFS", 1, (path) => path.startsWith("/state"));
  expect(await read(disk)).toBe("STATE_DIR_UNUSABLE");
  disk.fail("rename", "ENOSPC", 1, (path) => path.startsWith("/state"));
  expect(await read(disk)).toBe("STATE_DIR_UNUSABLE");
  expect(disk.list("/data")).toEqual([]);
  expect(await read(disk, { stateDir: "/data/state" })).toBe("STATE_DIR_UNUSABLE");
  expect(disk.list("/data")).toEqual([]);
});

test("known: a disk without room for the text in the lock file still serves", async () => {
  const disk = new MemoryDisk();
  disk.fail("write", "ENOSPC", 1, (path) => path === "/data/lock");
  expect(await read(disk)).toBe("$-1\r\n");
  expect(disk.status("/data/lock")?.bytes).toBe(0);
  expect(await read(disk)).toBe("$-1\r\n");
  expect(disk.status("/data/lock")?.bytes).toBeGreaterThan(0);
});

test("known: after a crash at any operation of a first start, the next one serves", {
  tags: "slow",
}, async () => {
  for (let stop = 1; ; stop++) {
    const disk = new MemoryDisk();
    disk.stopAfter(stop);
    const served = await write(disk, "first").then(
      () => true,
      () => false,
    );
    if (served && !disk.crashed) break;
    disk.crash(fates[stop % 2]);
    expect(await read(disk), `operation ${stop}`).toMatch(/^\$/);
    for (const folder of ["store", "log", "encryption"]) remove(disk, `/data/${folder}`);
    expect(await read(disk), `operation ${stop}`).toBe("DATA_DIR_EMPTIED");
  }
});

test("known: each change of the record is atomic and durable", () => {
  const steps: [change: (known: KnownData) => unknown, state: string][] = [
    [() => {}, ",false,"],
    [(known) => known.begin(database), "a,false,"],
    [(known) => known.confirm(database), "a,true,"],
    [(known) => known.notePosition(position), "a,true,7"],
    [(known) => known.forgetPosition(), "a,true,"],
    [(known) => known.forget(), ",false,"],
  ];
  return checkDurability({
    disk: new MemoryDisk(),
    async run(disk, acknowledge) {
      const known = KnownData.claim(disk, "/state", "/data");
      for (const [n, [change]] of steps.entries()) {
        await change(known);
        acknowledge(n);
      }
    },
    check(found, { acknowledged }) {
      const known = KnownData.claim(found, "/state", "/data");
      const allowed = steps.slice(acknowledged, acknowledged + 2).map(([, state]) => state);
      expect([known.nodeId, known.isEmptied, known.position?.index].join()).toBeOneOf(allowed);
    },
  });
});

test("known: no database is created where directories cannot be synced", async () => {
  expect(await read(new MemoryDisk({ noDirectorySync: true }))).toBe("DIRECTORY_FSYNC_UNSUPPORTED");
});

/** A record of `database` at `position`, which is not locked. */
async function recorded() {
  const disk = new MemoryDisk();
  const claim = () => KnownData.claim(disk, "/state", "/data");
  const known = claim();
  known.confirm(database);
  await known.notePosition(position);
  known.release();
  return { disk, claim, known, path: `${stateFolderOf("/state", "/data")}/data.json` };
}

test("record: each invalid field is refused, and leaves no lock behind", async () => {
  const { disk, claim, path } = await recorded();
  const valid = disk.readFile(path).toString();
  const edited = [
    { version: 2 },
    { cluster: "00" },
    { nodeId: 1 },
    { new: undefined },
    { encrypted: undefined },
    { position: null },
    { position: { ...position, index: 0 } },
    { position: { ...position, index: 1.5 } },
    { position: { ...position, session: "0" } },
  ].map((change) => JSON.stringify({ ...JSON.parse(valid), ...change }));
  for (const text of [...edited, "{", "null", valid.padEnd(64 * 1024 + 1)]) {
    disk.replaceFile(path, Buffer.from(text));
    expect(claim, text.trim()).toThrow("STATE_RECORD_DAMAGED");
  }
  const forgetting = KnownData.claim(disk, "/state", "/data", true);
  forgetting.forget();
  forgetting.release();
  expect(disk.status(path)).toBeNull();
  disk.makeDirectory(path);
  expect(claim).toThrow("STATE_RECORD_DAMAGED");
});

test("record: a database that has been encrypted is refused without its keys", () => {
  const known = KnownData.claim(new MemoryDisk(), "/state", "/data");
  const plain = { ...database, clear: {} };
  known.confirm(plain);
  known.confirm(database);
  expect(() => known.confirm(plain)).toThrow(/DATA_DIR_EXCHANGED.*without encryption/);
});

test("record: its position only advances, and only while it is locked", async () => {
  const { claim, known: released } = await recorded();
  await released.notePosition({ ...position, index: 8 });
  const known = claim();
  await known.notePosition({ ...position, index: 6 });
  expect(known.position).toEqual(position);
});

test("record: a start that cannot update it leaves no lock behind", async () => {
  const { disk, claim } = await recorded();
  disk.fail("rename", "ENOSPC");
  expect(() => claimKnown(disk, { ...smallOptions, isDisposable: true }, () => {})).toThrow(
    "STATE_DIR_UNUSABLE",
  );
  expect(claim).not.toThrow();
});

test("record: it follows the id of a member, which changes with a new disk", async () => {
  const known = (await recorded()).claim();
  known.confirm({ ...database, nodeId: "new", generation: 1 });
  expect(known.nodeId).toBe("new");
});
