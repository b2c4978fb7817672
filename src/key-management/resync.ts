/**
 * Compares the keyring file on disk with the serving node's keyring, lists the differences, and
 * repairs them on request. The keyring in memory wins, because each of its entries was
 * authenticated. If the keyring file is newer than the log, it is kept and the repair is refused.
 * See docs/formats/keyring-file.md.
 * @module
 */
import { StrongroomError } from "../base/errors.ts";
import type { KeyringFileDocument } from "../control/document.ts";
import { documentOf } from "../control/keyring-file.ts";
import { sameDocument } from "../control/keyring-file-compare.ts";
import type { ResyncReport } from "../replica/api/key-api.ts";
import type { PendingRequest } from "../replica/keystate/request-log.ts";
import type { Replica } from "../replica/replica.ts";

interface Step {
  readonly text: string;
  readonly repair: () => void | Promise<void>;
}

const file = "encryption/keys.json";

/**
 * @param note - The record of the repair request, or null to only list the steps.
 * @throws SIDECAR_NEWER, in which case nothing was changed; KEK_* if a key cannot be unwrapped;
 *   KEY_OPERATION_UNAVAILABLE while an entry's effects are being made durable; CLUSTER_NOT_JOINED.
 */
export function resync(replica: Replica, note: PendingRequest | null): Promise<ResyncReport> {
  return replica.node.keyTurns.run(async () => {
    if (replica.executor.effectsPending)
      throw new StrongroomError("KEY_OPERATION_UNAVAILABLE", "another key change is running");
    // The applied keyring may have keys that the file has retired since, or lack newer ones.
    if (replica.isBehindKeyring) replica.requireCaughtUp();
    const steps = stepsOf(replica);
    if (note !== null) for (const { repair } of steps) await repair();
    if (note !== null && steps.length > 0) await remember(replica, note);
    return { steps: steps.map(({ text }) => text), done: note !== null };
  });
}

/** Stores the request. If that fails, a retry finds nothing to repair. */
async function remember({ flusher, state }: Replica, note: PendingRequest): Promise<void> {
  if (state.haltedBy !== null) return;
  note.add();
  await flusher.flush().catch(() => note.drop());
}

function stepsOf(replica: Replica): Step[] {
  const { keystore, keeper } = replica.node;
  const { control } = replica;
  const { executor } = replica;
  const steps: Step[] = [];
  for (const { id, state: of } of control.keys.values()) {
    if (of !== "retired" && !keystore.has(id))
      steps.push({ text: `open key ${id} with a KEK`, repair: () => executor.unwrapMissing() });
    if (of === "retired" && keystore.has(id))
      steps.push({
        text: `remove retired key ${id} from memory`,
        repair: () => void keystore.drop(id),
      });
  }
  const wanted = wantedDocument(replica);
  const why = whyReplace(replica, wanted);
  if (why !== null)
    steps.push({ text: `rebuild ${file}: ${why}`, repair: () => keeper.write(wanted) });
  return steps;
}

/** The correct content of the file, which is the applied keyring with this node's epochs. */
function wantedDocument({ control, node }: Replica): KeyringFileDocument {
  const { keeper, identity } = node;
  const document = documentOf(control, identity.id, (id) => keeper.epochOf(id), keeper.document);
  return document ?? keeper.document;
}

/**
 * @returns the reason to rewrite the file, or null if it is correct.
 * @throws SIDECAR_NEWER.
 */
function whyReplace({ node: { keeper } }: Replica, wanted: KeyringFileDocument): string | null {
  let found: KeyringFileDocument | null;
  try {
    found = keeper.reread();
  } catch (error) {
    if (!(error instanceof StrongroomError)) throw error;
    return `it is not valid (${error.code})`;
  }
  if (found === null) return "it is missing";
  if (!found.cluster.equals(wanted.cluster)) return "it belongs to another cluster";
  if (found.nodeId !== wanted.nodeId) return `it belongs to node ${found.nodeId}`;
  if (sameDocument(found, wanted)) return null;
  const { appliedIndex } = wanted;
  if (found.appliedIndex > appliedIndex)
    throw new StrongroomError(
      "SIDECAR_NEWER",
      `it is at log entry ${found.appliedIndex}, the node at ${appliedIndex}`,
    );
  return found.appliedIndex < appliedIndex
    ? `it is at log entry ${found.appliedIndex}, the keyring at ${appliedIndex}`
    : "its incarnation numbers are wrong";
}
