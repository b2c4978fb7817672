// Goal: the search finds old entries and keyrings anywhere in etcd's files, and nothing else.
// Method: files with etcd's names, which contain keys from the real encoder.
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { encodeDocument } from "../../cluster/keyring/document.ts";
import { moveToKeystore } from "../../control/deks.ts";
import { planFirstKeys } from "../../control/planning.ts";
import { TestKek, testRandom } from "../../control/testing/world.ts";
import { Keystore } from "../../crypto/keystore.ts";
import { nodePrimitives as primitives } from "../../platform/crypto/node.ts";
import { GroupKeys } from "../../storage/log/etcd/format/keys.ts";
import { EtcdFiles } from "./etcd-files.ts";

const keys = new GroupKeys("/strongroom/0");
const keks = [new TestKek(7)];
const { document, deks } = await planFirstKeys({ random: testRandom(1), keks, nodeId: "a" });
const keystore = new Keystore(primitives);
moveToKeystore(deks, keystore);
const keyringAt = (appliedIndex: number): Buffer =>
  encodeDocument({ ...document, appliedIndex }, { root: "/r", group: 0 }, { keystore, primitives });
const old = keys.entry(99);
const current = Buffer.concat([keys.entry(0), keys.entry(100), keyringAt(100), keyringAt(1000)]);

function filesWith(changed: Record<string, Buffer>) {
  const top = mkdtempSync(join(tmpdir(), "etcd-files-"));
  onTestFinished(() => rmSync(top, { recursive: true }));
  const all = { "wal/0-0.wal": current, "wal/1-9.wal": current, "snap/db": current, ...changed };
  for (const [name, bytes] of Object.entries(all)) {
    mkdirSync(dirname(join(top, name)), { recursive: true });
    writeFileSync(join(top, name), bytes);
  }
  const files = new EtcdFiles(top);
  const search = async (scope: "all" | "database" = "all") =>
    (await files.search({ index: 100, scope }))?.kind;
  return { top, search };
}

test.each([
  ["nothing old", {}, undefined],
  ["an entry", { "wal/1-9.wal": old, "wal/0-0.wal": old }, "open-wal"],
  ["a part", { "wal/0-0.wal": keys.part(99, 1, 0) }, "closed-wal"],
  ["a keyring", { "snap/db": keyringAt(99) }, "database"],
  ["a received snapshot", { "snap/9.snap.db": old }, "other"],
  ["two reads", { "snap/db": Buffer.concat([Buffer.alloc(2 ** 20 - 20), old]) }, "database"],
])("etcd's files: %s", async (_, changed, kind) => {
  expect(await filesWith(changed).search()).toBe(kind);
});

test("etcd's files: a deleted file is forgotten, and a repair's copy is deleted", async () => {
  const { top, search } = filesWith({ "wal/0-0.wal": old, "wal/0-0.wal.broken": old });
  expect([await search(), await search("database")]).toEqual(["closed-wal", undefined]);
  rmSync(join(top, "wal/0-0.wal"));
  expect(await search()).toBeUndefined();
  expect(existsSync(join(top, "wal/0-0.wal.broken"))).toBe(false);
});
