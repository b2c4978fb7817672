/**
 * The entries that a node writes without being the leader: the first entry of a new database, and
 * the entry that continues a log after a recovery. Each opens a session in which nothing else is
 * ever written.
 * @module
 */
import { assert } from "../../base/assert.ts";
import type { GroupId } from "../../base/brand.ts";
import type { Clock, Random } from "../../base/ports.ts";
import type { KeyringFileDocument } from "../../control/document.ts";
import type { MacSource } from "../../control/macs.ts";
import { type IncarnationPlan, planIncarnation } from "../../control/planning.ts";
import { nextStep, payloadOf, proposalOf } from "../../control/start.ts";
import { ControlState } from "../../control/state.ts";
import { entryHeaderBytes, writeEntryHeader } from "../../formats/codec/log-entry.ts";
import { noStamp } from "../../formats/codec/stamp.ts";
import type { Primitives } from "../../platform/crypto/primitives.ts";
import type { Replica } from "../../replica/replica.ts";

interface EntrySource {
  readonly state: ControlState;
  readonly document: KeyringFileDocument;
  readonly macs: MacSource;
  readonly clock: Clock;
}

/** The first entry that the node would propose if it started with this incarnation. */
function openingEntry(source: EntrySource, incarnation: IncarnationPlan): Buffer {
  const { state, document, macs, clock } = source;
  const step = nextStep(state, incarnation, document.clear === null ? "on" : "off");
  assert(step !== "serve");
  const proposal = proposalOf(step, document, incarnation, { ...noStamp, timeMs: clock.nowMs() });
  const at = { session: incarnation.session, seq: 0, previous: state.logDigest };
  const place = { cluster: document.cluster, group: state.deps.group, ...at };
  const payload = payloadOf(proposal, place, state, macs);
  const entry = Buffer.alloc(entryHeaderBytes + payload.length);
  writeEntryHeader(entry, 0, { keyId: 0, ...at });
  payload.copy(entry, entryHeaderBytes);
  return entry;
}

/**
 * The entry that creates the keys of a new document. Its epochs need not be durable, because
 * nothing is encrypted under them, and the registry records them before the node plans any later
 * ones.
 */
export function foundingEntry(
  document: KeyringFileDocument,
  group: GroupId,
  deps: { macs: MacSource; clock: Clock; random: Random; primitives: Primitives },
): Buffer {
  const sha256 = (data: Uint8Array): Buffer => deps.primitives.sha256(data);
  const state = new ControlState({ sha256, group }, document.cluster);
  return openingEntry({ ...deps, state, document }, planIncarnation(state, document, deps.random));
}

/** An entry that continues this node's history. @throws SIDECAR_DISK_FULL, EPOCH_EXHAUSTED. */
export async function continuingEntry({ node, control }: Replica): Promise<Buffer> {
  const { keeper, random } = node;
  const incarnation = await keeper.take((document) => planIncarnation(control, document, random));
  return openingEntry({ ...node, state: control, document: keeper.document }, incarnation);
}
