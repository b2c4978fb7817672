/**
 * Creates and checks the tokens of the admin port: 32 random bytes in hex, in files of the state
 * directory. Each start creates a new admin token, which permits everything. The read token permits
 * only read-only methods, and is kept, so that monitoring works after a restart. The file of the
 * kept token is checked through its open descriptor: if other users can read or replace it, it is
 * refused.
 * @module
 */
import { createHash, timingSafeEqual } from "node:crypto";
import { StrongroomError } from "../../base/errors.ts";
import type { Disk, Random } from "../../base/ports.ts";
import { readSecretFile } from "../../platform/disk/secret-file.ts";

const tokenBytes = 32;
const tokenPattern = /^[0-9a-f]{64}$/;
const fileBytesMax = 256;

/**
 * Reads a token file, which only this user may be able to access.
 * @returns null if the file contains no token.
 * @throws ADMIN_TOKEN_UNSAFE.
 */
function readToken(path: string): string | null {
  let text: string;
  try {
    const bytes = readSecretFile(path, fileBytesMax, ({ regular, mode, ownerTrusted }) => {
      if (!regular) throw new StrongroomError("ADMIN_TOKEN_UNSAFE", "not a regular file");
      if (!ownerTrusted) throw new StrongroomError("ADMIN_TOKEN_UNSAFE", "another user owns it");
      if ((mode & 0o077) !== 0)
        throw new StrongroomError("ADMIN_TOKEN_UNSAFE", `mode ${mode.toString(8)}, not 600`);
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
 * Returns the token of a file and creates it if necessary. Only the holder of the folder's lock may
 * call it.
 * @throws ADMIN_TOKEN_UNSAFE.
 */
export function keepToken(disk: Disk, random: Random, path: string): string {
  return readToken(path) ?? drawToken(disk, random, path);
}

/** Writes a new token to a file. Only the holder of the folder's lock may call it. */
export function drawToken(disk: Disk, random: Random, path: string): string {
  const token = random.bytes(tokenBytes).toString("hex");
  disk.replaceFile(path, Buffer.from(`${token}\n`));
  return token;
}

function digest(text: string): Buffer {
  return createHash("sha256").update(text).digest();
}

/**
 * Returns a check of `authorization` headers. It compares in constant time, whatever the length.
 */
export function tokenCheck(token: string): (header: string | undefined) => boolean {
  const wanted = digest(`Bearer ${token}`);
  return (header) => timingSafeEqual(digest(header ?? ""), wanted);
}
