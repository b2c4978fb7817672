/**
 * Ends the process. Hazard: `process.exit` waits for all look-ups of names that have begun. While
 * a DNS server is silent, that takes longer than a container's time for a stop.
 * @module
 */
import { loadNative } from "../native/native.ts";

/** EX_SOFTWARE of sysexits(3). */
export const crashStatus = 70;

/** Ends the process without running or sending anything more. Any thread may call it. */
export function killProcess(): void {
  loadNative()?.exitProcess(crashStatus);
  process.kill(process.pid, "SIGKILL");
}

export function exitNow(status: number): never {
  // A new program in this process ends all its threads at once.
  if (process.getActiveResourcesInfo().includes("GetAddrInfoReqWrap"))
    process.execve?.(process.execPath, ["node", "--eval", `process.exit(${status})`], {});
  process.exit(status);
}
