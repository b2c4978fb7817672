// Goal: a node never takes the place of another copy of its group in the directory, and only an
// authentic successor there stops its log.
// Method: real keyring documents, and a home that records reports of a loss.
import { expect, test, vi } from "vitest";
import { moveToKeystore } from "../control/deks.ts";
import type { KeyringFileDocument } from "../control/document.ts";
import { planFirstKeys } from "../control/planning.ts";
import { TestKek, testRandom } from "../control/testing/world.ts";
import type { KekSet } from "../crypto/kek/kek-set.ts";
import { Keystore } from "../crypto/keystore.ts";
import { nodePrimitives as primitives } from "../platform/crypto/node.ts";
import type { NodeSystem } from "../replica/node-context.ts";
import type { LivenessKeys } from "../storage/log/cluster-log.ts";
import { DirectoryGuard } from "./directory-guard.ts";
import { encodeDocument } from "./document.ts";
import { requireCurrentHome } from "./homes.ts";

const keks = [new TestKek(7)];
const place = { root: "/r", group: 1 };
const real = "1".repeat(32);
const other = "2".repeat(32);

async function database(seed: number, wrappedBy = keks) {
  const keystore = new Keystore(primitives);
  const plan = await planFirstKeys({ random: testRandom(seed), keks: wrappedBy, nodeId: "a" });
  moveToKeystore(plan.deks, keystore);
  const document = (fields: Partial<KeyringFileDocument> = {}): KeyringFileDocument => {
    return { ...plan.document, generation: 2, historyId: real, ...fields };
  };
  const bytes = (fields: Partial<KeyringFileDocument> = {}): Buffer =>
    encodeDocument(document(fields), place, { keystore, primitives });
  return { keystore, document, bytes };
}

const own = await database(1);

/** What a node does when the directory has `copy`, and its home has `original`. */
async function outcome(copy: Buffer | null, fields = {}, original = own.bytes(fields)) {
  const reportLoss = vi.fn();
  const recovery = { inspect: async () => ({ document: original, isLost: false }), reportLoss };
  const system = { cluster: { root: { place, recovery } }, primitives, options: {} };
  const keys = { livenessKeys: {} as LivenessKeys, removed: [] };
  const kekSet = { keks } as unknown as KekSet;
  const guard = new DirectoryGuard(system as unknown as NodeSystem, kekSet, keys);
  guard.use(own.document(fields), own.keystore);
  const permit = await guard.permit(copy, original);
  expect(guard.isAdmitted).toBe(permit !== null);
  if (reportLoss.mock.calls.length > 0) return "stops its log";
  if (permit !== null) return permit.document ? "writes its document" : "keeps the document";
  return guard.conflict?.detail.includes("/r/copy/1/keyring") ? "raises an alarm" : "waits";
}

test("directory: only the node's own document is copied, and never over a later one", async () => {
  expect(await outcome(null)).toBe("writes its document");
  expect(await outcome(own.bytes({ generation: 1, appliedIndex: 9 }))).toBe("writes its document");
  expect(await outcome(own.bytes({ appliedIndex: 9 }))).toBe("keeps the document");
  expect(await outcome(null, {}, Buffer.from("forged"))).toBe("keeps the document");
});

test("directory: another database or history keeps its place, but stops no log", async () => {
  const foreign = [await database(2), await database(3, [new TestKek(8)])];
  for (const copy of [own.bytes({ historyId: other }), ...foreign.map((one) => one.bytes())])
    expect(await outcome(copy)).toBe("raises an alarm");
  expect(await outcome(own.bytes({ historyId: other, generation: 9 }))).toBe("raises an alarm");
});

test("directory: a recovery replaces only the history that it names", async () => {
  const replacing = { generation: 3, replaces: other };
  expect(await outcome(own.bytes({ historyId: other }), replacing)).toBe("writes its document");
  expect(await outcome(own.bytes({ historyId: "3".repeat(32) }), replacing)).toBe(
    "raises an alarm",
  );
  const successor = own.bytes({ historyId: other, generation: 4, replaces: real });
  expect(await outcome(successor, replacing)).toBe("stops its log");
});

test("directory: a later generation stops the old log, unless it is forged", async () => {
  const later = own.bytes({ generation: 3 });
  expect(await outcome(later)).toBe("stops its log");
  // The recovery took place in this node's own home.
  expect(await outcome(later, {}, later)).toBe("waits");
  const forged = Buffer.from(`${own.bytes()}`.replace('"generation": 2', '"generation": 3'));
  expect(await outcome(forged)).toBe("writes its document");
});

test("homes: an abandoned home or one with another copy is not the one to close", () => {
  const known = [own.document()];
  expect(() => requireCurrentHome(own.document(), known)).not.toThrow();
  for (const found of [null, own.document({ generation: 1 }), own.document({ historyId: other })])
    expect(() => requireCurrentHome(found, known)).toThrow("HOME_MISMATCH");
});
