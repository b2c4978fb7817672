/**
 * Free ports for servers of tests.
 * @module
 */
import { randomInt } from "node:crypto";
import { createServer } from "node:net";

/**
 * Below the range from which the system assigns ports, so that no other program gets one of these.
 */
const portsFrom = 12_000;
/** Each worker has its own ports, and uses them in turn. */
const portCount = 1200;
const ownPorts = portsFrom + (Number(process.env.VITEST_POOL_ID ?? 0) % 8) * portCount;
/** MinIO refuses to listen on this port, even if its console is disabled. */
const minioConsolePort = 13_333;
let portsTaken = randomInt(portCount / 2);

/** A loopback port that was free a moment ago. */
export async function freePort(): Promise<number> {
  for (;;) {
    const port = ownPorts + (portsTaken++ % portCount);
    if (port === minioConsolePort) continue;
    const probe = createServer();
    const free = await new Promise<boolean>((resolve) => {
      probe.once("error", () => resolve(false));
      probe.listen(port, "127.0.0.1", () => probe.close(() => resolve(true)));
    });
    if (free) return port;
  }
}
