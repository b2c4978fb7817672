/**
 * Creates a proof that no data on this node is encrypted under a key. It examines the files
 * themselves: the store, hints, manifest, log, keyring file and control records. The proof is
 * signed with a key derived from the active log DEK, so that it can be verified later without the
 * node. It does not cover earlier copies of the directory, or disk blocks that the file system has
 * not overwritten. See docs/operations.
 * @module
 */
import { StrongroomError } from "../base/errors.ts";
import { labels } from "../base/labels.ts";
import { type MacSource, sameTag } from "../control/macs.ts";
import { controlTables, keyringKey } from "../control/records.ts";
import { wrappedKeysOfRow } from "../control/restore.ts";
import { rowValue } from "../control/row-text.ts";
import { bootstrapIn, controlOpcodes, splitTrailer } from "../formats/codec/control.ts";
import { decodeKeyChange } from "../formats/codec/key-change.ts";
import { entryHeaderBytes, entryHeaderIn } from "../formats/codec/log-entry.ts";
import type { Proof, ProofCount } from "../replica/api/key-api.ts";
import { type Evidence, evidenceOf } from "../replica/keystate/key-usage.ts";
import { hasUnknownBackup } from "./backup-keys.ts";
import type { KeyFiles } from "./key-files.ts";
import { confirmedEntries } from "./retained-entries.ts";

/** The kind of MAC key that signs a proof. */
const macKind = "proof";
const etcdFiles =
  "etcd's files and backups keep old wrapped copies of the key, usable until the KEK is destroyed";
const unknownBackup = "the backup that the database wrote earlier: this node runs without --backup";

/**
 * Counts the data that this node's files have under any of the keys.
 * @throws CONTROL_KEY_UNKNOWN, CLUSTER_NOT_JOINED.
 */
export function dataUnder(replica: KeyFiles, keyIds: readonly number[]): Promise<Evidence> {
  // The rest of the replay, or a snapshot that is arriving, may add data under the keys.
  replica.requireCaughtUp();
  const unknown = keyIds.find((keyId) => keyId !== 0 && !replica.control.keys.has(keyId));
  if (unknown !== undefined) throw new StrongroomError("CONTROL_KEY_UNKNOWN", `key ${unknown}`);
  return evidenceOf(replica, keyIds);
}

/**
 * Counts the data that is left under a key, and signs the counts.
 * @throws CONTROL_KEY_UNKNOWN, CONTROL_NOT_BOOTSTRAPPED, CLUSTER_NOT_JOINED.
 */
export async function proofOf(replica: KeyFiles, keyId: number, scope?: "files"): Promise<Proof> {
  const { macs, keeper, clock } = replica.node;
  const { control } = replica;
  const { surfaces: files, filesExamined } = await dataUnder(replica, [keyId]);
  const backup = (scope === "files" ? null : await replica.backup?.surfaces(keyId)) ?? [];
  const surfaces = [...files, ...backup];
  const row = control.keys.get(keyId);
  const signer = control.active("log");
  if (signer === null) throw new StrongroomError("CONTROL_NOT_BOOTSTRAPPED");
  const wrappedKeys = await copiesOf(replica, [keyId]);
  const retired = row?.state === "retired";
  const counted = [...surfaces, ...wrappedKeys];
  const body = {
    keyId,
    purpose: row?.purpose ?? "storage",
    state: row?.state ?? "clear",
    clean: (retired ? counted : surfaces).every(({ count }) => count === 0) && !isActive(row),
    clusterId: keeper.document.cluster.toString("hex"),
    nodeId: keeper.document.nodeId,
    appliedIndex: replica.machine.appliedIndex,
    timeMs: clock.nowMs(),
    counted,
    unchecked: [
      ...(replica.cluster === null ? [] : [etcdFiles]),
      ...(hasUnknownBackup(replica) ? [unknownBackup] : []),
    ],
    filesExamined: filesExamined + 1,
    macKeyId: signer.id,
  } as const;
  const tag = macs.hmac(signer.id, macKind, proofText(body));
  if (tag === null) throw new StrongroomError("CRYPTO_KEY_UNKNOWN", `log key ${signer.id}`);
  return { ...body, mac: tag.toString("hex") };
}

const isActive = (row: { state: string } | undefined): boolean => row?.state === "active";

