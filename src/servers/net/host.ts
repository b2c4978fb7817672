/**
 * Implements the Redis layer's environment (`Host`) on Node.
 * @module
 */
import { createHash, hash } from "node:crypto";
import { arch, release, type } from "node:os";
import { systemRandom } from "../../platform/crypto/random.ts";
import { NodeDisk } from "../../platform/disk/disk.ts";
import { afterTick } from "../../platform/net/after-tick.ts";
import { connectOutgoing } from "../../platform/net/outgoing.ts";
import { systemClock } from "../../platform/process/clock.ts";
import { memoryBytes } from "../../platform/process/memory.ts";
import type { Host, ProcessStats } from "../redis/host.ts";

function processStats(totalMemoryBytes: number): ProcessStats {
  const cpu = process.cpuUsage();
  const main = process.threadCpuUsage();
  const memory = process.memoryUsage();
  return {
    pid: process.pid,
    rssBytes: memory.rss,
    rssBytesPeak: Math.max(process.resourceUsage().maxRSS * 1024, memory.rss),
    heapBytes: memory.heapUsed,
    heapReservedBytes: memory.heapTotal,
    cpuUser: cpu.user / 1e6,
    cpuSystem: cpu.system / 1e6,
    cpuUserMain: main.user / 1e6,
    cpuSystemMain: main.system / 1e6,
    totalMemoryBytes,
    system: `${type()} ${release()} ${arch() === "x64" ? "x86_64" : arch()}`,
    executable: process.execPath,
  };
}

/**
 * @param report - Receives unexpected errors from commands, which are bugs.
 * @param disconnected - Called when the server closes a connection because of a limit.
 */
export function nodeHost(
  report: Host["report"],
  disconnected: Host["disconnected"] = () => {},
): Host {
  const totalMemoryBytes = memoryBytes(new NodeDisk());
  return {
    clock: systemClock,
    random: systemRandom,
    sha256: (data) => createHash("sha256").update(data).digest(),
    sha1: (data) => hash("sha1", data, "buffer"),
    tick: afterTick,
    later: (ms, job) => {
      const timer = setTimeout(job, ms);
      timer.unref();
      return () => clearTimeout(timer);
    },
    processStats: () => processStats(totalMemoryBytes),
    block: (ms) => {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
    },
    connect: (host, port, idleMsMax) => connectOutgoing({ host, port, tls: null, idleMsMax }),
    report,
    disconnected,
  };
}
