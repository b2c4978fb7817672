/**
 * Starts the servers that tests compare with or import from, on a free port and without files.
 * `npm run test:setup` installs them.
 * @module
 */
import { once } from "node:events";
import { connect } from "node:net";
import { join } from "node:path";
import { pause } from "../../src/platform/testing/wait.ts";
import { freePort, Process, temporaryFolder } from "./server.ts";

const conda = join(import.meta.dirname, "../../.conda");
const startMsMax = 20_000;

/** By the tag of needs.ts that a test with this server must have. */
export const peerPrograms = {
  /** Redis 8.8. */
  redis8: join(conda, "redis-server/bin/redis-server"),
  /** Valkey 9.1. */
  valkey: join(conda, "valkey-server/bin/valkey-server"),
  /** The version of the system, 7.0 in Debian 12. */
  redis: "redis-server",
} as const;

export type Peer = keyof typeof peerPrograms;

export interface Running {
  readonly port: number;
  stop(): Promise<void>;
}

/** True if the server has loaded its data. It may still ask for a password. */
async function answers(port: number): Promise<boolean> {
  const socket = connect(port, "127.0.0.1").end("PING\r\n");
  try {
    const [reply] = await Promise.race([once(socket, "data"), once(socket, "close")]);
    return /^(\+PONG|-NOAUTH)/.test(String(reply));
  } catch {
    return false;
  } finally {
    socket.destroy();
  }
}

/**
 * @param flags - Further arguments of the server. They override those of this function.
 * @param givenPort - Replaces a server that was stopped.
 * @throws with the output of the server if it does not start.
 */
export async function startPeer(
  peer: Peer,
  flags: readonly string[] = [],
  givenPort?: number,
): Promise<Running> {
  const port = givenPort ?? (await freePort());
  const place = ["--port", `${port}`, "--bind", "127.0.0.1", "--dir", temporaryFolder()];
  const quiet = ["--save", "", "--appendonly", "no", "--enable-debug-command", "local"];
  // SORT ALPHA compares text in the order of the locale.
  const environment = { LC_ALL: "C" };
  const argv = [peerPrograms[peer], ...place, ...quiet, ...flags];
  const started = new Process(argv, { environment });
  const deadline = performance.now() + startMsMax;
  while (!(await answers(port))) {
    if (!started.alive || performance.now() > deadline) {
      started.signal("SIGKILL");
      throw new Error(`${argv[0]} on port ${port} did not start: ${started.output}`);
    }
    await pause(20);
  }
  return {
    port,
    async stop() {
      await started.stop();
    },
  };
}
