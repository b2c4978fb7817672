/**
 * Finds out whether a Redis server on this machine may be using a directory, from /proc. It cannot
 * see into other containers, and finds nothing on systems without /proc.
 * @module
 */
import { readdir, readFile, readlink } from "node:fs/promises";

const serverNames = /^(redis|valkey|keydb|redict)-(server|stack)/;

async function usesAny(pid: string, directories: readonly string[]): Promise<boolean> {
  // The process may have ended in the meantime.
  const name = await readFile(`/proc/${pid}/comm`, "latin1").catch(() => "");
  if (!serverNames.test(name)) return false;
  // Redis makes `dir` its working directory. That of another user is hidden, so it may be this one.
  return readlink(`/proc/${pid}/cwd`).then(
    (directory) => directories.includes(directory),
    ({ code }: NodeJS.ErrnoException) => code === "EACCES",
  );
}

/** @param directories - With their symbolic links resolved. */
export async function isRedisRunningIn(directories: readonly string[]): Promise<boolean> {
  const entries = await readdir("/proc").catch(() => []);
  for (const pid of entries.filter((name) => /^\d+$/.test(name)))
    if (await usesAny(pid, directories)) return true;
  return false;
}
