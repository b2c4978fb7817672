/**
 * Reads a KEK from `file:PATH`: exactly 32 raw bytes, without header, encoding or newline. Only the
 * owner may be able to write the file, and only the owner and a trusted group may read it. The
 * checks use the open descriptor, not the path. See docs/formats/kek-file.md.
 * @module
 */

import { StrongroomError } from "../../base/errors.ts";
import type { ReadStatus, Volumes } from "../../base/ports.ts";
import { isPrivate, judged } from "../../platform/disk/secret-file.ts";
import { kekBytes } from "./local.ts";
import { unavailableIfStalled } from "./secrets.ts";
import { shownPath } from "./shown-path.ts";

/** Allowed modes: read access for the owner or a trusted group, write access only for the owner. */
const modes: readonly number[] = [0o600, 0o400, 0o640, 0o440];

/**
 * @returns 32 bytes, which the caller must zero.
 * @throws KEK_MISSING, KEK_PERMISSIONS, KEK_SIZE; KEK_UNAVAILABLE after a disk error, and if the
 *   volume hangs.
 */
export async function readKekFile(volumes: Volumes, path: string): Promise<Buffer> {
  try {
    const file = await volumes.read(path, { bytesMax: kekBytes + 1, isRegularOnly: true });
    const key = judged(file, (status) => checkKeyFile(path, status));
    if (key.length === kekBytes) return key;
    key.fill(0);
    throw new StrongroomError("KEK_SIZE", `${path} changed while it was being read`);
  } catch (error) {
    throw asKekError(path, error);
  }
}

function checkKeyFile(path: string, status: ReadStatus): void {
  if (!status.regular)
    throw new StrongroomError("KEK_PERMISSIONS", `${path} is not a regular file`);
  if (!status.ownerTrusted)
    throw new StrongroomError("KEK_PERMISSIONS", `${path} belongs to another user`);
  if (!modes.includes(status.mode) || !isPrivate(status))
    throw new StrongroomError(
      "KEK_PERMISSIONS",
      `${path} has mode 0${status.mode.toString(8)}; 0600 and 0400 are allowed, and 0640 and ` +
        "0440 if root or a group of the node owns the file",
    );
  if (status.bytes !== kekBytes)
    throw new StrongroomError("KEK_SIZE", `${path} has ${status.bytes} bytes, not ${kekBytes}`);
}

/** The system's error is not kept as the cause, because it quotes the path. */
function asKekError(given: string, error: unknown): unknown {
  if (error instanceof StrongroomError) return unavailableIfStalled(error);
  const code = String((error as NodeJS.ErrnoException | null)?.code ?? "");
  const path = shownPath(given);
  if (code === "ENOENT" || code === "ENOTDIR")
    return new StrongroomError("KEK_MISSING", `${path} does not exist`);
  if (code === "EACCES" || code === "EPERM")
    return new StrongroomError("KEK_PERMISSIONS", `this user cannot read ${path}`);
  // A socket (ENXIO) or a device without a driver (ENODEV) is not a key file.
  if (code === "ENXIO" || code === "ENODEV")
    return new StrongroomError("KEK_PERMISSIONS", `${path} is not a regular file`);
  return new StrongroomError("KEK_UNAVAILABLE", `${path} cannot be read (${code})`);
}
