/**
 * Converts file system errors of a data directory (ENOTDIR, EACCES, EROFS, ENOSPC …) into one error
 * that names the path. The operator can fix these, so they must not look like a bug in the program.
 * Other unknown errors are still treated as bugs.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";

/** Code of a system call error. Node's own errors begin with `ERR_`. */
const systemCode = /^E[A-Z0-9]+$/;

/** True for a system call error. */
export function isSystemError(error: unknown): error is NodeJS.ErrnoException {
  if (!(error instanceof Error)) return false;
  const { code } = error as NodeJS.ErrnoException;
  return typeof code === "string" && systemCode.test(code);
}

/** @returns DATA_DIR_UNUSABLE for a system call error, otherwise `error` itself. */
export function pathError(error: unknown, dataDir: string): unknown {
  if (!isSystemError(error)) return error;
  const { code, path } = error;
  return new StrongroomError("DATA_DIR_UNUSABLE", `${path ?? dataDir}: ${code}`, { cause: error });
}

/** Runs `work`. @throws DATA_DIR_UNUSABLE in place of a system call error. */
export function whereUsable<T>(dataDir: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw pathError(error, dataDir);
  }
}