/** The signed text of a proof. It does not depend on the order of the fields in the input. */
function proofText(proof: Omit<Proof, "mac">): Buffer {
  const { keyId, purpose, state, clean, clusterId, nodeId, appliedIndex, timeMs } = proof;
  const counted = proof.counted.map(({ surface, count, bytes, files }) => {
    return { surface, count, bytes, files: [...files] };
  });
  const facts = { keyId, purpose, state, clean, clusterId, nodeId, appliedIndex, timeMs };
  const { unchecked, filesExamined, macKeyId } = proof;
  const text = JSON.stringify({ ...facts, counted, unchecked, filesExamined, macKeyId });
  return Buffer.from(labels.keyProof + text, "utf8");
}

/**
 * Verifies the signature. This requires the log key that signed the proof, so a proof expires when
 * that key is retired.
 * @throws KEY_PROOF_INVALID; CRYPTO_KEY_UNKNOWN.
 */
export function verifyProof(proof: Proof, macs: MacSource): void {
  const tag = macs.hmac(proof.macKeyId as never, macKind, proofText(proof));
  if (tag === null) throw new StrongroomError("CRYPTO_KEY_UNKNOWN", `log key ${proof.macKeyId}`);
  if (!/^[0-9a-f]{64}$/.test(proof.mac) || !sameTag(tag, Buffer.from(proof.mac, "hex")))
    throw new StrongroomError("KEY_PROOF_INVALID", `key ${proof.keyId}`);
}

/** Counts the copies of the keys in every location that may hold one. It reads the whole log. */
export async function copiesOf(
  replica: KeyFiles,
  keyIds: readonly number[],
): Promise<ProofCount[]> {
  const { keeper, keystore } = replica.node;
  const { store } = replica;
  const names = keyIds.map((keyId) => ({ table: controlTables.keyring, key: keyringKey(keyId) }));
  const wanted = new Set(names.map(({ key }) => key.toString("hex")));
  const document = keeper.reread();
  const inKeyringFile = keyIds.flatMap((keyId) => document?.keys.get(keyId)?.wrappedKeys ?? []);
  const rows = [...store.controls()].filter(
    ({ table, key }) => table === controlTables.keyring && wanted.has(key.toString("hex")),
  );
  const inRows = rows.flatMap(({ value }) => wrappedKeysOfRow(rowValue(value)));
  const older = store.compactor.olderControls(names);
  const held = keyIds.filter((keyId) => keystore.has(keyId)).length;
  return [
    count("wrap in sidecar", inKeyringFile),
    count("wrap in control records", inRows),
    { surface: "segment with older control records", count: older.length, bytes: 0, files: [] },
    count("wrap in log entries", await wrappedKeysInLog(replica, new Set(keyIds))),
    { surface: "key in memory", count: held, bytes: 0, files: [] },
  ];
}

function count(
  surface: string,
  wrappedKeys: readonly { readonly bytes: Uint8Array }[],
): ProofCount {
  const bytes = wrappedKeys.reduce((sum, wrap) => sum + wrap.bytes.length, 0);
  return { surface, count: wrappedKeys.length, bytes, files: [] };
}

async function wrappedKeysInLog(
  replica: KeyFiles,
  keyIds: ReadonlySet<number>,
): Promise<{ bytes: Uint8Array }[]> {
  const found: { bytes: Uint8Array }[] = [];
  for await (const { entry } of confirmedEntries(replica)) {
    if (entryHeaderIn(entry)?.keyId !== 0) continue;
    const bootstrap = bootstrapIn(entry);
    if (bootstrap !== null) {
      for (const key of [bootstrap.storage, bootstrap.log, bootstrap.index, bootstrap.peer])
        if (keyIds.has(key.keyId)) found.push(...key.wrappedKeys);
    } else if (entry[entryHeaderBytes] === controlOpcodes.keyChange) {
      const body = splitTrailer(entry.subarray(entryHeaderBytes + 1))?.body;
      const change = body === undefined ? null : readChange(body);
      if (change !== null && "wrappedKeys" in change && keyIds.has(change.keyId))
        found.push(...change.wrappedKeys);
    }
  }
  return found.map(({ bytes }) => ({ bytes: Uint8Array.from(bytes) }));
}

/** Null if the body is not a valid key change, in which case the applier also rejected it. */
function readChange(body: Buffer): ReturnType<typeof decodeKeyChange> | null {
  try {
    return decodeKeyChange(body);
  } catch {
    return null;
  }
}
