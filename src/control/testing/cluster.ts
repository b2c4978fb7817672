/**
 * A control state for tests of the applier, with keys, several proposing nodes, and a way to sign
 * as any of them. The entries come from the real encoders.
 * @module
 */
import { createHmac } from "node:crypto";
import { assert } from "../../base/assert.ts";
import type { Epoch, KeyId } from "../../base/brand.ts";
import { ByteWriter, equalBytes } from "../../base/bytes.ts";
import { isStrongroomError } from "../../base/errors.ts";
import {
  type ControlOpcode,
  controlOpcodes,
  encodeBootstrap,
  encodeControlPayload,
  encodeRegistration,
} from "../../formats/codec/control.ts";
import { encodeKeyChange, type KeyChange } from "../../formats/codec/key-change.ts";
import { type EntryHeader, type EntryTurn, noLogDigest } from "../../formats/codec/log-entry.ts";
import { type Registration, sessionIdOf } from "../../formats/codec/registration.ts";
import type { WrappedKey } from "../../formats/codec/wrapped-keys.ts";
import { type Admission, advance, classify } from "../admit.ts";
import { applyControl } from "../apply.ts";
import type { KeyringFileDocument } from "../document.ts";
import { documentOf } from "../keyring-file.ts";
import { type MacSource, signControl, verifierOf } from "../macs.ts";
import type { ControlEntry, ControlResult } from "../outcome.ts";
import { identityOf, type NodeIdentity } from "../planning.ts";
import { toRecords } from "../records.ts";
import { ControlState } from "../state.ts";
import { deps, encodeEntry } from "./world.ts";

export const cluster = Buffer.alloc(16, 0xc1);
export const key = (id: number): KeyId => id as KeyId;
export const salt = (byte: number): Buffer => deps.sha256(Buffer.from([byte >> 8, byte & 255]));
export const wrappedKeysOf = (byte: number): WrappedKey[] => [
  { kekId: "test", bytes: Buffer.alloc(60, byte) },
];
export const nodeA = identityOf("node-a");
export const nodeB = identityOf("node-b");

/** A source that holds every key. */
export const macs: MacSource = {
  hmac: (keyId, kind, data) => createHmac("sha256", `${keyId}/${kind}`).update(data).digest(),
};

export function registrationOf(
  dek: number,
  node: NodeIdentity,
  epoch: number,
  saltByte: number,
): Registration {
  return { dek, fullNodeId: node.fullNodeId, epoch: epoch as Epoch, salt: salt(saltByte) };
}

export const sessionOf = (saltByte: number): bigint => sessionIdOf(salt(saltByte), deps.sha256);

export function bootstrapBody(
  registrations: readonly Registration[],
  wrapByte = 1,
  sealed = false,
): Buffer {
  return encodeBootstrap({
    cluster,
    storage: { keyId: key(1), wrappedKeys: wrappedKeysOf(wrapByte) },
    log: { keyId: key(2), wrappedKeys: wrappedKeysOf(wrapByte) },
    index: { keyId: key(3), wrappedKeys: wrappedKeysOf(wrapByte) },
    peer: { keyId: key(5001), wrappedKeys: wrappedKeysOf(wrapByte) },
    sealed,
    registrations,
  });
}

/** An entry without its index. */
export interface Entry {
  readonly header: EntryHeader;
  readonly opcode: ControlOpcode;
  readonly body: Buffer;
}

/** An entry signed for its place with the log DEK `macKey`; null: unsigned. */
export function entryOf(
  opcode: ControlOpcode,
  body: Buffer,
  at: { session: bigint; seq: number },
  macKey: number | null = 2,
  group: number = deps.group,
): Entry {
  const previous = noLogDigest;
  const header = { keyId: 0, session: at.session, seq: at.seq, previous };
  const place = { cluster, group, previous, ...at };
  const payload =
    macKey === null
      ? encodeControlPayload(opcode, body, null)
      : signControl(macs, key(macKey), place, opcode, body);
  return { header, opcode, body: payload.subarray(1) };
}

/** A control state with its last index. */
export class Cluster {
  readonly state = new ControlState(deps);
  index = 0;
  readonly seqs = new Map<bigint, number>();

  apply(entry: Entry, source: MacSource = macs): ControlResult {
    const whole: ControlEntry = { ...entry, index: ++this.index };
    return applyControl(this.state, whole, verifierOf(source));
  }

  /** Bootstrap by node A: epoch 1, salts 1 (log) and 2 (storage). */
  bootstrap(): ControlResult {
    return this.apply(bootstrapEntry());
  }

  /** Applies a change in the session of `saltByte`, with the next number. */
  change(change: KeyChange, saltByte = 1, macKey = 2): ControlResult {
    return this.apply(this.entry(change, saltByte, macKey));
  }

  entry(change: KeyChange, saltByte = 1, macKey = 2): Entry {
    const at = { session: sessionOf(saltByte), seq: this.next(saltByte) };
    return entryOf(controlOpcodes.keyChange, encodeKeyChange(change), at, macKey);
  }

  /** First and last epoch in the row of a writer, null without one. */
  row(dek: number, node = nodeA): readonly number[] | null {
    const found = this.state.writer(dek, node.node16);
    return found === null ? null : [found.firstSeen, found.lastSeen];
  }

