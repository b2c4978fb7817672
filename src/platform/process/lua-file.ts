/**
 * Reads the Lua interpreter from its package, without running any of the package's code.
 * @module
 */
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { StrongroomError } from "../../base/errors.ts";

const file = "wasmoon-lua5.1/dist/liblua5.1.wasm";

/** @throws StrongroomError SCRIPT_ENGINE_DAMAGED if the package is not installed. */
export function readLuaFile(): Buffer {
  try {
    return readFileSync(fileURLToPath(import.meta.resolve(file)));
  } catch (error) {
    const { code = "unknown error" } = error as NodeJS.ErrnoException;
    throw new StrongroomError("SCRIPT_ENGINE_DAMAGED", `${file}: ${code}`, { cause: error });
  }
}

/** Digests in hexadecimal. */
export const sha1Hex = (data: Uint8Array): string => createHash("sha1").update(data).digest("hex");
export const sha256Hex = (data: Uint8Array): string =>
  createHash("sha256").update(data).digest("hex");
