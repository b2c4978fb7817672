/**
 * Ends the process. Hazard: `process.exit` waits for all look-ups of names that have begun. While
 * a DNS server is silent, that takes longer than a container's time for a stop.
 * @module
 */
export function exitNow(status: number): never {
  // A new program in this process ends all its threads at once.
  if (process.getActiveResourcesInfo().includes("GetAddrInfoReqWrap"))
    process.execve?.(process.execPath, ["node", "--eval", `process.exit(${status})`], {});
  process.exit(status);
}
