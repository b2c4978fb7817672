/**
 * Compares the nodes after the faults: at the same log index, all of them must have the same data.
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import type { Reply } from "../support/resp.ts";
import { connectTo } from "./cluster.ts";

const answerMsMax = 5000;
/** A digest blocks the node. A second request after a short timeout would only block it longer. */
const digestMsMax = 120_000;
/** A busy machine needs a minute to start all processes. */
const equalMsMax = 180_000;

interface NodeState {
  /** Log index of the last entry that the node has applied. */
  readonly applied: number;
  readonly digest: string;
}

/** Null if the node does not answer, or applies an entry at the moment. */
async function nodeState(host: string, withData: boolean): Promise<NodeState | null> {
  const client = await connectTo(host).catch(() => null);
  if (client === null) return null;
  const timer = setTimeout(() => client.close(), withData ? digestMsMax : answerMsMax);
  try {
    const commands = [["READONLY"], ["ROLE"], withData ? ["DEBUG", "DIGEST"] : ["PING"], ["ROLE"]];
    const [, before, digest, after] = await Promise.all(client.sendAll(commands));
    const [applied, later] = [before, after].map((role) => appliedOf(role as Reply[]));
    return applied === later ? { applied: applied as number, digest: String(digest) } : null;
  } catch {
    return null;
  } finally {
    clearTimeout(timer);
    client.close();
  }
}

/** ROLE has another form on the leader. */
const appliedOf = (role: Reply[]): number => Number(role[0] === "master" ? role[1] : role[4]);

/** @param withData - False: the digests have no meaning. */
export function nodeStates(
  hosts: readonly string[],
  withData = false,
): Promise<(NodeState | null)[]> {
  return Promise.all(hosts.map((host) => nodeState(host, withData)));
}

/**
 * Waits until the nodes of a group have applied the same entries.
 * @param withData - Also until their digests are equal. A digest leaves out keys that have expired
 *   at the time of the request, so it may differ until the old keys of moved slots are deleted.
 * @returns a text if the nodes do not converge.
 */
export async function compareNodes(hosts: readonly string[], withData: boolean): Promise<string[]> {
  const endMs = performance.now() + equalMsMax;
  for (;;) {
    const states = await nodeStates(hosts, withData);
    const areSame = (name: keyof NodeState): boolean =>
      states.every((state) => state !== null && state[name] === states[0]?.[name]);
    if (areSame("applied") && areSame("digest")) return [];
    if (performance.now() > endMs) return [`the nodes differ: ${JSON.stringify(states)}`];
    await delay(withData ? 2000 : 200);
  }
}
