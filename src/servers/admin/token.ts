/**
 * Creates and checks the tokens of the admin port: 32 random bytes in hex, stored in the state
 * directory. Each start creates a new admin token, which permits everything. The read token permits
 * only read-only methods, and is kept, so that monitoring works after a restart. Its file is
 * checked through the open descriptor, and is rejected if other users can read or replace it.
 * @module
 */

import { createHash, timingSafeEqual } from "node:crypto";
import { StrongroomError } from "../../base/errors.ts";
import type { Disk, Random } from "../../base/ports.ts";
import { judged } from "../../platform/disk/secret-file.ts";
import { readFile } from "../../platform/volumes/file-calls.ts";

const tokenBytes = 32;
const tokenPattern = /^[0-9a-f]{64}$/;
const fileBytesMax = 256;

/**
 * Reads a token file, which must be accessible only to this user.
 * @returns null if the file contains no token.
 * @throws ADMIN_TOKEN_UNSAFE.
 */
function readToken(path: string): string | null {
  let text: string;
  try {
    const file = readFile(path, { bytesMax: fileBytesMax, isRegularOnly: true });
    const bytes = judged(file, ({ regular, mode, ownerTrusted }) => {
      if (!regular) throw new StrongroomError("ADMIN_TOKEN_UNSAFE", "not a regular file");
      if (!ownerTrusted)
        throw new StrongroomError("ADMIN_TOKEN_UNSAFE", "it is owned by another user");
      if ((mode & 0o077) !== 0)
        throw new StrongroomError(
          "ADMIN_TOKEN_UNSAFE",
          `its mode is ${mode.toString(8)} instead of 600`,
        );
    });
    text = bytes.toString("latin1").trim();
    bytes.fill(0);
  } catch (cause) {
    if (cause instanceof StrongroomError) throw cause;
    const code = (cause as NodeJS.ErrnoException).code ?? "unknown";
    if (code === "ENOENT") return null;
    throw new StrongroomError("ADMIN_TOKEN_UNSAFE", `cannot be read: ${code}`, { cause });
  }
  // Treat a file without a valid token as missing; an operator may have left it.
  return tokenPattern.test(text) ? text : null;
}

/**
 * Returns the read token in a file, creating it if necessary. Only the holder of the folder's lock
 * may call it.
 * @throws ADMIN_TOKEN_UNSAFE.
 */
export function keepToken(disk: Disk, random: Random, path: string): string {
  return readToken(path) ?? drawToken(disk, random, path, "read-token");
}

/** Writes a new token to a file. Only the holder of the folder's lock may call it. */
export function drawToken(
  disk: Disk,
  random: Random,
  path: string,
  purpose: "admin-token" | "read-token" = "admin-token",
): string {
  const token = random.secret(tokenBytes, purpose).toString("hex");
  disk.replaceFile(path, Buffer.from(`${token}\n`));
  return token;
}

function digest(text: string): Buffer {
  return createHash("sha256").update(text).digest();
}

/**
 * Returns a function that checks `authorization` headers. It compares in constant time, regardless
 * of the length.
 */
export function tokenCheck(token: string): (header: string | undefined) => boolean {
  const wanted = digest(`Bearer ${token}`);
  return (header) => timingSafeEqual(digest(header ?? ""), wanted);
}
