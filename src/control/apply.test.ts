// Goal: one test per property of the writer registry and the keyring. Duplicated and reordered
// entries change nothing and do not halt. A forged entry halts and changes nothing.
import { beforeEach, describe, expect, test } from "vitest";
import { controlOpcodes, encodeRegistration } from "../formats/codec/control.ts";
import { encodeKeyChange } from "../formats/codec/key-change.ts";
import { classify } from "./admit.ts";
import { identityOf } from "./planning.ts";
import {
  activate,
  add,
  admit,
  bootstrapBody,
  bootstrapEntry,
  Cluster,
  cluster,
  clusterAfter,
  type Entry,
  entryOf,
  fence,
  key,
  nodeA,
  nodeB,
  outcomeText,
  registrationOf,
  retire,
  salt,
  sessionOf,
} from "./testing/cluster.ts";

let world: Cluster;

beforeEach(() => {
  world = new Cluster();
  expect(outcomeText(world.bootstrap())).toBe("accepted");
});

describe("bootstrap", () => {
  test("adds keys and writers, opens a session, and requires a durable keyring file", () => {
    const fresh = new Cluster();
    const { outcome, effects } = fresh.bootstrap();
    expect(outcome.kind).toBe("accepted");
    expect(effects).toMatchObject({ unwrap: [1, 2, 3, 5001], keyringFile: true, closed: [] });
    expect(effects.opened).toEqual([sessionOf(1)]);
    expect(fresh.state.cluster).toEqual(cluster);
    expect(world.row(1)).toEqual([1, 1]);
    expect(world.row(2)).toEqual([1, 1]);
  });
  test("the same bytes again are a no-op, other bytes an error", () => {
    expect(world.unchanged(() => outcomeText(world.apply(bootstrapEntry())))).toBe("replayed");
    expect(world.unchanged(() => outcomeText(world.apply(bootstrapEntry(9))))).toBe(
      "refused CONTROL_ALREADY_BOOTSTRAPPED",
    );
  });
  test("unreadable bytes halt only before the keys exist", () => {
    const body = Buffer.from("ff", "hex");
    const garbage = entryOf(controlOpcodes.bootstrap, body, { session: 1n, seq: 0 });
    expect(outcomeText(new Cluster().apply(garbage))).toBe("halt CONTROL_ENTRY_UNDECODABLE");
    expect(world.unchanged(() => outcomeText(world.apply(garbage)))).toBe(
      "refused CONTROL_ALREADY_BOOTSTRAPPED",
    );
  });
  test("requires the log key: copied wraps are not enough to write one", () => {
    const whole = bootstrapEntry();
    const forge = (entry: Entry): string => outcomeText(new Cluster().apply(entry));
    expect(forge({ ...whole, body: Buffer.alloc(35, 1) })).toBe("halt LOG_ENTRY_FORGED");
    const { session, seq } = whole.header;
    const body = bootstrapBody([registrationOf(2, nodeA, 1, 1)]);
    for (const signer of [null, 1, 3, 9])
      expect(forge(entryOf(controlOpcodes.bootstrap, body, { session, seq }, signer))).toMatch(
        /^halt (LOG_ENTRY_FORGED|CONTROL_ENTRY_UNDECODABLE)$/,
      );
    for (let at = whole.body.length - 37; at < whole.body.length; at++) {
      const changed = Buffer.from(whole.body);
      changed[at]! ^= 1;
      expect(forge({ ...whole, body: changed })).toBe("halt LOG_ENTRY_FORGED");
    }
  });
  test("turns both envelopes on in a new encrypted database", () => {
    const at = { session: sessionOf(1), seq: 0 };
    const body = bootstrapBody([registrationOf(2, nodeA, 1, 1)], 1, true);
    const fresh = new Cluster();
    expect(outcomeText(fresh.apply(entryOf(controlOpcodes.bootstrap, body, at)))).toBe("accepted");
    expect(fresh.state).toMatchObject({ storageCutover: 1, logCutover: 1, bornEncrypted: true });
    expect(classify(fresh.state, { keyId: 0, session: sessionOf(1), seq: 1 }, 2)).toBe(
      "clear-after-cutover",
    );
  });
  test("key ids are distinct across purposes", () => {
    const body = bootstrapBody([registrationOf(2, nodeA, 1, 1)]);
    body.writeUInt32BE(2, 17 + 24);
    const at = { session: sessionOf(1), seq: 0 };
    const entry = entryOf(controlOpcodes.bootstrap, body, at);
    expect(outcomeText(new Cluster().apply(entry))).toBe("refused CONTROL_KEY_IDS_NOT_DISTINCT");
  });
  test("each registration is under the new storage or log key, and no slot is repeated", () => {
    const at = { session: sessionOf(1), seq: 0 };
    const own = registrationOf(2, nodeA, 1, 1);
    const cases: [Parameters<typeof registrationOf>, string][] = [
      [[9, nodeA, 1, 2], "CONTROL_REGISTRATION_FOREIGN"],
      [[0, nodeA, 1, 2], "CONTROL_REGISTRATION_FOREIGN"],
      [[3, nodeA, 1, 2], "CONTROL_KEY_PURPOSE"],
      [[2, nodeA, 2, 2], "CONTROL_REGISTRATION_REPEATED"],
    ];
    for (const [other, code] of cases) {
      const fresh = new Cluster();
      const body = bootstrapBody([own, registrationOf(...other)]);
      expect(outcomeText(fresh.apply(entryOf(controlOpcodes.bootstrap, body, at)))).toBe(
        `refused ${code}`,
      );
      expect(fresh.state.keys.size + fresh.state.writers.size).toBe(0);
    }
  });
  test("of another cluster, or outside the session that it opens: a no-op", () => {
    const other = new Cluster();
    other.state.cluster = Buffer.alloc(16, 9);
    expect(outcomeText(other.apply(bootstrapEntry()))).toBe("alarm other-cluster");
    const body = bootstrapBody([registrationOf(2, nodeA, 1, 1)]);
    for (const at of [
      { session: 5n, seq: 0 },
      { session: sessionOf(1), seq: 1 },
    ])
      expect(outcomeText(new Cluster().apply(entryOf(controlOpcodes.bootstrap, body, at)))).toBe(
        "alarm out-of-session",
      );
  });
});

