/**
 * ACL LOG: the commands and logins that were refused, newest first. It contains key names, which
 * are user data, so it is kept only in memory.
 * @module
 */
import { copyOfBeginning } from "../../base/long-names.ts";
import type { Denial } from "../../state/acl/selector.ts";

type AclContext = "toplevel" | "multi" | "lua" | "module";

interface Refusal {
  readonly reason: Denial["reason"] | "auth" | "tls-cert";
  readonly context: AclContext;
  /** Name of the command, key or channel, as latin1 text. */
  readonly object: string;
  readonly user: string;
}

export interface AclLogEntry extends Refusal {
  readonly count: number;
  /** The client's line in CLIENT LIST. */
  readonly client: string;
  readonly id: number;
  readonly firstMs: number;
  readonly atMs: number;
}

/** Identical denials within this time are merged into one entry. */
const groupingMs = 60_000;
/** The maximum number of bytes of a name that an entry keeps. */
const nameBytesMax = 1024;

export const noRefusals = (): Record<Refusal["reason"], number> => ({
  auth: 0,
  "tls-cert": 0,
  command: 0,
  key: 0,
  channel: 0,
  database: 0,
});

/** Combines the logs of several nodes, as if one node had seen all refusals. */
export function mergeLogs(logs: readonly (readonly AclLogEntry[])[]): AclLogEntry[] {
  const all = logs.flat().sort((one, other) => one.firstMs - other.firstMs);
  const kindOf = ({ reason, context, object, user }: Refusal): string =>
    JSON.stringify([reason, context, object, user]);
  const merged: AclLogEntry[] = [];
  for (const [first, ...later] of Map.groupBy(all, kindOf).values()) {
    merged.push(first);
    for (const entry of later) {
      const known = merged.pop() as AclLogEntry;
      const { client, atMs } = entry.atMs > known.atMs ? entry : known;
      if (entry.firstMs - known.atMs > groupingMs) merged.push(known, entry);
      else merged.push({ ...known, client, atMs, count: known.count + entry.count });
    }
  }
  return merged.sort((one, other) => other.atMs - one.atMs || other.id - one.id);
}

export class AclLog {
  entries: readonly AclLogEntry[] = [];
  /** `acllog-max-len` */
  lengthMax = 128;
  private readonly nextId: () => number;
  /** Counts of all denials, for INFO. */
  counts = noRefusals();

  constructor(nextId: () => number) {
    this.nextId = nextId;
  }

  note(refusal: Refusal, client: string, nowMs: number): void {
    const object = copyOfBeginning(refusal.object, nameBytesMax);
    const user = copyOfBeginning(refusal.user, nameBytesMax);
    const known = this.entries.find(
      (entry) =>
        entry.reason === refusal.reason &&
        entry.context === refusal.context &&
        entry.object === object &&
        entry.user === user &&
        nowMs - entry.atMs <= groupingMs,
    );
    const { id, firstMs, count } = known ?? { id: this.nextId(), firstMs: nowMs, count: 0 };
    const entry = { ...refusal, object, user, count: count + 1, client, id, firstMs, atMs: nowMs };
    this.counts[refusal.reason]++;
    const others = this.entries.filter((other) => other !== known);
    this.entries = [entry, ...others].slice(0, this.lengthMax);
  }
}
