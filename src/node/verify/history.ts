/**
 * Checks that the keyring file, the store and the log have the same history, using the same rules
 * as startup: the store's control records must match the keyring file, the log must continue the
 * store's last commit, and the control entries of the log must lead to the state of the keyring
 * file. Each part may be intact while another is missing or from a different point in time, in
 * which case acknowledged writes are lost and the node refuses to start. This check is read-only.
 * Keys that appear only in the log or the store are added to the keystore. See
 * docs/formats/keyring-file.md.
 * @module
 */
import type { GroupId, LogIndex } from "../../base/brand.ts";
import { equalBytes } from "../../base/bytes.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { Disk } from "../../base/ports.ts";
import { advance, advancePassed, classifyRead, requireSameHistory } from "../../control/admit.ts";
import { applyControl, readSkip } from "../../control/apply.ts";
import {
  bootstrapDeks,
  type Kek,
  moveToKeystore,
  unwrapDek,
  type WrappedDek,
} from "../../control/deks.ts";
import { verifierOf } from "../../control/macs.ts";
import type { ControlEntry } from "../../control/outcome.ts";
import type { KnownPosition } from "../../control/positions.ts";
import { checkLogLength, confirmReplayed, reconcile } from "../../control/reconcile.ts";
import { fromRecords } from "../../control/restore.ts";
import { controlRows } from "../../control/row-text.ts";
import type { ControlState } from "../../control/state.ts";
import { bootstrapIn, isControlOpcode } from "../../formats/codec/control.ts";
import type { Skip } from "../../formats/codec/key-change.ts";
import {
  entryHeaderBytes,
  entryHeaderIn,
  logDigestOf,
  readEntryHeader,
} from "../../formats/codec/log-entry.ts";
import type { Primitives } from "../../platform/crypto/primitives.ts";
import { readLocalRows } from "../../replica/keystate/local-records.ts";
import type { LogEntry } from "../../storage/log/log.ts";
import { readEntries } from "../../storage/log/segments/reader.ts";
import type { RecoveredLog } from "../../storage/log/segments/recover.ts";
import type { Recovered } from "../../storage/store/segments/recovery/recover.ts";
import { checkLogMatchesStore, checkPosition } from "../checks.ts";
import type { KeyMaterial } from "../key-material.ts";
import type { Findings } from "./findings.ts";

interface HistoryInput {
  readonly group: GroupId;
  readonly disk: Disk;
  readonly primitives: Primitives;
  readonly foundation: KeyMaterial;
  readonly keks: readonly Kek[];
  readonly recovered: Recovered;
  readonly survey: RecoveredLog;
  /**
   * True if the log is in etcd. The keyring file may then refer to entries that are not in the
   * store.
   */
  readonly isMember: boolean;
  /** From the state directory. */
  readonly position: KnownPosition | undefined;
}

class HistoryCheck {
  private readonly input: HistoryInput;
  private readonly state: ControlState;
  /** Entries that an operator told this node to skip, by index. */
  private readonly skips = new Map<number, Skip>();

  /** @throws CONTROL_RECORDS_DAMAGED, SIDECAR_FOREIGN, SIDECAR_OTHER_NODE. */
  constructor(input: HistoryInput) {
    const { group, primitives, foundation, recovered } = input;
    const { cluster, nodeId, generation } = foundation.document;
    const records = [...recovered.storeState.controls.live()];
    const sha256 = (data: Uint8Array): Buffer => primitives.sha256(data);
    this.input = input;
    this.state = fromRecords(controlRows(records), { sha256, group }, cluster);
    const stored = readLocalRows(records).nodeId;
    // The store of a member may be a copy of another node's.
    if (stored !== null && stored !== nodeId && generation === 0)
      throw new StrongroomError("SIDECAR_OTHER_NODE", `the store belongs to node ${stored}`);
  }