describe("registry", () => {
  test("insert", () => {
    const { outcome, effects } = world.register(2, nodeB, 4, 20);
    expect(outcome.kind).toBe("accepted");
    expect(effects).toMatchObject({ opened: [sessionOf(20)], closed: [], keyringFile: false });
    expect(world.row(2, nodeB)).toEqual([4, 4]);
  });
  test("a greater epoch advances, first_seen stays, the newer session closes the older", () => {
    const { effects } = world.register(2, nodeA, 5, 21);
    expect(effects).toMatchObject({ opened: [sessionOf(21)], closed: [sessionOf(1)] });
    expect(world.row(2)).toEqual([1, 5]);
    expect(classify(world.state, { keyId: 0, session: sessionOf(1), seq: 1 }, 9)).toBe(
      "stale-session",
    );
    expect(classify(world.state, { keyId: 0, session: sessionOf(21), seq: 1 }, 9)).toBe("apply");
  });
  test("a repeated registration changes nothing, not even the sequence number", () => {
    expect(admit(world.state, { keyId: 0, session: sessionOf(1), seq: 1 }, 9)).toBe("apply");
    expect(world.unchanged(() => outcomeText(world.register(2, nodeA, 1, 1)))).toBe("replayed");
    expect(world.next(1)).toBe(2);
  });
  test("clone: an equal epoch with another salt is refused, and the result names the salt", () => {
    const act = () => world.register(2, nodeA, 1, 22);
    const { outcome, effects } = act();
    expect(outcome).toMatchObject({ kind: "refused", code: "WRITER_CLONED" });
    expect(effects.refusedLoads[0]?.registration.salt).toEqual(salt(22));
    expect(world.unchanged(() => outcomeText(act()))).toBe("refused WRITER_CLONED");
  });
  test("rollback: a smaller epoch is refused, even with the salt it once had", () => {
    world.register(2, nodeA, 5, 23);
    expect(world.unchanged(() => outcomeText(world.register(2, nodeA, 4, 24)))).toBe(
      "refused WRITER_ROLLED_BACK",
    );
    expect(world.unchanged(() => outcomeText(world.register(2, nodeA, 1, 1)))).toBe(
      "refused WRITER_ROLLED_BACK",
    );
  });
  test("collision: another node in the same 16-bit slot is refused", () => {
    let n = 0;
    let twin = identityOf("x0");
    while (twin.node16 !== nodeA.node16) twin = identityOf(`x${++n}`);
    expect(world.unchanged(() => outcomeText(world.register(2, twin, 9, 25)))).toBe(
      "refused NODE_ID_COLLISION",
    );
  });
  test("epoch 65535 is the last one", () => {
    expect(outcomeText(world.register(2, nodeA, 0xffff, 26))).toBe("accepted");
    expect(outcomeText(world.register(2, nodeA, 0xffff, 27))).toBe("refused WRITER_CLONED");
  });
  test("a refused node does not stop the others", () => {
    world.register(2, nodeB, 1, 28);
    world.register(2, nodeB, 1, 29);
    for (const saltByte of [1, 28])
      expect(admit(world.state, { keyId: 0, session: sessionOf(saltByte), seq: 1 }, 9)).toBe(
        "apply",
      );
  });
  test("under a storage key it belongs to a session and opens none", () => {
    const { outcome, effects } = world.register(1, nodeA, 2, 30, 1);
    expect(outcome.kind).toBe("accepted");
    expect(effects.opened).toEqual([]);
    expect(world.row(1)).toEqual([1, 2]);
    expect(world.next(1)).toBe(2);
    expect(outcomeText(world.register(1, nodeA, 3, 31))).toBe("alarm stale-session");
  });
  test("under an unknown key, an index key or no key it is refused", () => {
    expect(outcomeText(world.register(9, nodeA, 2, 32, 1))).toBe("refused CONTROL_KEY_UNKNOWN");
    expect(outcomeText(world.register(3, nodeA, 2, 32, 1))).toBe("refused CONTROL_KEY_PURPOSE");
    expect(outcomeText(world.register(0, nodeA, 2, 32))).toBe("refused CONTROL_KEY_UNKNOWN");
  });
  test("a session id that is already in use is refused", () => {
    expect(outcomeText(world.register(2, nodeB, 1, 1))).toBe("refused WRITER_SESSION_TAKEN");
  });
});

