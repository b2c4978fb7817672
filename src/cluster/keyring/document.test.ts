// Goal: only an authentic and current keyring document of the expected group is accepted.
// Method: real documents, and everything that somebody without a KEK can make of them.
// @module-tag slow
import { expect, test, vi } from "vitest";
import { StrongroomError } from "../../base/errors.ts";
import { moveToKeystore } from "../../control/deks.ts";
import type { KeyringFileDocument } from "../../control/document.ts";
import { encodeKeyringFile } from "../../control/keyring-file.ts";
import { macSource } from "../../control/macs.ts";
import { planClearStart, planFirstKeys } from "../../control/planning.ts";
import { TestKek, testRandom } from "../../control/testing/world.ts";
import { Keystore } from "../../crypto/keystore.ts";
import { nodePrimitives as primitives } from "../../platform/crypto/node.ts";
import {
  acceptDocument,
  areUnrelated,
  compareDocuments,
  type ExpectedDocument,
  encodeDocument,
  isRefusal,
  peekDocument,
  withEpochs,
  withoutEpochs,
} from "./document.ts";

const keks = [new TestKek(7)];
const place = { root: "/r", group: 1 };
const keystore = new Keystore(primitives);
const { document, deks } = await planFirstKeys({ random: testRandom(1), keks, nodeId: "a" });
const peerKey = Buffer.from(deks.find(({ purpose }) => purpose === "peer")?.raw ?? []);
moveToKeystore(deks, keystore);
const bytes = encodeDocument(document, place, { keystore, primitives });
const refused = "CLUSTER_DOCUMENT_REFUSED";

function verdict(given: Buffer, expected: Partial<ExpectedDocument> = {}): Promise<string> {
  const all = { place, cluster: null, floor: 0, encryption: "on", ...expected } as const;
  return acceptDocument(given, all, { keks, primitives }).then(
    () => "accepted",
    (error: StrongroomError) => error.code,
  );
}

test("document: it is valid only at its place, for its cluster and from the floor on", async () => {
  const cluster = document.cluster.toString("hex");
  expect(await verdict(bytes, { cluster, floor: 5001 })).toBe("accepted");
  expect(await verdict(bytes, { floor: 5002 })).toBe(refused);
  expect(await verdict(bytes, { cluster: "00".repeat(16) })).toBe("CLUSTER_OTHER");
  expect(await verdict(bytes, { place: { ...place, group: 2 } })).toBe(refused);
  expect(await verdict(bytes, { place: { ...place, root: "/s" } })).toBe(refused);
  const moved = Buffer.from(bytes.toString().replace('"group": 1', '"group": 2'));
  expect(await verdict(moved, { place: { ...place, group: 2 } })).toBe(refused);
  // Anybody with a backup has a keyring file.
  expect(await verdict(encodeKeyringFile(document, macSource(keystore, primitives)))).toBe(refused);
});

test("document: its location is checked even when it is read without authentication", () => {
  expect(peekDocument(bytes, place).cluster).toEqual(document.cluster);
  expect(() => peekDocument(bytes, { ...place, group: 2 })).toThrow(refused);
  expect(() => peekDocument(bytes, { ...place, root: "/s" })).toThrow(refused);
});

test("document: that of a restored copy of the database is refused", async () => {
  const historyId = "1".repeat(32);
  const ofCopy = encodeDocument({ ...document, historyId }, place, { keystore, primitives });
  expect(await verdict(ofCopy, { historyId })).toBe("accepted");
  expect(await verdict(ofCopy, { historyId: "2".repeat(32) })).toBe("CLUSTER_OTHER");
});

test("document: each changed byte and each truncation gets an error code", async () => {
  for (let at = 0; at < bytes.length; at++) {
    const changed = Buffer.from(bytes);
    changed[at] ^= 1 << (at % 7);
    expect(await verdict(changed)).toMatch(/^(CLUSTER_DOCUMENT_REFUSED|KEK_|KEY_WRAP_DAMAGED)/);
    expect(await verdict(bytes.subarray(0, at))).toBe(refused);
  }
});

test("document: one without a MAC needs the setting, and a group without known keys", async () => {
  const clear = planClearStart(testRandom(2), "a");
  const unsigned = encodeDocument(clear, place, { keystore, primitives });
  expect(await verdict(unsigned)).toBe(refused);
  for (const encryption of ["off", "migrate"] as const) {
    expect(await verdict(unsigned, { encryption })).toBe("accepted");
    expect(await verdict(unsigned, { encryption, floor: 5001 })).toBe(refused);
    const mixed = encodeDocument({ ...document, clear: clear.clear }, place, {
      keystore,
      primitives,
    });
    expect(await verdict(mixed, { encryption })).toBe(refused);
    const stripped = bytes.toString().replace(/"mac": \{[^}]*\}/, '"mac": null');
    expect(await verdict(Buffer.from(stripped), { encryption })).toBe(refused);
  }
});

