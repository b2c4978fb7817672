// Goal: a caller's bug cannot lead to a weak key, or to one key for two contexts.
import { expect, test } from "vitest";
import { nodePrimitives as primitives } from "../platform/crypto/node.ts";
import { BatchSealer } from "./batch-sealer.ts";
import { checkEnvelope } from "./envelope.ts";
import { Keystore } from "./keystore.ts";
import { PhysicalKeys } from "./physical-keys.ts";
import { deriveMacKey, deriveSubkey, type SubkeyPlace } from "./subkey.ts";

const dek = Buffer.alloc(32, 1);
const short = dek.subarray(1);
const place = { use: "log", keyId: 1, salt: dek, group: 0, node16: 1, epoch: 1 } as const;
const subkey = (change: Partial<SubkeyPlace>) => () =>
  deriveSubkey(primitives, dek, { ...place, ...change });
const hash = (keyspace: number, end: number) => () =>
  new PhysicalKeys(primitives, dek, 0).root(keyspace, dek, 0, end, Buffer.alloc(16), 0);

test.each(
  Object.entries({
    "a short key in the keystore": () => new Keystore(primitives).add(1, "log", short),
    "a key id beyond 32 bits": () => new Keystore(primitives).add(2 ** 32, "log", dek),
    "a subkey of a short key": () => deriveSubkey(primitives, short, place),
    "a subkey with a short salt": subkey({ salt: short }),
    "a subkey of key 0": subkey({ keyId: 0 }),
    "a subkey without an epoch": subkey({ epoch: 0 }),
    "a subkey without a group": subkey({ group: NaN }),
    "a subkey without a node": subkey({ node16: NaN }),
    "a MAC key of a short key": () => deriveMacKey(primitives, short, 1, "hint"),
    "a MAC key of key 0": () => deriveMacKey(primitives, dek, 0, "hint"),
    "a MAC key without a kind": () => deriveMacKey(primitives, dek, 1, ""),
    "a sealer without keys for its nonces": () => new BatchSealer(primitives, dek, short),
    "an envelope beyond its buffer": () => checkEnvelope(dek, 0, 40, 0x0101_0101),
    "a short index key": () => new PhysicalKeys(primitives, short, 0),
    "an index key without a group": () => new PhysicalKeys(primitives, dek, NaN),
    "a name in keyspace 0": hash(0, 1),
    "a name beyond its buffer": hash(1, 33),
  }),
)("misuse: %s violates an assertion", (_, misuse) => {
  expect(misuse).toThrow(expect.objectContaining({ name: "AssertionError" }));
});