describe("authenticity", () => {
  test("a wrong HMAC halts and changes nothing, whichever bit differs", () => {
    const entry = world.entry({ kind: "enable-storage" });
    for (let bit = 0; bit < entry.body.length * 8; bit++) {
      const body = Buffer.from(entry.body);
      body[bit >> 3]! ^= 1 << (bit & 7);
      expect(world.unchanged(() => outcomeText(world.apply({ ...entry, body })))).toBe(
        "halt LOG_ENTRY_FORGED",
      );
    }
    for (let size = 0; size < entry.body.length; size++)
      expect(
        world.unchanged(() =>
          outcomeText(world.apply({ ...entry, body: entry.body.subarray(0, size) })),
        ),
      ).toBe("halt LOG_ENTRY_FORGED");
    expect(outcomeText(world.apply(entry))).toBe("accepted");
  });
  test("in another history, cluster, group, session, number or opcode it halts", () => {
    const body = encodeKeyChange(fence(1));
    const at = { session: sessionOf(1), seq: 1 };
    const { keyChange, registration } = controlOpcodes;
    const entry = entryOf(keyChange, body, at);
    const moved = [
      entryOf(keyChange, body, at, 2, 1),
      { ...entry, header: { ...entry.header, seq: 2 } },
      { ...entry, header: { ...entry.header, session: 7n } },
      { ...entry, header: { ...entry.header, previous: Buffer.alloc(32, 1) } },
      { ...entry, opcode: registration },
    ];
    for (const one of moved)
      expect(world.unchanged(() => outcomeText(world.apply(one)))).toBe("halt LOG_ENTRY_FORGED");
    const foreign = new Cluster();
    foreign.bootstrap();
    foreign.state.cluster = Buffer.alloc(16, 9);
    expect(outcomeText(foreign.apply(entryOf(keyChange, body, at)))).toBe("halt LOG_ENTRY_FORGED");
  });
  test("signed under a storage, unknown or fenced key it is not authentic", () => {
    world.change(add(4, "log", 2));
    world.change(activate(4, "log", 2));
    expect(outcomeText(world.change({ kind: "fence", keyId: key(2) }, 10, 4))).toBe("accepted");
    for (const macKey of [1, 2, 3, 9])
      expect(
        world.unchanged(() => outcomeText(world.change({ kind: "enable-log" }, 10, macKey))),
      ).toBe("halt LOG_ENTRY_FORGED");
  });
  test("repeated or reordered it is a no-op with an alarm", () => {
    const first = world.entry({ kind: "enable-storage" });
    expect(outcomeText(world.apply(first))).toBe("accepted");
    expect(world.unchanged(() => outcomeText(world.apply(first)))).toBe("alarm gap");
    const body = encodeKeyChange({ kind: "enable-log" });
    const late = entryOf(controlOpcodes.keyChange, body, { session: sessionOf(1), seq: 3 });
    expect(world.unchanged(() => outcomeText(world.apply(late)))).toBe("alarm gap");
    world.register(2, nodeA, 2, 40);
    expect(world.unchanged(() => outcomeText(world.change({ kind: "enable-log" })))).toBe(
      "alarm stale-session",
    );
  });
  test("a registration in another session than it opens is a no-op", () => {
    const body = encodeRegistration(registrationOf(2, nodeA, 2, 41));
    const entry = entryOf(controlOpcodes.registration, body, { session: sessionOf(1), seq: 1 });
    expect(world.unchanged(() => outcomeText(world.apply(entry)))).toBe("alarm out-of-session");
  });
  test("authentic but unreadable, or sealed: halts and changes nothing", () => {
    const at = { session: sessionOf(1), seq: 1 };
    const odd = entryOf(controlOpcodes.keyChange, Buffer.from("01ff", "hex"), at);
    expect(world.unchanged(() => outcomeText(world.apply(odd)))).toBe(
      "halt CONTROL_ENTRY_UNDECODABLE",
    );
    const sealed = { ...odd, header: { ...odd.header, keyId: 2 } };
    expect(world.unchanged(() => outcomeText(world.apply(sealed)))).toBe(
      "halt CONTROL_ENTRY_UNDECODABLE",
    );
  });
  test("under a log key that the node does not hold it halts; with the key it is applied", () => {
    const entry = world.entry({ kind: "enable-storage" });
    const none = { hmac: () => null };
    expect(world.unchanged(() => outcomeText(world.apply(entry, none)))).toBe(
      "halt CONTROL_KEY_UNAVAILABLE",
    );
    expect(outcomeText(world.apply(entry))).toBe("accepted");
  });
});

