/**
 * Compares the entries that a node holds with the log in etcd. Hazard: a node that does not hold
 * the log's entire history must never become the leader, because it would delete or duplicate
 * entries.
 * @module
 */
import type { EtcdChannel } from "../client/channel.ts";
import type { RangeResult } from "../client/responses.ts";
import { type GroupKeys, indexIn } from "../format/keys.ts";
import { readGroup } from "./read.ts";

/** The newest entry that the caller has received, along with all earlier ones. */
export interface Held {
  /** 0 if there is none. */
  readonly index: number;
  /** Revision that wrote the entry; 0 if this process has not read it. */
  readonly revision: number;
}

/**
 * `continues`: the log holds the newest entry unchanged, or begins with the next one. `behind`: the
 * log begins later. `ahead`: the log ends earlier. `differs`: the newest entry was written again.
 */
export type Continuity = "continues" | "behind" | "ahead" | "differs";

const timeoutMs = 1500;

/** @throws GrpcError. */
export async function compareWithLog(
  channel: EtcdChannel,
  keys: GroupKeys,
  held: Held,
): Promise<{ continuity: Continuity; revision: number }> {
  const range = keys.entriesFrom(Math.max(1, held.index));
  const get = { kind: "get", ...range, limit: 1, keysOnly: true } as const;
  const { ranges } = await readGroup(channel, keys, [get], timeoutMs);
  return classify(held, ranges[0]);
}

function classify(
  held: Held,
  { found }: RangeResult,
): { continuity: Continuity; revision: number } {
  const entry = found[0];
  const { index, revision } = held;
  if (entry === undefined) return { continuity: index === 0 ? "continues" : "ahead", revision };
  const first = indexIn(entry.key);
  if (first > index + 1) return { continuity: "behind", revision };
  if (first === index + 1) return { continuity: "continues", revision };
  const same = revision === 0 || revision === entry.modRevision;
  return { continuity: same ? "continues" : "differs", revision: entry.modRevision };
}
