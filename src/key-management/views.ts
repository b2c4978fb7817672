/**
 * Returns a node's keyring, capabilities and key history. It changes nothing, and the results
 * contain no secrets.
 * @module
 */
import { type KeyRow, placeOf, type WriterRow } from "../control/state.ts";
import { envelopesMax } from "../crypto/envelope.ts";
import type {
  Capability,
  KeyEvent,
  KeyInfo,
  KeyPurpose,
  KeyringInfo,
  WriterInfo,
} from "../replica/api/key-api.ts";
import { type KeyUsageOf, usageOfAll } from "../replica/keystate/key-usage.ts";
import type { Replica } from "../replica/replica.ts";
import { removedKekIds } from "./kek-watch.ts";

const hex16 = (value: bigint): string => value.toString(16).padStart(16, "0");

export function capabilityOf(replica: Replica): Capability {
  const { executor, node, control } = replica;
  const { keeper, kekSet, primitives, identity } = node;
  const { document } = keeper;
  const localEpochs: Record<string, number> = {};
  for (const [id, { localEpoch }] of document.keys)
    if (localEpoch > 0) localEpochs[String(id)] = localEpoch;
  return {
    encryptionCapable: true,
    encryption: control.logCutover > 0 ? "on" : "off",
    kekConfigured: kekSet.keks.length > 0,
    sidecarPresent: keeper.exists,
    sidecarUsable: !executor.waiting,
    build: primitives.kind,
    nodeId: document.nodeId,
    fullNodeId: hex16(identity.fullNodeId),
    localEpochs,
  };
}

export function keyringOf(replica: Replica): KeyringInfo {
  const { control, store, machine, applier, node } = replica;
  const { document } = node.keeper;
  const active = (purpose: KeyPurpose): number => control.active(purpose)?.id ?? 0;
  const { haltedBy, isStopping } = replica.state;
  return {
    clusterId: document.cluster.toString("hex"),
    nodeId: document.nodeId,
    bootstrapped: control.bootstrapped,
    active: {
      storage: active("storage"),
      log: active("log"),
      index: active("index"),
      peer: active("peer"),
    },
    storageCutover: control.storageCutover,
    logCutover: control.logCutover,
    appliedIndex: machine.appliedIndex,
    durableIndex: store.durable.appliedIndex,
    keys: keysOf(replica),
    keks: replica.node.kekSet.known(),
    configuredKekIds: node.kekSet.configuredIds,
    removedKekIds: removedKekIds(replica),
    writers: [...control.writers.values()].map((row) => writerOf(replica, row)),
    rewrites: replica.rewrites.all(),
    state: haltedBy !== null ? "halted" : isStopping ? "stopping" : "serving",
    haltReason: applier.haltReason,
  };
}

function writerOf({ control }: Replica, row: WriterRow): WriterInfo {
  const incarnation = control.incarnations.get(placeOf(row.dek, row.node16));
  return {
    keyId: row.dek,
    node16: row.node16,
    fullNodeId: hex16(row.fullNodeId),
    firstSeen: row.firstSeen,
    lastSeen: row.lastSeen,
    session: incarnation === undefined ? "" : hex16(incarnation.session),
    open: incarnation?.open ?? false,
  };
}

function keysOf(replica: Replica): KeyInfo[] {
  const usage = usageOfAll(replica);
  const sealed = [...replica.control.keys.values()].map((key) => ({
    id: key.id,
    purpose: key.purpose,
    state: key.state,
    ...amountOf(usage.get(key.id)),
    kekIds: key.wrappedKeys.map((wrap) => wrap.kekId),
    createdMs: key.createdMs,
    createdIndex: key.created,
    activatedIndex: key.activated,
    writesLeft: writesLeft(replica, key),
  }));
  const clear = usage.get(0);
  const never = { createdMs: 0, createdIndex: 0, activatedIndex: 0, writesLeft: 0 };
  if (clear === undefined || clear.storeSegments === 0) return sealed;
  const { storeBytes: bytes, storeRecords: records } = clear;
  const row = { id: 0, purpose: "storage", state: "clear", bytes, records, kekIds: [] } as const;
  return [{ ...row, ...never }, ...sealed];
}

/**
 * The number of writes left under the current subkey. Each session and segment has its own subkey.
 */
function writesLeft({ session }: Replica, key: KeyRow): number {
  if (key.state !== "active" || key.purpose === "index" || key.purpose === "peer") return 0;
  if (key.purpose === "storage") return envelopesMax;
  return session.keyId === key.id ? envelopesMax - session.sealed : envelopesMax;
}

/** A key has either records in the store or entries in the log, never both. */
function amountOf(usage: KeyUsageOf | undefined): { bytes: number; records: number } {
  if (usage === undefined) return { bytes: 0, records: 0 };
  const { storeBytes, logBytes, storeRecords, logEntries } = usage;
  return { bytes: storeBytes + logBytes, records: storeRecords + logEntries };
}

/**
 * Ordered with the newest last. The proposer is the node's name if known, otherwise its full node
 * id.
 */
export function historyOf({ node: { identity }, control }: Replica): readonly KeyEvent[] {
  return [...control.history.events.values()].map((event) => ({
    index: event.index,
    timeMs: event.timeMs,
    proposer: event.proposer === identity.fullNodeId ? identity.id : hex16(event.proposer),
    kind: event.kind,
    keyId: event.keyId,
    purpose: event.purpose ?? "",
    detail: event.detail,
  }));
}
