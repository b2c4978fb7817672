// Goal: a restored database has no peer key of its original, because that key is a login to it.
// Method: the tests record every wrapped copy of these keys, and search the copy's files for them.
// @module-tag virtual-time
// @module-tag slow
import { expect, onTestFinished, test, vi } from "vitest";
import { keysOfBase } from "../../backup/read/history.ts";
import { thisBuild } from "../../base/feature-level.ts";
import { wrapDek } from "../../control/deks.ts";
import { TestKek } from "../../control/testing/world.ts";
import { checkCertificate, checkChain } from "../../key-management/erasure/certificate.ts";
import { certified, erase, eraseNow, untilState } from "../../key-management/testing/erasing.ts";
import { nodePrimitives } from "../../platform/crypto/node.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../platform/testing/memory-objects.ts";
import { bothLayers } from "../../storage/store/testing/outer-layer.ts";
import { fresh, type TestNode } from "../testing/harness.ts";
import { atIndex, BackupRig, replicaOf, shipped } from "./testing/rig.ts";

function closing(node: TestNode): TestNode {
  onTestFinished(() => node.node.close());
  return node;
}

const peerKeysOf = (node: TestNode) =>
  [...replicaOf(node).control.keys.values()]
    .filter(({ purpose }) => purpose === "peer")
    .sort((one, other) => one.id - other.id);

/** The node's peer keys under `test:a` and `test:b`, which always wrap a key in the same way. */
async function wrappedPeerKeys(original: TestNode): Promise<Buffer[]> {
  const { keystore, keeper } = replicaOf(original).node;
  const keks = ["a", "b"].map((name) => new TestKek(name.charCodeAt(0)));
  const wrapped = peerKeysOf(original).map(({ id: keyId, purpose }) =>
    keystore.lend(keyId, (raw) => wrapDek({ keyId, purpose, raw }, keeper.document.cluster, keks)),
  );
  return (await Promise.all(wrapped)).flat().map(({ bytes }) => Buffer.from(bytes));
}

function filesWith(disk: MemoryDisk, wrapped: readonly Buffer[]): string[] {
  // A control row is encoded as a whole, so a key in it can have any of three alignments.
  const texts = (one: Buffer) => [0, 1, 2].map((at) => one.toString("base64", at, at + 48));
  const forms = wrapped.flatMap((one) => [one, ...texts(one)]);
  return [...bothLayers(disk.contents())]
    .filter(([, bytes]) => forms.some((form) => bytes.includes(form)))
    .map(([path]) => path);
}

test.for([1, 2, 3])(
  "restore: at level %i, no file has a peer key of the original, whatever the restored time",
  { tags: "slow" },
  async (initialLevel) => {
    const rig = new BackupRig(new MemoryObjects());
    const disk = new MemoryDisk();
    const original = closing(await rig.open(disk, {}, { build: { ...thisBuild, initialLevel } }));
    const { keys } = original.node;
    await original.run("set", "k", "v");
    await shipped(original);
    await keys.rotate(fresh(), "peer", 0);
    await keys.fence(fresh(), 5001);
    await replicaOf(original).backup?.takeBase();
    await keys.rotate(fresh(), "peer", 0);
    await shipped(original);
    const wrapped = await wrappedPeerKeys(original);
    expect(filesWith(disk, wrapped).join()).toContain(".segment");
    const [, second, third] = peerKeysOf(original);
    const moments = [second.created - 1, second.created, third.created, third.activated];
    for (const [nth, index] of moments.entries())
      for (const cluster of [false, true]) {
        rig.keks = nth % 2 === 0 ? ["test:a"] : ["test:a", "test:b"];
        const copy = await rig.restore({ target: atIndex(index), cluster });
        expect(filesWith(copy.fork({ kind: "dropped" }), wrapped)).toEqual([]);
      }
  },
);

test("restore: the key of an unfinished rotation stays out of the copy's backup", async () => {
  const rig = new BackupRig(new MemoryObjects());
  const original = closing(await rig.open(new MemoryDisk()));
  await original.run("set", "k", "v");
  await shipped(original);
  vi.spyOn(replicaOf(original).clusterRole, "shareKeyring").mockRejectedValueOnce(
    new Error("etcd"),
  );
  await expect(original.node.keys.rotate(fresh(), "peer", 0)).rejects.toThrow("etcd");
  await shipped(original);
  const own = new BackupRig(new MemoryObjects());
  const copy = closing(await own.open(await rig.restore()));
  await shipped(copy);
  expect(peerKeysOf(copy).map(({ state }) => state)).toEqual(["retired", "retired", "active"]);
  for (const id of [5001, 5002]) expect((await copy.node.keys.proof(id)).clean).toBe(true);
  const backedUp = await own.planned({}, ([{ overview, base }]) =>
    keysOfBase(overview.reader, base),
  );
  expect(backedUp.filter(({ purpose }) => purpose === "peer")).toMatchObject([{ keyId: 5003 }]);
  expect(await own.restored({}, ({ run }) => run("get", "k"))).toBe("$1\r\nv\r\n");
  expect(peerKeysOf(original).map(({ state }) => state)).toEqual(["active", "decrypt-only"]);
});

test("restore: earlier certificates stay valid, and the next one follows them", {
  tags: "slow",
}, async () => {
  const rig = new BackupRig(new MemoryObjects());
  const original = closing(await rig.open(new MemoryDisk()));
  const id = await eraseNow(original, "first:");
  await untilState(original, id, "erased");
  const former = (await original.node.erasure.status("")).publicKey;
  await shipped(original);
  const copy = closing(await rig.openAlone(await rig.restore()));
  expect(peerKeysOf(copy)[0].state).toBe("retired");
  const { publicKey, formerPublicKeys } = await copy.node.erasure.status("");
  expect(formerPublicKeys).toEqual([former]);
  const earlier = checkCertificate(await certified(copy, id), [former]);
  const later = checkCertificate(await certified(copy, await erase(copy, "next:")), [publicKey]);
  checkChain(earlier, later, nodePrimitives.sha256);
});
