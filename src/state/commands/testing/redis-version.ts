/**
 * Selects the commands that tests can compare with redis-server 7.0.
 * @module
 */
import type { CommandDocs } from "../command.ts";

/** False for a command of a later Redis, and for one that only this server has. */
export function isInRedis70({ since }: CommandDocs): boolean {
  return since !== undefined && Number.parseFloat(since) <= 7;
}