  /** Runs `act`, and checks that the state has not changed. */
  unchanged(act: () => string): string {
    const before = stateBytes(this.state);
    const what = act();
    assert(equalBytes(stateBytes(this.state), before), `${what}: the state has changed`);
    return what;
  }

  /** The number after the last applied one of a session. */
  next(saltByte: number): number {
    return (this.state.sessions.get(sessionOf(saltByte))?.lastSeq ?? 0) + 1;
  }

  register(
    dek: number,
    node: NodeIdentity,
    epoch: number,
    saltByte: number,
    inSession: number | null = null,
    macKey: number | null = 2,
  ): ControlResult {
    const registration = registrationOf(dek, node, epoch, saltByte);
    return this.apply(registrationEntry(registration, saltByte, this, inSession, macKey));
  }
}

/** A registration that opens its own session, or belongs to the session of `inSession`. */
export function registrationEntry(
  registration: Registration,
  saltByte: number,
  world: Cluster,
  inSession: number | null = null,
  macKey: number | null = 2,
): Entry {
  const at =
    inSession === null
      ? { session: sessionOf(saltByte), seq: 0 }
      : { session: sessionOf(inSession), seq: world.next(inSession) };
  return entryOf(controlOpcodes.registration, encodeRegistration(registration), at, macKey);
}

export function bootstrapEntry(wrapByte = 1): Entry {
  const registrations = [registrationOf(2, nodeA, 1, 1), registrationOf(1, nodeA, 1, 2)];
  const at = { session: sessionOf(1), seq: 0 };
  return entryOf(controlOpcodes.bootstrap, bootstrapBody(registrations, wrapByte), at);
}

/** Classifies an entry, and counts it if it is admitted. */
export function admit(state: ControlState, header: EntryTurn, index: number): Admission {
  const admission = classify(state, header, index);
  if (admission === "apply") advance(state, header);
  return admission;
}

/** The outcome as a short text. */
export function outcomeText({ outcome }: ControlResult): string {
  switch (outcome.kind) {
    case "accepted":
      return "accepted";
    case "noop":
      return outcome.alarm ? `alarm ${outcome.reason}` : outcome.reason;
    default:
      return `${outcome.kind} ${outcome.code}`;
  }
}

/** The changes of a rotation by node A, with test wraps and salts. */
export const add = (
  id: number,
  purpose: "storage" | "log" | "peer",
  previous: number,
): KeyChange => ({
  kind: "add",
  keyId: key(id),
  purpose,
  previous: key(previous),
  wrappedKeys: wrappedKeysOf(id),
});
export const activate = (
  id: number,
  purpose: "storage" | "log" | "peer",
  previous: number,
  saltByte = 10,
): KeyChange => ({
  kind: "activate",
  keyId: key(id),
  purpose,
  previous: key(previous),
  registrations: purpose === "peer" ? [] : [registrationOf(id, nodeA, 1, saltByte)],
});

/** The state in canonical bytes, to compare two states. */
export function stateBytes(state: ControlState): Buffer {
  const writer = new ByteWriter(1024);
  for (const { table, key, value } of toRecords(state))
    writer.u8(table).u16(key.length).bytes(key).u32(value.length).bytes(value);
  return writer.finish();
}

/** A state after the bootstrap and these changes, all of which must be accepted. */
export function clusterAfter(...changes: KeyChange[]): Cluster {
  const world = new Cluster();
  world.bootstrap();
  for (const change of changes) assert(outcomeText(world.change(change)) === "accepted");
  return world;
}

export const fence = (id: number): KeyChange => ({ kind: "fence", keyId: key(id) });
export const retire = (id: number): KeyChange => ({ kind: "retire", keyId: key(id) });
export const cutovers: KeyChange[] = [{ kind: "enable-storage" }, { kind: "enable-log" }];

export const clearStart = {
  kind: "clear-index-key",
  cluster,
  keyId: key(3),
  raw: Buffer.alloc(32, 5),
  registration: registrationOf(0, nodeA, 1, 9),
} as const;

/** An entry without a MAC, by default the first one of an unencrypted log. */
export function unsignedEntry(change: KeyChange = clearStart, saltByte = 9, seq = 0): Entry {
  const at = { session: sessionOf(saltByte), seq };
  return entryOf(controlOpcodes.keyChange, encodeKeyChange(change), at, null);
}

export function clearCluster(): Cluster {
  const world = new Cluster();
  assert(outcomeText(world.apply(unsignedEntry())) === "accepted");
  return world;
}

/** The keyring file that node A would write. */
export function fileOf({ state }: Cluster, change: Partial<KeyringFileDocument> = {}) {
  return { ...documentOf(state, nodeA.id, () => 1), ...change } as KeyringFileDocument;
}

/** An entry as the log holds it. */
export function bytesOf({ header, opcode, body }: Entry): Buffer {
  return encodeEntry(header, Buffer.concat([Buffer.of(opcode), body]));
}

/** The result of a check, or the code of its error. */
export function resultOf(check: () => unknown): unknown {
  try {
    return check();
  } catch (error) {
    if (isStrongroomError(error)) return error.code;
    throw error;
  }
}
