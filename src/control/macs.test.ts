// Goal: a MAC is the HMAC under the derived key, which does not outlive the call.
import { createHmac } from "node:crypto";
import { expect, test, vi } from "vitest";
import { Keystore } from "../crypto/keystore.ts";
import { controlOpcodes } from "../formats/codec/control.ts";
import { nodePrimitives } from "../platform/crypto/node.ts";
import { macSource, sameTag, signControl } from "./macs.ts";
import { bootstrapEntry, cluster, key } from "./testing/cluster.ts";

const data = Buffer.from("data");

test("macs: the tag is an HMAC, and both copies of its key are destroyed", () => {
  const raw = Buffer.alloc(32, 7);
  const expected = createHmac("sha256", raw).update(data).digest();
  const mac = vi.fn(nodePrimitives.mac);
  const macs = macSource({ macKey: () => raw }, { ...nodePrimitives, mac });
  expect(macs.hmac(key(2), "control", data)).toEqual(expected);
  expect(raw).toEqual(Buffer.alloc(32));
  expect(() => mac.mock.results[0].value.sign(data, 0, 4, raw, 0, 32)).toThrow("disposed");
});

test("macs: a missing key signs nothing, and other errors are not taken for one", () => {
  const macs = macSource(new Keystore(nodePrimitives), nodePrimitives);
  const place = { ...bootstrapEntry().header, cluster, group: 0 };
  expect(macs.hmac(key(2), "control", data)).toBeNull();
  expect(() => signControl(macs, key(2), place, controlOpcodes.keyChange, data)).toThrow(
    "CRYPTO_KEY_UNKNOWN",
  );
  const broken = macSource({ macKey: () => expect.unreachable("a bug") }, nodePrimitives);
  expect(() => broken.hmac(key(2), "control", data)).toThrow("a bug");
});

test("macs: a prefix of a tag is not that tag", () => {
  expect(sameTag(data.subarray(0, 3), data)).toBe(false);
});

test("macs: every byte of a tag counts, and two differences do not cancel out", () => {
  const tag = Buffer.alloc(32, 7);
  for (const first of tag.keys())
    for (const second of [first, (first + 1) % tag.length]) {
      const forged = tag.map((byte, at) => (at === first || at === second ? byte ^ 1 : byte));
      expect(sameTag(tag, forged), `bytes ${first} and ${second}`).toBe(false);
    }
});
