/**
 * A test node that has only control entries. Its keyring file is real. The log has one file per
 * entry, and the store is one file of control records. All files are on an in-memory disk that can
 * crash at any operation. The node performs the effects of entries in the required order.
 * @module
 */
import { createCipheriv, createDecipheriv, createHmac } from "node:crypto";
import { assert } from "../../base/assert.ts";
import type { GroupId, KeyId } from "../../base/brand.ts";
import { type ErrorCode, StrongroomError } from "../../base/errors.ts";
import type { Random } from "../../base/ports.ts";
import { Keystore } from "../../crypto/keystore.ts";
import { bootstrapIn, isControlOpcode } from "../../formats/codec/control.ts";
import type { KeyChange } from "../../formats/codec/key-change.ts";
import {
  type EntryHeader,
  entryHeaderBytes,
  logDigestOf,
  readEntryHeader,
  writeEntryHeader,
} from "../../formats/codec/log-entry.ts";
import { nodePrimitives } from "../../platform/crypto/node.ts";
import type { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { randomOf } from "../../platform/testing/random.ts";
import { type Admission, advance, classify, requireSameHistory } from "../admit.ts";
import { applyControl } from "../apply.ts";
import { bootstrapDeks, type Kek, moveToKeystore, unwrapAll, wrappedDeks } from "../deks.ts";
import { planStart, probeDirectorySync, requireNodeId } from "../guards.ts";
import { KeyringFileKeeper, readKeyringFile } from "../keeper.ts";
import { verifyKeyringFile } from "../keyring-file.ts";
import { type MacSource, macSource, verifierOf } from "../macs.ts";
import type { Outcome } from "../outcome.ts";
import {
  type IncarnationPlan,
  pendingRotation,
  planActivation,
  planClearStart,
  planFirstKeys,
  planIncarnation,
  planRotation,
} from "../planning.ts";
import { confirmReplayed, planRebuild, reconcile } from "../reconcile.ts";
import { takeChangedRecords, toRecords } from "../records.ts";
import { fromRecords } from "../restore.ts";
import { nextStep, type Proposal, payloadOf, proposalOf, proposeChange } from "../start.ts";
import { type ControlDeps, ControlState } from "../state.ts";
import { dataDir, readStore, rowName, storePath, writeStore } from "./store-image.ts";

export const deps: ControlDeps = {
  sha256: (data) => nodePrimitives.sha256(data),
  group: 0 as GroupId,
};

/** Random bytes that never repeat, and that depend only on the seed. */
export function testRandom(seed = 1): Random & { drawn: Buffer[] } {
  let count = 0;
  const drawn: Buffer[] = [];
  return {
    drawn,
    ...randomOf((length) => {
      const name = `${seed}/${count++}`;
      const bytes = createHmac("sha512", "test").update(name).digest().subarray(0, length);
      const own = Buffer.from(bytes);
      drawn.push(Buffer.from(own));
      return own;
    }),
  };
}

/** AES-256-GCM under a key made of one byte. With `down` every call fails, as if unreachable. */
export class TestKek implements Kek {
  readonly id: string;
  private readonly key: Buffer;
  down = false;

  constructor(byte: number, id = `test:${byte}`) {
    this.id = id;
    this.key = Buffer.alloc(32, byte);
  }

  async wrap(dek: Uint8Array, binding: Uint8Array): Promise<Buffer> {
    const nonce = deps.sha256(dek).subarray(0, 12);
    const cipher = createCipheriv("aes-256-gcm", this.key, nonce).setAAD(binding);
    return Buffer.concat([nonce, cipher.update(dek), cipher.final(), cipher.getAuthTag()]);
  }

  async unwrap(wrapped: Uint8Array, binding: Uint8Array): Promise<Buffer> {
    if (this.down) throw new StrongroomError("KEK_UNAVAILABLE");
    try {
      const bytes = Buffer.from(wrapped);
      const open = createDecipheriv("aes-256-gcm", this.key, bytes.subarray(0, 12));
      open.setAAD(binding).setAuthTag(bytes.subarray(-16));
      return Buffer.concat([open.update(bytes.subarray(12, -16)), open.final()]);
    } catch {
      throw new StrongroomError("KEK_WRONG");
    }
  }
}

export function encodeEntry(header: EntryHeader, payload: Uint8Array): Buffer {
  const entry = Buffer.alloc(entryHeaderBytes + payload.length);
  writeEntryHeader(entry, 0, header);
  entry.set(payload, entryHeaderBytes);
  return entry;
}

const logName = (index: number): string => `${dataDir}/log/${String(index).padStart(8, "0")}`;

/** Entries of the log on disk, from 1. */
export function readLog(disk: MemoryDisk): Buffer[] {
  return disk
    .list(`${dataDir}/log`)
    .filter((name) => !name.endsWith(".tmp"))
    .map((name) => disk.readFile(`${dataDir}/log/${name}`));
}

export function appendEntry(disk: MemoryDisk, entry: Buffer): number {
  disk.makeDirectory(`${dataDir}/log`);
  const index = readLog(disk).length + 1;
  disk.replaceFile(logName(index), entry);
  return index;
}

interface NodeSetup {
  readonly disk: MemoryDisk;
  readonly random: Random;
  readonly keks: readonly Kek[];
  readonly encryption?: "on" | "off";
  /** The configured id. Default: the keyring file's, else "node-a". */
  readonly nodeId?: string;
}

export class TestNode {
  readonly setup: NodeSetup;
  readonly keystore = new Keystore(nodePrimitives);
  readonly macs: MacSource = macSource(this.keystore, nodePrimitives);
  state = new ControlState(deps);
  keeper!: KeyringFileKeeper;
  incarnation!: IncarnationPlan;
  nodeId = "node-a";
  applied = 0;
  session = 0n;
  seq = 0;
  readonly alarms: string[] = [];
  private lock: { release(): void } | null = null;

  constructor(setup: NodeSetup) {
    this.setup = setup;
  }

  static async start(setup: NodeSetup): Promise<TestNode> {
    const node = new TestNode(setup);
    try {
      await node.open();
      return node;
    } catch (error) {
      node.stop();
      throw error;
    }
  }

  stop(): void {
    this.lock?.release();
    this.lock = null;
  }

  get encryption(): "on" | "off" {
    return this.setup.encryption ?? "on";
  }

  private async open(): Promise<void> {
    const { disk, keks, random } = this.setup;
    disk.makeDirectory(dataDir);
    this.lock = disk.lock(`${dataDir}/LOCK`);
    const plan = planStart({
      locked: this.lock !== null,
      foreignNames: [],
      dataPresent: readLog(disk).length > 0 || disk.status(storePath) !== null,
      keyringFile: this.lock === null ? null : readKeyringFile(disk, dataDir),
      encryption: this.encryption,
      keks: keks.length,
    });
    if (plan.kind === "open") requireNodeId(this.setup.nodeId ?? null, plan.keyringFile.document);
    probeDirectorySync(disk, dataDir);
    const keep = (found: ConstructorParameters<typeof KeyringFileKeeper>[3]): void => {
      this.keeper = new KeyringFileKeeper(disk, dataDir, this.macs, found);
    };
    if (plan.kind === "open") {
      const { document } = plan.keyringFile;
      moveToKeystore(
        await unwrapAll(wrappedDeks(document.keys), document.cluster, keks),
        this.keystore,
      );
      keep(verifyKeyringFile(plan.keyringFile, this.macs));
      this.nodeId = document.nodeId;
      if (document.clear !== null)
        this.keystore.add(document.clear.keyId, "index", document.clear.raw);
    } else {
      this.nodeId = this.setup.nodeId ?? "node-a";
      keep(null);
      if (plan.kind === "first") await this.firstStart(random);
    }
    await this.recover();
    this.incarnation = planIncarnation(this.state, this.keeper.document, random);
    await this.keeper.raiseEpochs(this.incarnation.epochs);
    this.session = this.incarnation.session;
    this.seq = 0;
    for (;;) {
      const step = nextStep(this.state, this.incarnation, this.encryption);
      if (step === "serve") break;
      await this.propose(proposalOf(step, this.keeper.document, this.incarnation));
    }
  }

  private async firstStart(random: Random): Promise<void> {
    if (this.encryption === "off") {
      await this.keeper.write(planClearStart(random, this.nodeId));
      return;
    }
    const first = await planFirstKeys({ random, keks: this.setup.keks, nodeId: this.nodeId });
    moveToKeystore(first.deks, this.keystore);
    await this.keeper.write(first.document);
  }

  /** Reads the store, compares the keyring file with it, and replays the log. */
  private async recover(): Promise<void> {
    const { disk } = this.setup;
    const store = readStore(disk);
    const entries = readLog(disk);
    const cluster = this.keeper.exists ? this.keeper.document.cluster : null;
    this.state = fromRecords(store.records.values(), deps, cluster);
    this.applied = store.applied;
    this.state.logDigest = store.logDigest;
    if (!this.keeper.exists)
      planRebuild(this.state, { first: 1, last: entries.length }, this.encryption);
    const relation = this.keeper.exists
      ? reconcile(this.keeper.document, this.state, this.encryption).kind
      : "rewrite";
    await this.unwrapMissing(wrappedDeks(this.state.keys).map((key) => key.keyId));
    if (relation === "rewrite") await this.keeper.follow(this.state, this.nodeId);
    for (const [at, entry] of entries.entries())
      if (at + 1 > this.applied) await this.apply(at + 1, entry);
    confirmReplayed(this.keeper.document, this.state, this.encryption);
  }

  private async unwrapMissing(ids: readonly KeyId[]): Promise<void> {
    const missing = ids.filter(
      (id) => !this.keystore.has(id) || (this.keeper.exists && !this.keeper.holds(this.state, id)),
    );
    const rows = new Map(missing.map((id) => [id, this.state.keys.get(id)!]));
    const { cluster } = this.state;
    if (rows.size === 0 || cluster === null) return;
    moveToKeystore(await unwrapAll(wrappedDeks(rows), cluster, this.setup.keks), this.keystore);
  }

  /** Applies one entry of any kind, and returns its outcome. */
  async apply(index: number, entry: Buffer): Promise<Outcome | Admission> {
    assert(index === this.applied + 1);
    const header = readEntryHeader(entry);
    requireSameHistory(this.state, header, index);
    const result = await this.applyAt(index, header, entry);
    this.state.logDigest = logDigestOf(entry, deps.sha256);
    return result;
  }

  private async applyAt(
    index: number,
    header: EntryHeader,
    entry: Buffer,
  ): Promise<Outcome | Admission> {
    const opcode = entry[entryHeaderBytes]!;
    if (header.keyId !== 0 || !isControlOpcode(opcode)) {
      const admission = classify(this.state, header, index);
      if (admission === "apply") advance(this.state, header);
      this.applied = index;
      return admission;
    }
    const body = entry.subarray(entryHeaderBytes + 1);
    const bootstrap = this.state.bootstrapped ? null : bootstrapIn(entry);
    if (bootstrap !== null) {
      const missing = bootstrapDeks(bootstrap).filter(({ keyId }) => !this.keystore.has(keyId));
      moveToKeystore(await unwrapAll(missing, bootstrap.cluster, this.setup.keks), this.keystore);
    }
    const { outcome, effects } = applyControl(
      this.state,
      { index, header, opcode, body },
      verifierOf(this.macs),
    );
    if (outcome.kind === "halt") throw new StrongroomError(outcome.code, outcome.detail);
    if (outcome.kind === "noop" && outcome.alarm) this.alarms.push(outcome.reason);
    const clear = effects.clearIndexKey;
    if (clear !== null) this.keystore.add(clear.keyId, "index", clear.raw);
    await this.unwrapMissing(effects.unwrap);
    if (effects.keyringFile) await this.keeper.follow(this.state, this.nodeId);
    for (const id of effects.forget) this.keystore.drop(id);
    this.applied = index;
    return outcome;
  }

  private get previous(): Uint8Array {
    return this.state.logDigest;
  }

  /** Proposes and applies an entry. Throws the error that the proposer would get. */
  async propose(proposal: Proposal): Promise<number> {
    const outcome = await this.tryPropose(proposal);
    if (outcome.kind === "refused") throw new StrongroomError(outcome.code, outcome.detail);
    assert(outcome.kind === "accepted" || (outcome.kind === "noop" && !outcome.alarm));
    return this.applied;
  }

  async tryPropose(proposal: Proposal): Promise<Outcome> {
    const seq = proposal.opens ? 0 : ++this.seq;
    const cluster = this.state.cluster ?? this.keeper.document.cluster;
    const { session, previous } = this;
    const place = { cluster, group: deps.group, session, seq, previous };
    const payload = payloadOf(proposal, place, this.state, this.macs);
    const header = { keyId: 0, session, seq, previous };
    const entry = encodeEntry(header, payload);
    const index = appendEntry(this.setup.disk, entry);
    const outcome = await this.apply(index, entry);
    assert(typeof outcome === "object");
    return outcome;
  }

  change(change: KeyChange): Promise<number> {
    return this.propose(proposeChange(change));
  }

  async refusal(change: KeyChange): Promise<ErrorCode | string> {
    const outcome = await this.tryPropose(proposeChange(change));
    return outcome.kind === "refused" ? outcome.code : outcome.kind;
  }

  /** Writes a batch of commands. Only its header matters here. */
  async write(): Promise<Outcome | Admission> {
    const sealed = this.state.logSealedAt(this.applied + 1);
    const keyId = sealed ? this.state.current.get(this.incarnation.node.fullNodeId)!.dek : 0;
    const { session, previous } = this;
    const header = { keyId, session, seq: ++this.seq, previous };
    const entry = encodeEntry(header, Buffer.from([1]));
    return this.apply(appendEntry(this.setup.disk, entry), entry);
  }

  async rotate(purpose: "storage" | "log"): Promise<number> {
    const { keks, random } = this.setup;
    let keyId = pendingRotation(this.state, purpose);
    if (keyId === null) {
      const rotation = await planRotation(this.state, purpose, keks, random);
      keyId = rotation.keyId;
      // Zero the DEK, to prove that the wrapped keys in the entry suffice to open the key.
      rotation.dek.raw.fill(0);
      await this.change(rotation.add);
    }
    const plan = planActivation(this.state, this.keeper.document, keyId, random);
    await this.keeper.raiseEpochs(plan.epochs);
    await this.change(plan.activate);
    if (plan.session !== null) {
      this.session = plan.session;
      this.seq = 0;
    }
    return keyId;
  }

  /** Commits the changed control records and the applied index in one step, like the flusher. */
  flush(): void {
    const image = readStore(this.setup.disk);
    image.applied = this.applied;
    image.logDigest = this.previous;
    for (const record of takeChangedRecords(this.state))
      if (record.deleted) image.records.delete(rowName(record));
      else image.records.set(rowName(record), record);
    writeStore(this.setup.disk, image);
  }

  /** All rows, as the store must hold them after a flush. */
  rows(): string[] {
    return toRecords(this.state).map((one) => `${rowName(one)}=${one.value.toString("hex")}`);
  }
}
