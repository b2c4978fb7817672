/**
 * Runs a third-party server, such as nginx or Vault, for the duration of one test.
 * @module
 */
import { once } from "node:events";
import { connect } from "node:net";
import { onTestFinished } from "vitest";
import { until } from "../../src/platform/testing/wait.ts";
import { Process } from "./server.ts";

/** Resolves once the program accepts connections on this port of the loopback. */
export async function startDaemon(
  argv: readonly string[],
  port: number,
  environment: Record<string, string> = {},
): Promise<Process> {
  const daemon = new Process(argv, { environment });
  onTestFinished(async () => {
    await daemon.stop("SIGKILL");
  });
  const listens = async (): Promise<boolean> => {
    if (!daemon.alive) throw new Error(`${argv[0]} has exited: ${daemon.output}`);
    const socket = connect(port, "127.0.0.1");
    const connected = await once(socket, "connect").catch(() => null);
    socket.destroy();
    return connected !== null;
  };
  await until(listens, () => daemon.output);
  return daemon;
}
