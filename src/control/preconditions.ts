/**
 * Checks the preconditions of key changes on one node. A change that could not be saved, or could
 * not be opened after a restart, is rejected before it is proposed. `key-management/gate.ts` runs
 * this check on the whole group.
 * @module
 */
import { StrongroomError } from "../base/errors.ts";
import type { Disk } from "../base/ports.ts";

/**
 * With `keys`, the database must have keys. `first` marks a step of the migration to encryption,
 * which can run before there are keys. `file` needs only a writable keyring file.
 */
export type GateKind = "keys" | "first" | "file";

/** Rejects if the keyring file's directory is not writable. */
export type KeyringFileProbe = () => Promise<void>;

const probeBytes = 4096;

/**
 * Returns a probe that writes a file of the keyring file's maximum size next to it, syncs it and
 * deletes it.
 * @param directory - Directory of the keyring file.
 */
export function keyringFileProbe(disk: Disk, directory: string): KeyringFileProbe {
  const path = `${directory}/probe`;
  let turn = Promise.resolve();
  const probe = async (): Promise<void> => {
    await disk.replaceFileAsync(path, Buffer.alloc(probeBytes));
    disk.unlink(path);
  };
  return () => {
    const probed = turn.then(probe);
    turn = probed.catch(() => {});
    return probed;
  };
}

/**
 * @throws ADMIN_GATE_KEK_MISSING, ADMIN_GATE_ENCRYPTION_OFF, ADMIN_GATE_SIDECAR_UNUSABLE, for the
 *   first condition that is not met, in this order.
 */
export async function checkPreconditions(
  node: { readonly kekConfigured: boolean; readonly bootstrapped: boolean },
  probe: KeyringFileProbe,
  kind: GateKind,
): Promise<void> {
  if (kind !== "file" && !node.kekConfigured) throw new StrongroomError("ADMIN_GATE_KEK_MISSING");
  if (kind === "keys" && !node.bootstrapped) throw new StrongroomError("ADMIN_GATE_ENCRYPTION_OFF");
  try {
    await probe();
  } catch (cause) {
    const detail = (cause as NodeJS.ErrnoException).code ?? "unknown";
    throw new StrongroomError("ADMIN_GATE_SIDECAR_UNUSABLE", detail, { cause });
  }
}
