// Goal: a start is refused if the keyring file, the store, the log and the settings do not fit, and
// a node that has stopped holds no keys.
// Method: each case violates one condition, and expects the error of that very check.
// @module-tag virtual-time
// @module-tag slow

import { expect, test, vi } from "vitest";
import {
  backupDeps,
  backupOptions,
  caughtUp,
  openWithBackup,
} from "../backup/write/testing/rig.ts";
import type { LogIndex } from "../base/brand.ts";
import { thisBuild } from "../base/feature-level.ts";
import { TestCluster } from "../cluster/testing/nodes.ts";
import { encodeKeyringFile } from "../control/keyring-file.ts";
import type { ControlState } from "../control/state.ts";
import { Keystore } from "../crypto/keystore.ts";
import { PhysicalKeys } from "../crypto/physical-keys.ts";
import { logDigestOf } from "../formats/codec/log-entry.ts";
import { openPair, openSingle, storeValue } from "../key-management/testing/group.ts";
import { Providers } from "../key-management/testing/providers.ts";
import { nodePrimitives } from "../platform/crypto/node.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../platform/testing/memory-objects.ts";
import { pause } from "../platform/testing/wait.ts";
import { folders } from "../replica/files/data-directory.ts";
import { LogSession } from "../replica/propose/log-session.ts";
import { checkLogMatchesStore, checkPosition } from "./checks.ts";
import { attachToNewLog } from "./convert.ts";
import { requireData } from "./directory-kind.ts";
import { SharedDocument } from "./group-document.ts";
import { checkKnown, KnownData } from "./known-database.ts";
import { withStoppedNode } from "./open.ts";
import { smallOptions } from "./testing/harness.ts";

test("refused: settings under which the node would not lock, erase or skip as asked", async () => {
  for (const setting of [{ lockWithoutKekMs: 60_000 }, { eraseWithinMs: 60_000 }]) {
    const disk = new MemoryDisk();
    await expect(openSingle({ ...setting, encryption: "off" }, {}, disk)).rejects.toThrow(
      "CONFIG_INVALID",
    );
    expect(disk.status("/data")).toBeNull();
  }
  await expect(openSingle({ skipEntry: 99 })).rejects.toThrow("KEY_SKIP_REFUSED");
  await expect(openSingle({ eraseWithinMs: 1999 })).rejects.toThrow("ERASE_DEADLINE_SHORT");
});

test("refused: the keyring file of another node, or of a newer version", async () => {
  const node = await openSingle();
  await storeValue(node);
  const { keeper, macs } = node.replica.node;
  const copyWith = (change: object): MemoryDisk => {
    const disk = node.disk.fork({ kind: "kept" });
    disk.replaceFile(
      "/data/encryption/keys.json",
      encodeKeyringFile({ ...keeper.document, ...change }, macs),
    );
    return disk;
  };
  await expect(openSingle({}, {}, copyWith({ nodeId: "other" }))).rejects.toThrow(
    "SIDECAR_OTHER_NODE",
  );
  // The store of a newer version may look corrupted.
  const newer = copyWith({ featureLevel: thisBuild.levelMax + 1 });
  for (const name of newer.list("/data/store"))
    if (name.endsWith(".segment")) newer.unlink(`/data/store/${name}`);
  await expect(openSingle({}, {}, newer)).rejects.toThrow("FEATURE_LEVEL_UNSUPPORTED");
});

test("refused: a directory of the other kind, or of an unfinished restore", async () => {
  const { leader } = await openPair();
  await expect(openSingle({}, {}, leader.disk.fork({ kind: "kept" }))).rejects.toThrow(
    "DATA_DIR_OF_MEMBER",
  );
  const single = (await openSingle({ nodeId: "a" })).disk.fork({ kind: "kept" });
  const cluster = new TestCluster();
  cluster.disks.set("a", single);
  await expect(cluster.open("a")).rejects.toThrow("DATA_DIR_OF_SINGLE_NODE");
  single.replaceFile(`/data/${folders.restoring}`, Buffer.alloc(0));
  await expect(openSingle({}, {}, single)).rejects.toThrow("RESTORE_UNFINISHED");
});

test("refused: a member whose required backup destination is down", async () => {
  const destination = new MemoryObjects();
  destination.fault = () => "down";
  const { cluster } = await openPair();
  const deps = { destination, openKek: new Providers().open };
  const join = (backupRequired: boolean) =>
    cluster.open("c", { keks: ["test:a"], backupRequired }, deps);
  await expect(join(true)).rejects.toThrow("DESTINATION_UNREACHABLE");
  await (await join(false)).node.close();
});

