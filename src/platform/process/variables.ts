/**
 * Reads environment variables. A secret is removed after it is read, so that no child process and
 * no dump of the environment contains it. Each secret `NAME` can instead be in the file that
 * `NAME_FILE` specifies, which is the convention for Docker and Kubernetes secrets.
 * @module
 */

import { StrongroomError } from "../../base/errors.ts";
import type { BlockingFiles } from "../../base/ports.ts";
import { fileSecret } from "../../base/text-file.ts";
import { givenPath } from "./given-path.ts";

export type Environment = Record<string, string | undefined>;

/**
 * Values that were removed from an environment. They are kept because a second client may need the
 * same variable. Setting it to an empty string discards the value.
 */
const taken = new WeakMap<Environment, Map<string, string>>();

export const secretBytesMax = 64 * 1024;

/** Errors omit the path, because the variable may hold the secret itself by mistake. */
function readSecret(variable: string, path: string, files: BlockingFiles): Buffer {
  try {
    // Opening a named pipe could block, and the file is read again at each reload.
    const options = { bytesMax: secretBytesMax, isRegularOnly: true, subject: variable };
    const { status, bytes } = files.read(path, options);
    if (status.regular && status.bytes <= secretBytesMax) return bytes;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    throw new StrongroomError("CONFIG_UNREADABLE", `the file in ${variable}: ${code}`);
  }
  throw new StrongroomError("CONFIG_INVALID", `${variable}: must be a regular file up to 64 KiB`);
}

/**
 * Reads the file that `NAME_FILE` specifies. Its mode is not checked, because Docker mounts secrets
 * with mode 0444.
 * @returns the result of `fileSecret`, or null if that variable is not set.
 * @throws CONFIG_UNREADABLE; CONFIG_INVALID if the file is empty or `NAME` is set as well.
 */
export function readVariableFile(
  environment: Environment,
  name: string,
  files: BlockingFiles,
): string | null {
  const variable = `${name}_FILE`;
  const path = environment[variable];
  if (path === undefined) return null;
  if (environment[name] !== undefined)
    throw new StrongroomError("CONFIG_INVALID", `${name} and ${variable} are both set; remove one`);
  return fileSecret(readSecret(variable, givenPath(path, variable), files), variable);
}

/**
 * Like `takeFromEnvironment`, but each of `names` may also be given as a file.
 * @throws the errors of `readVariableFile`.
 */
export function takeVariable(
  environment: Environment,
  names: readonly string[],
  files: BlockingFiles,
): string | null {
  const [inFile] = names.flatMap((name) => readVariableFile(environment, name, files) ?? []);
  return inFile ?? takeFromEnvironment(environment, names);
}

/**
 * Returns the first of `names` that is set, and removes it from the environment. Returns null if
 * none is set.
 */
export function takeFromEnvironment(
  environment: Environment,
  names: readonly string[],
): string | null {
  const held = taken.getOrInsertComputed(environment, () => new Map<string, string>());
  for (const name of names) {
    const text = environment[name];
    delete environment[name];
    if (text === "") held.delete(name);
    else if (text !== undefined) held.set(name, text);
  }
  for (const name of names) {
    const text = held.get(name);
    if (text !== undefined) return text;
  }
  return null;
}

/**
 * Returns the first of `names` that is set. Only for variables that are not secret; they stay in
 * the environment.
 */
export function readVariable(environment: Environment, names: readonly string[]): string | null {
  for (const name of names) {
    const text = environment[name];
    if (text !== undefined && text !== "") return text;
  }
  return null;
}
