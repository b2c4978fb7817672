/**
 * Reads a KEK from `env:NAME`: 32 bytes in an environment variable, in hex or base64. The variable
 * is removed after it is read, even if it is invalid, so that it does not appear in child processes
 * or in environment dumps. The initial environment stays visible in /proc/PID/environ, which only
 * the same user can read. The process remembers the text, because an application may open a
 * database or a backup again. Alternatively, `NAME_FILE` specifies a file with the same text.
 * @module
 */

import { StrongroomError } from "../../base/errors.ts";
import type { BlockingFiles } from "../../base/ports.ts";
import { readVariableFile, takeFromEnvironment } from "../../platform/process/variables.ts";
import { kekBytes } from "./local.ts";

export type Environment = Record<string, string | undefined>;

const hex = /^[0-9a-fA-F]{64}$/;
/** RFC 4648, sections 4 and 5: 43 characters and an optional padding character. */
const base64 = /^[A-Za-z0-9+/_-]{43}=?$/;

/**
 * @returns 32 bytes, which the caller must zero.
 * @throws KEK_MISSING if the variable is unset or empty; KEK_SIZE if it is not 32 bytes; the
 *   errors of `readVariableFile`.
 */
export function readKekVariable(
  name: string,
  environment: Environment,
  files: BlockingFiles,
): Buffer {
  const text =
    readVariableFile(environment, name, files) ?? takeFromEnvironment(environment, [name]);
  if (text === null) {
    // A program may pass the variable's value instead of its name.
    const shown = hex.test(name) || base64.test(name) ? "whose name looks like a key" : name;
    throw new StrongroomError("KEK_MISSING", `the variable ${shown} is not set`);
  }
  const encoding = hex.test(text) ? "hex" : base64.test(text) ? "base64" : null;
  if (encoding === null)
    throw new StrongroomError("KEK_SIZE", `${name} is not ${kekBytes} bytes in hex or base64`);
  const pooled = Buffer.from(text, encoding);
  const key = Buffer.allocUnsafeSlow(kekBytes);
  pooled.copy(key);
  pooled.fill(0);
  return key;
}
