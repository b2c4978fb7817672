// Goal: the format of control entries never changes. Truncated, padded or out-of-range data is
// refused, and a trailer is valid only at its own position in the log.
// Method: golden vectors, every truncation, every flipped bit, and round trips of random values.
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { Epoch, FullNodeId, KeyId } from "../../base/brand.ts";
import { StrongroomError } from "../../base/errors.ts";
import { nodePrimitives } from "../../platform/crypto/node.ts";
import {
  controlMacInput,
  controlOpcodes,
  decodeBootstrap,
  decodeCutFrom,
  decodeRegistration,
  decodeRegistrationBody,
  encodeBootstrap,
  encodeControlPayload,
  encodeRegistration,
  splitTrailer,
  stampOf,
  trailerBytes,
} from "./control.ts";
import {
  decodeKeyChange,
  encodeKeyChange,
  type KeyChange,
  wrappedKeysDigest,
} from "./key-change.ts";
import {
  type Registration,
  registrationBytes,
  registrationsMax,
  sessionIdOf,
} from "./registration.ts";
import type { Stamp } from "./stamp.ts";
import type { WrappedKey } from "./wrapped-keys.ts";

const sha256 = nodePrimitives.sha256.bind(nodePrimitives);
const key = (id: number): KeyId => id as KeyId;
const cluster = Buffer.alloc(16, 0xc1);

const registration: Registration = {
  dek: 2,
  fullNodeId: 0x0102030405060708n as FullNodeId,
  epoch: 3 as Epoch,
  salt: Buffer.alloc(32, 0x5a),
};
const wrappedKeys: WrappedKey[] = [
  { kekId: "file:00112233", bytes: Buffer.from("aabb", "hex") },
  { kekId: "é", bytes: Buffer.from("01", "hex") },
];
const stamp: Stamp = { request: Buffer.alloc(16, 0x77), timeMs: 0x0102030405 };
const stampHex = `${"77".repeat(16)}0000000102030405`;
const unasked = "00".repeat(24);
const bootstrap = {
  cluster,
  storage: { keyId: key(1), wrappedKeys },
  log: { keyId: key(2), wrappedKeys: wrappedKeys.slice(0, 1) },
  index: { keyId: key(3), wrappedKeys: wrappedKeys.slice(1) },
  peer: { keyId: key(5001), wrappedKeys: wrappedKeys.slice(1) },
  sealed: true,
  registrations: [registration],
};
const changes: KeyChange[] = [
  { kind: "add", keyId: key(4), purpose: "log", previous: key(2), wrappedKeys },
  { kind: "activate", keyId: key(4), purpose: "log", previous: key(2), registrations: [] },
  {
    kind: "activate",
    keyId: key(4),
    purpose: "storage",
    previous: key(1),
    registrations: [registration],
  },
  { kind: "rewrap", keyId: key(1), replaces: Buffer.alloc(32, 7), wrappedKeys },
  { kind: "fence", keyId: key(1) },
  { kind: "retire", keyId: key(1) },
  { kind: "enable-storage" },
  { kind: "enable-log" },
  {
    kind: "skip",
    index: 77,
    digest: Buffer.alloc(32, 9),
    next: Buffer.alloc(32, 8),
    reason: "disk defect",
  },
  { kind: "feature-level", level: 2 },
  {
    kind: "clear-index-key",
    cluster,
    keyId: key(3),
    raw: Buffer.alloc(32, 0x11),
    registration: { ...registration, dek: 0 },
  },
];

const registrationHex = `00000002010203040506070800035a${"5a".repeat(31)}`;
const wrappedKeysHex = "020d66696c653a30303131323233330002aabb02c3a9000101";