test("a valid change halts if it claims to be sealed, or is signed with a retired key", () => {
  world = clusterAfter(add(4, "log", 2), fence(4), retire(4));
  const entry = world.entry({ kind: "enable-storage" });
  const sealed = { ...entry, header: { ...entry.header, keyId: 2 } };
  expect(outcomeText(world.apply(sealed))).toBe("halt CONTROL_ENTRY_UNDECODABLE");
  expect(outcomeText(world.change({ kind: "enable-storage" }, 1, 4))).toBe("halt LOG_ENTRY_FORGED");
});

test("a registration opens its session only with the right id and sequence number", () => {
  const body = encodeRegistration(registrationOf(2, nodeA, 2, 41));
  for (const at of [
    { session: sessionOf(41), seq: 1 },
    { session: sessionOf(42), seq: 0 },
  ])
    expect(outcomeText(world.apply(entryOf(controlOpcodes.registration, body, at)))).toBe(
      "alarm out-of-session",
    );
});

test("the keyring is bound to the log before its latest change", () => {
  const previous = Buffer.alloc(32, 7);
  const anyMac = { hmac: (): Buffer => entry.body.subarray(-32) };
  const entry = world.entry({ kind: "enable-storage" });
  world.apply({ ...entry, header: { ...entry.header, previous } }, anyMac);
  world.register(2, nodeB, 1, 20);
  expect(world.state.keyringDigest).toEqual(previous);
});

test("session id 0 is reserved, and a storage key's salt does not stand for a session", () => {
  expect(outcomeText(world.register(1, nodeA, 2, 1, 1))).toBe("accepted");
  Object.assign(world.state, { deps: { ...world.state.deps, sha256: () => Buffer.alloc(32) } });
  const body = encodeRegistration(registrationOf(2, nodeB, 1, 20));
  const entry = entryOf(controlOpcodes.registration, body, { session: 0n, seq: 0 });
  expect(outcomeText(world.apply(entry))).toBe("refused WRITER_SESSION_TAKEN");
});
