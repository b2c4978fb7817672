/**
 * Serves the admin port and the health port while a machine has no node, because it is waiting for
 * a KEK or a majority. Otherwise, a liveness probe would restart it, and `status` would report that
 * it is not running.
 * @module
 */
import { resolve } from "node:path";
import { withTimeout } from "../../base/timeout.ts";
import { keepAliveScheduler } from "../../platform/process/scheduler.ts";
import type { Settings } from "../../setup/resolve.ts";
import type { CliContext } from "../context.ts";
import type { AdminPort } from "../serve/admin-port.ts";
import { type Logger, loggableFields } from "../serve/logger.ts";
import { lockForReading } from "../verify/lock.ts";

interface Host {
  readonly context: CliContext;
  readonly settings: Settings;
  readonly logger: Logger;
}

/** An ordinary start does not wait this long, and does not load the server. */
const delayMs = 1500;

/** @returns null if a node is using the data directory, because its admin token must stay valid. */
async function openPorts(host: Host, progress: { text: string }): Promise<AdminPort | null> {
  const { context, settings, logger } = host;
  const { openAdminPort } = await import("../serve/admin-port.ts");
  const dataDir = resolve(settings["data-dir"]);
  const exists = context.disk.status(dataDir) !== null;
  const lock = exists ? lockForReading(context.disk, dataDir) : undefined;
  if (lock === null) return null;
  lock?.release();
  return openAdminPort(context, { settings, dataDir, auditLog: null, progress }, logger);
}

/** Settles like `work`, once the ports are free again. @param progress - Read at each request. */
export async function withWaitingPorts<T>(
  host: Host,
  progress: { text: string },
  work: Promise<T>,
) {
  const ending = work.then(() => true);
  if (await withTimeout(keepAliveScheduler, delayMs, ending)) return work;
  const ports = await openPorts(host, progress).catch((error) => {
    host.logger.warn(loggableFields(error), "health checks fail while this machine is waiting");
    return null;
  });
  return work.finally(() => ports?.close());
}
