/**
 * Health checks for process managers and monitoring. `/healthz` responds as long as the process is
 * alive. `/readyz` returns 200 while reads and writes are served, and otherwise 503 with the
 * reasons. `/leaderz` returns 200 only on the node that executes the writes.
 * @module
 */
import { parseError } from "../../base/errors.ts";
import type { NodeStatus } from "../../replica/api/api.ts";
import {
  type KeyOperations,
  type KeyringInfo,
  missingWrapsRemedy,
} from "../../replica/api/key-api.ts";
import { shortageCodes } from "../../replica/prepare/shared-space.ts";
import { lineOf, type Problem } from "./doctor/problem.ts";
import type { Page, Pages } from "./pages.ts";

interface HealthSource {
  readonly keys: Pick<KeyOperations, "keyring" | "capability">;
  status(): NodeStatus | Promise<NodeStatus>;
}

function json(status: number, body: unknown): Page {
  return { status, type: "application/json", text: `${JSON.stringify(body)}\n` };
}

/**
 * True if etcd is short of space. Reads still work, and a different node would have the same
 * problem.
 */
function isShort({ writesRefused = "" }: NodeStatus): boolean {
  return shortageCodes.some((code) => code === parseError(writesRefused)?.code);
}

/** The reasons why the node is not serving clients. Empty if it is serving. */
function unserved(status: NodeStatus, listens: boolean): string[] {
  const { state, haltReason, writesRefused, cluster, failingJobs = [] } = status;
  if (state === "halted") return [`halted: ${haltReason ?? "unknown"}`];
  if (state === "waiting") return [`waiting: ${writesRefused}`];
  if (state === "stopping") return ["stopping"];
  if (!listens) return ["starting", ...failingJobs.map(({ problem }) => problem)];
  return cluster?.cutOff == null ? [] : [cluster.cutOff];
}

function readiness(
  source: HealthSource,
  status: NodeStatus,
  listens: boolean,
  ongoing: readonly string[],
  isStopping: boolean,
): Page {
  const reasons = isStopping ? ["stopping"] : unserved(status, listens);
  if (reasons.length > 0) reasons.push(...ongoing);
  const lines = warnings(source);
  const { writesRefused } = status;
  if (writesRefused !== undefined && isShort(status)) lines.push(writesRefused);
  else if (writesRefused !== undefined && reasons.length === 0) reasons.push(writesRefused);
  // A rolling restart waits for this, so that it does not promote a node without indexes.
  const isFollower = status.cluster?.role === "follower";
  if (status.rebuildsSearch) (isFollower ? reasons : lines).push("building search indexes");
  const ready = reasons.length === 0;
  return json(ready ? 200 : 503, { status: ready ? "ready" : "unready", reasons, warnings: lines });
}

function leadership(status: NodeStatus, listens: boolean): Page {
  const reasons = unserved(status, listens);
  if (reasons.length === 0 && status.cluster?.role === "follower")
    reasons.push("this node is not the leader, or etcd has not confirmed that it is");
  const leads = reasons.length === 0;
  return json(leads ? 200 : 503, { status: leads ? "leader" : "not leader", reasons });
}

/**
 * Finds KEKs that are failing or do not wrap all keys. While the node is running, it has
 * the keys in memory and the data can still be saved, but after a restart it cannot.
 */
export function kekProblems({ keks, keys, removedKekIds }: KeyringInfo): Problem[] {
  const found = keks
    .filter(({ healthy }) => !healthy)
    .map(({ id, provider, reason }): Problem => {
      // A KEK that cannot even be opened has no id of its own.
      const event = id === `${provider}:` ? "kek-broken" : "kek-unhealthy";
      return { event, what: `KEK ${id} fails`, error: reason };
    });
  const sealing = keys.filter(({ kekIds }) => kekIds.length > 0);
  const wrapping = new Set(sealing.flatMap(({ kekIds }) => kekIds));
  for (const id of wrapping)
    if (!keks.some((kek) => kek.id === id))
      found.push({
        event: "kek-not-configured",
        what: `KEK ${id} wraps keys but is not configured`,
        todo: "key rotations fail without it",
      });
  const working = keks.filter(({ healthy }) => healthy);
  for (const { id } of working) {
    const closed = sealing.filter(({ kekIds }) => !kekIds.includes(id)).map((key) => key.id);
    if (closed.length > 0)
      found.push({
        event: "kek-wraps-missing",
        what: `KEK ${id} does not wrap key ${closed.join(", ")}`,
        todo: missingWrapsRemedy(id, removedKekIds),
      });
  }
  const opensAll = working.some(({ id }) => sealing.every(({ kekIds }) => kekIds.includes(id)));
  if (sealing.length > 0 && !opensAll)
    found.push({
      isCritical: true,
      what: "no KEK can open all data after a restart",
      todo:
        "do not stop the node; unless a KEK is only briefly unreachable, run keys rewrap --add " +
        "with a new one, as in docs/operations/keks.md",
    });
  return found;
}

/** Problems that need attention but do not stop the node from serving. */
function warnings({ keys }: HealthSource): string[] {
  const keyring = keys.keyring();
  const { bootstrapped } = keyring;
  const { encryption, sidecarUsable } = keys.capability();
  const lines = kekProblems(keyring).map(lineOf);
  if (encryption === "off" && !bootstrapped) lines.push("encryption is off");
  if (!sidecarUsable) lines.push("the keyring file is not up to date");
  return lines;
}

const alive = async (): Promise<Page> => json(200, { status: "ok" });

/** The pages that are served until the node is open. @param progress - The current startup step. */
export function startingPages(progress: () => string): Pages {
  const starting = async (): Promise<Page> =>
    json(503, { status: "unready", reasons: [`starting: ${progress()}`], warnings: [] });
  return { "/healthz": alive, "/readyz": starting, "/leaderz": starting, "/metrics": starting };
}

/**
 * @param listens - True once clients can connect.
 * @param ongoing - The progress of a member that is rejoining its group.
 * @param isStopping - True once a stop has been requested. It does not affect `/leaderz`, because
 *   no other node passes that check before this one has handed over.
 */
export function healthPages(
  source: HealthSource,
  listens: () => boolean,
  ongoing = (): readonly string[] => [],
  isStopping = (): boolean => false,
): Pages {
  return {
    "/healthz": alive,
    "/readyz": async () =>
      readiness(source, await source.status(), listens(), ongoing(), isStopping()),
    "/leaderz": async () => leadership(await source.status(), listens()),
  };
}
