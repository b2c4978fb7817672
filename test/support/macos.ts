/**
 * Makes a Node.js process on Linux behave like one on macOS, as far as Strongroom can tell:
 * `node --import macos.ts`. There is no /proc, no addon, no O_DIRECT and no O_PATH, and open(2)
 * takes a lock with O_EXLOCK. It cannot simulate APFS or the kernel's network stack.
 * @module
 */
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";

const exclusiveLock = 0x20;
const linuxFlags = fs.constants.O_DIRECT | 0o10000000;

const failure = (code: string): Error => Object.assign(new Error(code), { code, syscall: "open" });

type Functions = Record<string, unknown>;

/** Redirects the paths below /proc to a folder that does not exist. */
function hideProc(module: Functions): void {
  for (const name of Object.keys(module)) {
    if (!/^(open|exists|read(File|dir|link)|writeFile|l?stat)(Sync)?$/.test(name)) continue;
    const real = module[name] as (...args: unknown[]) => unknown;
    module[name] = (path: unknown, ...rest: unknown[]) =>
      real(String(path).startsWith("/proc/") ? `/no${path}` : path, ...rest);
  }
}

const { openSync } = fs;
fs.openSync = (path, flags, mode) => {
  if (typeof flags !== "number") return openSync(path, flags, mode);
  if ((flags & linuxFlags) !== 0) throw failure("EINVAL");
  const fd = openSync(path, flags & ~exclusiveLock, mode);
  if ((flags & exclusiveLock) === 0) return fd;
  const waits = (flags & fs.constants.O_NONBLOCK) === 0;
  const words = [...(waits ? [] : ["-n"]), "-x", "3"];
  if (spawnSync("/usr/bin/flock", words, { stdio: [0, 1, 2, fd] }).status === 0) return fd;
  fs.closeSync(fd);
  throw failure("EAGAIN");
};
hideProc(fs as unknown as Functions);
hideProc(fs.promises as unknown as Functions);
syncBuiltinESMExports();
Object.defineProperty(process, "platform", { value: "darwin" });
process.env.STRONGROOM_NATIVE = "off";
// No helper program may take the lock instead.
process.env.PATH = "/nowhere";