test("document: one without a MAC cannot pass the floor by choosing its key id", async () => {
  const clear = planClearStart(testRandom(2), "a");
  const unsigned = encodeDocument(clear, place, { keystore, primitives }).toString();
  const forged = Buffer.from(unsigned.replace(/"key_id": \d+/, '"key_id": 5002'));
  expect(peekDocument(forged, place).clear?.keyId).toBe(5002);
  for (const encryption of ["off", "migrate"] as const)
    expect(await verdict(forged, { encryption, floor: 5001 })).toBe(refused);
});

/** The document with its peer key under another id. */
function withPeerKeyId(keyId: number): KeyringFileDocument {
  const keys = [...document.keys].map(([id, key]) => [id === 5001 ? keyId : id, key] as const);
  return { ...document, keys: new Map(keys) };
}

test("document: a leaked peer key cannot pose as a newer one", async () => {
  const stolen = new Keystore(primitives);
  stolen.add(5002, "peer", peerKey);
  const forged = encodeDocument(withPeerKeyId(5002), place, { keystore: stolen, primitives });
  expect(await verdict(forged, { floor: 5002 })).toBe("KEY_WRAP_DAMAGED");
});

test("document: the order is by peer key, then generation, then index", () => {
  const ascending = [
    document,
    { ...document, appliedIndex: 9 },
    { ...document, generation: 1 },
    withPeerKeyId(5002),
  ];
  expect(ascending.toReversed().sort(compareDocuments)).toEqual(ascending);
});

test("document: an unencrypted index key beside wrapped keys is refused at once", () => {
  const { clear } = planClearStart(testRandom(2), "a");
  const mixed = encodeDocument({ ...document, clear }, place, { keystore, primitives });
  expect(() => peekDocument(mixed, place)).toThrow(refused);
});

test("document: a node neither publishes its epochs nor loses them to the group's document", () => {
  const keys = new Map([...document.keys].map(([id, key]) => [id, { ...key, localEpoch: 7 }]));
  const plain = planClearStart(testRandom(2), "a");
  const clear = plain.clear && { ...plain.clear, localEpoch: 7 };
  for (const own of [
    { ...document, keys, historyId: "1".repeat(32) },
    { ...plain, clear },
  ]) {
    const shared = withoutEpochs(own, "b");
    expect([...shared.keys.values(), shared.clear].some((key) => key?.localEpoch)).toBe(false);
    expect(withEpochs({ ...shared, historyId: "" }, own)).toEqual(own);
  }
  expect(encodeDocument({ ...document, keys }, place, { keystore, primitives })).toEqual(bytes);
});

test("document: another cluster id or another history makes it unrelated", () => {
  const own = { ...document, historyId: "1".repeat(32) };
  const changes = [{ generation: 9 }, { cluster: Buffer.alloc(16) }, { historyId: "2".repeat(32) }];
  expect(changes.map((change) => areUnrelated(own, { ...own, ...change }))).toEqual([
    false,
    true,
    true,
  ]);
});

test("document: its peer key is zeroed, whether it is accepted or not", async () => {
  using add = vi.spyOn(Keystore.prototype, "add");
  const forged = Buffer.from(String(bytes).replace('"generation": 0', '"generation": 1'));
  expect([await verdict(bytes), await verdict(forged)]).toEqual(["accepted", refused]);
  expect((add.mock.contexts as Keystore[]).map((one) => one.list())).toEqual([[], []]);
});

test("document: an outage or a stop does not count as a refusal", () => {
  const codes = [refused, "KEK_UNAVAILABLE", "NODE_STOPPING"] as const;
  expect(codes.filter((code) => isRefusal(new StrongroomError(code)))).toEqual([refused]);
});

test.each([
  ["KEK_DENIED", false],
  ["KEK_CREDENTIALS", false],
  ["KEK_REFUSED", false],
  ["KEK_DISABLED", true],
  ["KEK_WRONG", true],
] as const)("document: %s of a key service counts as a refusal: %s", async (code, isFinal) => {
  using unwrap = vi.spyOn(keks[0], "unwrap");
  unwrap.mockRejectedValue(new StrongroomError(code));
  const expected = { place, cluster: null, floor: 0, encryption: "on" } as const;
  const error = await acceptDocument(bytes, expected, { keks, primitives }).catch((one) => one);
  expect([error instanceof StrongroomError, isRefusal(error)]).toEqual([true, isFinal]);
});