test("refused: starting or attaching a copy that is older than its backup", async () => {
  const disk = new MemoryDisk();
  const destination = new MemoryObjects();
  await (await openWithBackup(disk, destination)).node.close();
  const old = disk.fork({ kind: "kept" });
  await (await openWithBackup(disk, destination)).node.close();
  await expect(openWithBackup(old, destination)).rejects.toThrow("BACKUP_AHEAD");
  const attaching = withStoppedNode(
    { ...smallOptions, ...backupOptions },
    { ...backupDeps(destination), disk: old },
    (stopped) => attachToNewLog(stopped, new TestCluster().storage.connect(Date.now)),
  );
  await expect(attaching).rejects.toThrow("BACKUP_AHEAD");
});

test.for(["outdated", "running"])(
  "refused: a copy that comes from another destination, if it is %s beside its original",
  async (kind) => {
    const disk = new MemoryDisk();
    const destination = new MemoryObjects();
    const original = await openWithBackup(disk, destination);
    await caughtUp(original);
    const copy = disk.fork({ kind: "kept" });
    if (kind === "outdated") await original.run("set", "k", "v");
    if (kind === "outdated") await original.node.close();
    await (await openWithBackup(copy, new MemoryObjects())).node.close();
    await pause(11_000);
    await expect(openWithBackup(copy, destination)).rejects.toThrow("BACKUP_AHEAD");
  },
);

test.each([
  [1, 4, "NODE_LOG_BEHIND"],
  [7, 9, "NODE_LOG_GAP"],
  [5, 9, "NODE_LOG_FOREIGN"],
])("refused: another log with the entries %i to %i for a store at 5", async (first, last, code) => {
  const follow = (index: LogIndex) => [{ index, entry: Buffer.alloc(100) }];
  const log = { first: first as LogIndex, last: last as LogIndex, follow };
  const durable = { appliedIndex: 5, logDigest: Buffer.alloc(32) };
  await expect(checkLogMatchesStore(log, durable, nodePrimitives.sha256)).rejects.toThrow(code);
});

test("refused: a state directory that is in use, exposed, or knows another database", () => {
  const disk = new MemoryDisk();
  const claim = () => KnownData.claim(disk, "/state", "/data");
  claim().confirm({ cluster: Buffer.alloc(16), nodeId: "a", clear: null });
  expect(claim).toThrow("DATA_DIR_IN_USE");
  const other = { cluster: Buffer.alloc(16, 1), clear: null };
  expect(() => checkKnown(disk, { stateDir: "/state", dataDir: "/data" }, other)).toThrow(
    "DATA_DIR_EXCHANGED",
  );
  const exposed = { ...disk.status("/state")!, mode: 0o720 };
  vi.spyOn(disk, "status").mockReturnValue(exposed);
  expect(claim).toThrow("writable by other users");
});

test("stop: no keystore, session or index key of a founder or a member stays open", async () => {
  using add = vi.spyOn(Keystore.prototype, "add");
  using sessions = vi.spyOn(LogSession.prototype, "dispose");
  using indexKeys = vi.spyOn(PhysicalKeys.prototype, "dispose");
  const { leader, follower } = await openPair();
  const shared = new SharedDocument(follower.replica.node);
  using derive = vi.spyOn(Keystore.prototype, "macKey");
  const document = (await shared.read()) ?? expect.unreachable();
  expect(derive.mock.results.at(-1)?.value).toEqual(Buffer.alloc(32));
  expect(await shared.take({ ...document, appliedIndex: 99 })).toBe(true);
  sessions.mockClear();
  for (const { node } of [follower, leader]) await node.close();
  expect((add.mock.contexts as Keystore[]).flatMap((keystore) => keystore.list())).toEqual([]);
  expect(sessions.mock.contexts).toContain(follower.replica.session);
  expect(indexKeys).toHaveBeenCalled();
});

test("refused: an unflushed log with another entry at the recorded position", async () => {
  const { sha256 } = nodePrimitives;
  const state = { starts: { contains: () => false }, deps: { sha256 } } as unknown as ControlState;
  const known = {
    index: 7,
    session: "",
    digest: logDigestOf(Buffer.alloc(100, 1), sha256).toString("hex"),
  };
  const check = (fill: number) => {
    const follow = (index: LogIndex) => [{ index, entry: Buffer.alloc(100, fill) }];
    return checkPosition(known, { first: 1 as LogIndex, last: 9 as LogIndex, follow }, state, 5);
  };
  await check(1);
  await expect(check(2)).rejects.toThrow("DATA_DIR_ROLLED_BACK");
});

test("refused: offline work on a store that a snapshot has only partly replaced", async () => {
  const { disk } = await openSingle();
  requireData(disk, "/data");
  disk.replaceFile(`/data/${folders.incoming}`, Buffer.alloc(0));
  expect(() => requireData(disk, "/data")).toThrow("DATA_DIR_INCOMPLETE");
});