describe("golden vectors", () => {
  test("registration", () => {
    expect(encodeRegistration(registration, stamp, 0x0102).toString("hex")).toBe(
      `01${stampHex}${registrationHex}0000000000000102`,
    );
    expect(encodeRegistration(registration).toString("hex")).toBe(
      `01${unasked}${registrationHex}${"00".repeat(8)}`,
    );
  });
  test("bootstrap", () => {
    expect(encodeBootstrap(bootstrap, stamp).toString("hex")).toBe(
      `01${stampHex}${"c1".repeat(16)}00000001${wrappedKeysHex}` +
        "00000002010d66696c653a30303131323233330002aabb" +
        `000000030102c3a9000101000013890102c3a90001010100000001${registrationHex}`,
    );
  });
  test("a bootstrap ends with the level of the new database, unless that is 1", () => {
    const at = (level: number) => encodeBootstrap({ ...bootstrap, level }, stamp);
    const plain = encodeBootstrap(bootstrap, stamp);
    expect(at(1)).toEqual(plain);
    expect(at(2).toString("hex")).toBe(`${plain.toString("hex")}00000002`);
    expect(decodeBootstrap(at(2)).level).toBe(2);
    expect(() => decodeBootstrap(Buffer.from([...plain, 0, 0, 0, 1]))).toThrow(/FORMAT_RANGE/);
  });
  test("keyring changes", () => {
    const head = `01${stampHex}`;
    expect(changes.map((change) => encodeKeyChange(change, stamp).toString("hex"))).toEqual([
      `${head}01000000040200000002${wrappedKeysHex}`,
      `${head}0200000004020000000200000000`,
      `${head}0200000004010000000100000001${registrationHex}`,
      `${head}0300000001${"07".repeat(32)}${wrappedKeysHex}`,
      `${head}0400000001`,
      `${head}0500000001`,
      `${head}06`,
      `${head}07`,
      `${head}08000000000000004d${"09".repeat(32)}${"08".repeat(32)}000b6469736b20646566656374`,
      `${head}0900000002`,
      `${head}0a${"c1".repeat(16)}00000003${"11".repeat(32)}00000000${registrationHex.slice(8)}`,
    ]);
  });
  test("the input of the trailer's MAC, and the payload", () => {
    const place = { cluster, group: 1, session: 0xabcdn, seq: 5, previous: Buffer.alloc(32, 0xdd) };
    const body = Buffer.from("0106", "hex");
    expect(controlMacInput(place, controlOpcodes.keyChange, key(2), body).toString("hex")).toBe(
      `${Buffer.from("strongroom/1/control\0").toString("hex")}${"c1".repeat(16)}0001` +
        `000000000000abcd0000000000000005${"dd".repeat(32)}05000000020106`,
    );
    const payload = encodeControlPayload(5, body, { keyId: key(2), tag: Buffer.alloc(32, 0xee) });
    expect(payload.toString("hex")).toBe(`05010600000002${"ee".repeat(32)}`);
    const trailer = splitTrailer(payload.subarray(1))!;
    expect(trailer.body).toEqual(body);
    expect(trailer.keyId).toBe(2);
    expect(trailer.tag).toEqual(Buffer.alloc(32, 0xee));
  });
  test("a session id is the first 8 bytes of SHA-256(salt), FIPS 180-4", () => {
    expect(sessionIdOf(Buffer.alloc(32), sha256)).toBe(0x66687aadf862bd77n);
  });
});

function recodeRegistration(body: Buffer): Buffer {
  const { registration, cutFrom } = decodeRegistrationBody(body);
  return encodeRegistration(registration, stampOf(body), cutFrom);
}

test("a registration drops at most the two entries before it", () => {
  const body = encodeRegistration(registration, stamp, 7);
  expect([8, 9].map((index) => decodeCutFrom(body, index))).toEqual([7, 7]);
  for (const index of [6, 7, 10]) expect(() => decodeCutFrom(body, index)).toThrow(/FORMAT_RANGE/);
});

const samples: [string, Buffer, (body: Buffer) => Buffer][] = [
  ["registration", encodeRegistration(registration, stamp), recodeRegistration],
  [
    "bootstrap",
    encodeBootstrap(bootstrap, stamp),
    (b) => encodeBootstrap(decodeBootstrap(b), stampOf(b)),
  ],
  ...changes.map((change): [string, Buffer, (body: Buffer) => Buffer] => [
    change.kind,
    encodeKeyChange(change, stamp),
    (b) => encodeKeyChange(decodeKeyChange(b), stampOf(b)),
  ]),
];