  /** @throws the error that would abort the startup; KEK_*. */
  async run(): Promise<void> {
    const { state } = this;
    const { sha256 } = state.deps;
    const { foundation, recovered, survey } = this.input;
    const { document } = foundation;
    const encryption = document.clear === null ? "migrate" : "off";
    if (reconcile(document, state, encryption).kind === "rewrite")
      for (const { id, state: of } of state.keys.values())
        if (of !== "retired") await this.learn(id);
    if (this.input.isMember) return;
    const first = (survey.state?.firstIndex ?? 1) as LogIndex;
    const last = survey.last as LogIndex;
    const log = { first, last, follow: (from: number, to: number) => this.read(from, to) };
    await checkLogMatchesStore(log, recovered.durable, sha256);
    checkLogLength(document, last);
    await checkPosition(this.input.position, log, state, recovered.durable.appliedIndex);
    state.logDigest = recovered.durable.logDigest;
    await this.replay(recovered.durable.appliedIndex + 1);
    confirmReplayed(document, state, encryption);
    // A keyring file that is still behind after the replay must be an older version from the same
    // history.
    reconcile(document, state, encryption);
  }

  private read(from: number, to: number = this.input.survey.last): Generator<LogEntry> {
    const { disk, survey } = this.input;
    return readEntries(disk, survey.files, from, to);
  }

  /** Applies the effects of entries after the last commit to keys and sessions. */
  private async replay(from: number): Promise<void> {
    const { state } = this;
    this.readSkips(from);
    for (const { index, entry } of this.read(from)) {
      const skip = this.skips.get(index);
      const passed = skip !== undefined && equalBytes(skip.digest, state.deps.sha256(entry));
      const header = passed ? entryHeaderIn(entry) : readEntryHeader(entry);
      if (!passed && header !== null) requireSameHistory(state, header, index);
      state.logDigest = passed ? skip.next : logDigestOf(entry, state.deps.sha256);
      if (header === null) continue;
      const control = controlOf(index, entry);
      if (passed) advancePassed(state, header);
      else if (control !== null) await this.control(control, entry);
      else if (classifyRead(state, header, index) === "apply") advance(state, header);
    }
  }

  private async control(entry: ControlEntry, whole: Buffer): Promise<void> {
    const { state } = this;
    const { macs, keystore } = this.input.foundation;
    const bootstrap = state.bootstrapped ? null : bootstrapIn(whole);
    if (bootstrap !== null)
      for (const key of bootstrapDeks(bootstrap)) await this.open(key, bootstrap.cluster);
    const { outcome, effects } = applyControl(state, entry, verifierOf(macs));
    if (outcome.kind === "halt")
      throw new StrongroomError(outcome.code, `log entry ${entry.index}: ${outcome.detail}`);
    const clear = effects.clearIndexKey;
    if (clear !== null) keystore.add(clear.keyId, "index", clear.raw);
    for (const keyId of effects.unwrap) await this.learn(keyId);
    // This entry may have added the key that signed a skip.
    if (state.keyringIndex === entry.index) this.readSkips(entry.index + 1);
  }

  private readSkips(from: number): void {
    const verify = verifierOf(this.input.foundation.macs);
    for (const { index, entry } of this.read(from)) {
      const control = controlOf(index, entry);
      const skip = control === null ? null : readSkip(this.state, control, verify);
      if (skip !== null) this.skips.set(skip.index, skip);
    }
  }

  /** Opens a key that is missing from the keyring file. */
  private async learn(keyId: number): Promise<void> {
    const { cluster, keys } = this.state;
    const row = keys.get(keyId);
    if (row === undefined || cluster === null) throw new StrongroomError("CRYPTO_KEY_UNKNOWN");
    await this.open({ keyId: row.id, purpose: row.purpose, wrappedKeys: row.wrappedKeys }, cluster);
  }

  private async open(key: WrappedDek, cluster: Uint8Array): Promise<void> {
    const { foundation, keks } = this.input;
    if (foundation.keystore.has(key.keyId)) return;
    moveToKeystore([{ ...key, raw: await unwrapDek(key, cluster, keks) }], foundation.keystore);
  }
}

/** Null if it is not a control entry. */
function controlOf(index: number, entry: Buffer): ControlEntry | null {
  const header = entryHeaderIn(entry);
  const opcode = entry[entryHeaderBytes];
  if (header?.keyId !== 0 || !isControlOpcode(opcode)) return null;
  return { index, header, opcode, body: entry.subarray(entryHeaderBytes + 1) };
}

/**
 * Reports every error that would abort the startup as corruption.
 * @throws KEK_* if the keys cannot be opened at all.
 */
export async function verifyHistory(input: HistoryInput, findings: Findings): Promise<void> {
  try {
    await new HistoryCheck(input).run();
  } catch (error) {
    if (isStrongroomError(error) && error.code.startsWith("KEK_")) throw error;
    findings.addWhole(error);
  }
}
