/**
 * Determines whether a keyring file matches a state, is an older version of it, or belongs to a
 * different history. See docs/formats/keyring-file.md.
 * @module
 */
import { StrongroomError } from "../base/errors.ts";
import type { KeyringFileDocument } from "./document.ts";
import { isForgotten } from "./keyring.ts";
import { documentOf, keyringFileText } from "./keyring-file.ts";
import type { ControlState } from "./state.ts";

/** True if both documents have the same bytes. */
export function sameDocument(one: KeyringFileDocument, other: KeyringFileDocument): boolean {
  // The text of a keyring with a thousand keys takes milliseconds to build.
  if (one.appliedIndex !== other.appliedIndex) return false;
  return keyringFileText(one, null) === keyringFileText(other, null);
}

/** True if the state would write the same document, apart from this node's epochs. */
export function matchesState(document: KeyringFileDocument, state: ControlState): boolean {
  const epochs = (id: number): number =>
    (id === 0 ? document.clear?.localEpoch : document.keys.get(id)?.localEpoch) ?? 0;
  const raw = document.clear?.raw ?? null;
  if (state.clearIndexKeyId !== 0 && raw === null) return false;
  const expected = documentOf(state, document.nodeId, epochs, document);
  return expected !== null && sameDocument(document, expected);
}

/**
 * Checks that the document is an older version of the same history. The state must have the same
 * cutovers, and must either know each of the document's keys with the same purpose or have
 * forgotten it. A document with a pending bootstrap is always accepted.
 * @throws SIDECAR_CONFLICT.
 */
export function requireOlder(document: KeyringFileDocument, state: ControlState): void {
  if (document.appliedIndex === 0) return;
  for (const [id, key] of document.keys)
    if (state.keys.get(id)?.purpose !== key.purpose && !isForgotten(state, id))
      throw new StrongroomError("SIDECAR_CONFLICT", `key ${id}`);
  const { storageCutover, logCutover } = document;
  if (storageCutover !== 0 && storageCutover !== state.storageCutover)
    throw new StrongroomError("SIDECAR_CONFLICT", "storage cutover");
  if (logCutover !== 0 && logCutover !== state.logCutover)
    throw new StrongroomError("SIDECAR_CONFLICT", "log cutover");
}