describe.each(samples)("%s", (_name, whole, again) => {
  test("survives a round trip", () => {
    expect(again(whole)).toEqual(whole);
  });
  test("every truncation is refused", () => {
    for (let size = 0; size < whole.length; size++)
      expect(() => again(whole.subarray(0, size))).toThrow(StrongroomError);
  });
  test("a trailing byte is refused", () => {
    expect(() => again(Buffer.concat([whole, Buffer.from([0])]))).toThrow(/FORMAT_TRAILING/);
  });
  test("a flipped bit is refused or gives another value, never the same", () => {
    for (let bit = 0; bit < whole.length * 8; bit++) {
      const flipped = Buffer.from(whole);
      flipped[bit >> 3]! ^= 1 << (bit & 7);
      try {
        expect(again(flipped)).toEqual(flipped);
      } catch (error) {
        expect(error).toBeInstanceOf(StrongroomError);
      }
    }
  });
});

describe("limits", () => {
  test("a count is checked before memory is allocated", () => {
    const body = encodeBootstrap(bootstrap);
    const at = body.length - registrationBytes - 4;
    body.writeUInt32BE(registrationsMax, at);
    expect(() => decodeBootstrap(body)).toThrow(/FORMAT_TRUNCATED/);
    body.writeUInt32BE(registrationsMax + 1, at);
    expect(() => decodeBootstrap(body)).toThrow(/FORMAT_RANGE/);
  });
  test("16384 registrations are read", () => {
    const registrations = Array.from({ length: registrationsMax }, () => registration);
    const whole = encodeBootstrap({ ...bootstrap, registrations });
    expect(decodeBootstrap(whole).registrations.length).toBe(registrationsMax);
  });
  test("a wrapped copy of 4096 bytes is accepted, one of 4097 is refused", () => {
    const longest = { kekId: "k", bytes: Buffer.alloc(4096) };
    const whole = encodeKeyChange({ ...changes[0], wrappedKeys: [longest] } as KeyChange);
    expect(decodeKeyChange(whole)).toEqual({ ...changes[0], wrappedKeys: [longest] });
    whole.writeUInt16BE(4097, 14 + 24);
    expect(() => decodeKeyChange(Buffer.concat([whole, Buffer.alloc(1)]))).toThrow(/FORMAT_RANGE/);
  });
  test("key id 0, epoch 0, no KEK, a repeated KEK and unknown numbers are refused", () => {
    const twice = encodeKeyChange({
      ...changes[0],
      wrappedKeys: [wrappedKeys[0], wrappedKeys[0]],
    } as KeyChange);
    const none = encodeKeyChange({ ...changes[0], wrappedKeys: [] } as KeyChange);
    for (const body of [
      twice,
      none,
      Buffer.from(`01${unasked}0400000000`, "hex"),
      Buffer.from(`01${unasked}0b`, "hex"),
      Buffer.from(`01${unasked}02000000040400000002`, "hex"),
    ])
      expect(() => decodeKeyChange(body)).toThrow(/FORMAT_RANGE/);
    const noEpoch = encodeRegistration(registration);
    noEpoch.writeUInt16BE(0, 13 + 24);
    expect(() => decodeRegistration(noEpoch)).toThrow(/FORMAT_RANGE/);
    expect(() => decodeKeyChange(Buffer.from("0206", "hex"))).toThrow(/FORMAT_VERSION/);
  });
  test("data shorter than a trailer, or with key id 0, is not a trailer", () => {
    expect(splitTrailer(Buffer.alloc(trailerBytes - 1, 1))).toBeNull();
    expect(splitTrailer(Buffer.alloc(trailerBytes))).toBeNull();
  });
});

test("random bytes are refused with a code or are canonical", async () => {
  const decoders = [
    (b: Buffer) => encodeKeyChange(decodeKeyChange(b), stampOf(b)),
    (b: Buffer) => encodeBootstrap(decodeBootstrap(b), stampOf(b)),
    recodeRegistration,
  ];
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 120 }), fc.nat(2), fc.nat(11), (bytes, which, tag) => {
      const body = Buffer.concat([Buffer.from([1]), Buffer.alloc(24), Buffer.from([tag]), bytes]);
      try {
        expect(decoders[which]!(body)).toEqual(body);
      } catch (error) {
        expect(error).toBeInstanceOf(StrongroomError);
      }
    }),
    { numRuns: 500 },
  );
});

test("the digest of wrapped keys depends on their content and order", () => {
  const digest = wrappedKeysDigest(wrappedKeys, sha256);
  expect(digest).toEqual(sha256(Buffer.from(wrappedKeysHex, "hex")));
  expect(wrappedKeysDigest([...wrappedKeys].reverse(), sha256)).not.toEqual(digest);
});
