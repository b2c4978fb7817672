/**
 * Compares the keyring file with the store at startup. The keyring file is written before a store
 * commit includes an entry, so it may be ahead of the store by entries that are still in the log,
 * but should never be behind. A file that is behind is an old copy, and is rebuilt from the store,
 * whose commits have a MAC. If the file is ahead of the whole log, or belongs to another cluster or
 * history, the node refuses to start. See docs/formats/keyring-file.md.
 * @module
 */
import type { ClusterId } from "../base/brand.ts";
import { isStrongroomError, StrongroomError } from "../base/errors.ts";
import type { KeyringFileDocument } from "./document.ts";
import { type Encryption, requireEncryption } from "./guards.ts";
import { matchesState, requireOlder } from "./keyring-file-compare.ts";
import type { ControlState } from "./state.ts";

export type Reconciliation =
  | { readonly kind: "consistent" }
  /** The file is an old copy: write it again from the state (KeyringFileKeeper.follow). */
  | { readonly kind: "rewrite" }
  /** The file is ahead: the replay of the log must reach this index (confirmReplayed). */
  | { readonly kind: "await-log"; readonly index: number };

/**
 * Compares the verified keyring file with the state from the store's records, before any replay.
 * @throws SIDECAR_FOREIGN, SIDECAR_CONFLICT, ENCRYPTION_ON_OVER_CLEAR, ENCRYPTION_OFF_OVER_SEALED.
 */
export function reconcile(
  document: KeyringFileDocument,
  state: ControlState,
  encryption: Encryption,
): Reconciliation {
  if (state.cluster !== null && !state.cluster.equals(document.cluster))
    throw new StrongroomError("SIDECAR_FOREIGN");
  // If the file is ahead, the log may contain the bootstrap, so check encryption after the replay.
  const ahead = document.appliedIndex > state.keyringIndex;
  const behind = ahead && document.clear === null && encryption !== "off";
  if (!behind) checkEncryption(state, encryption);
  if (ahead) return { kind: "await-log", index: document.appliedIndex };
  if (state.keyringIndex === 0) return { kind: "consistent" };
  if (document.appliedIndex === state.keyringIndex) {
    if (!matchesState(document, state)) throw new StrongroomError("SIDECAR_CONFLICT");
    return { kind: "consistent" };
  }
  requireOlder(document, state);
  return { kind: "rewrite" };
}

/**
 * Checks the encryption mode against the store's own records, which an edited keyring file cannot
 * affect.
 */
function checkEncryption(state: ControlState, encryption: Encryption): void {
  const clear = state.clearIndexKeyId !== 0;
  if (clear || state.bootstrapped) requireEncryption(encryption, clear, state);
}

/**
 * Rejects an old copy of the store and log that is paired with a newer keyring file, even if no key
 * has changed.
 * @param last - The last entry of the log of a single node.
 * @throws SIDECAR_NEWER.
 */
export function checkLogLength({ durableIndex = 0 }: KeyringFileDocument, last: number): void {
  if (last >= durableIndex) return;
  const detail = `it is at log entry ${durableIndex}, but the log ends at ${last}`;
  throw new StrongroomError("SIDECAR_NEWER", detail);
}

/**
 * After the replay: checks that the log has reached the state in the keyring file.
 * @throws SIDECAR_NEWER, SIDECAR_CONFLICT, and the errors of `requireEncryption`.
 */
export function confirmReplayed(
  document: KeyringFileDocument,
  state: ControlState,
  encryption: Encryption,
): void {
  checkEncryption(state, encryption);
  if (document.appliedIndex === 0) return;
  if (document.appliedIndex > state.keyringIndex)
    throw new StrongroomError(
      "SIDECAR_NEWER",
      `it is at log entry ${document.appliedIndex}, but the log ends at ${state.keyringIndex}`,
    );
  if (document.appliedIndex === state.keyringIndex && !matchesState(document, state))
    throw new StrongroomError("SIDECAR_CONFLICT");
}

/**
 * Decides how to rebuild a missing keyring file. `store`: unwrap the keys in the control records,
 * open the store and verify its MACs, then write the file. `log`: replay from entry 1.
 * @throws SIDECAR_MISSING if neither has the keys; and the errors of `requireEncryption`.
 */
export function planRebuild(
  state: ControlState,
  log: { readonly first: number; readonly last: number },
  encryption: Encryption,
): "store" | "log" {
  checkEncryption(state, encryption);
  if (state.bootstrapped) return "store";
  if (log.first === 1 && log.last >= 1 && state.keyringIndex === 0) return "log";
  throw new StrongroomError("SIDECAR_MISSING");
}

/**
 * Rejects files that belong to a different cluster than the keyring file.
 * @throws SIDECAR_FOREIGN.
 */
export function checkCluster(
  document: KeyringFileDocument,
  ofFiles: ClusterId | Buffer | null,
): void {
  if (ofFiles !== null && !document.cluster.equals(ofFiles))
    throw new StrongroomError("SIDECAR_FOREIGN");
}

/**
 * Explains an error from opening the store with the keyring file's keys. If the store uses a key
 * that the keyring file lacks, the keyring file is an old copy: SIDECAR_OLDER. Other errors are
 * returned unchanged.
 */
export function explainStoreFailure(error: unknown): unknown {
  if (!isStrongroomError(error, "CRYPTO_KEY_UNKNOWN")) return error;
  const detail = error.message;
  return new StrongroomError("SIDECAR_OLDER", detail, { cause: error });
}
