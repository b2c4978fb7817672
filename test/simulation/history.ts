/**
 * Checks what clients have seen. They append unique tokens to lists, and read the last token of a
 * list. The final list is then the only possible order of its writes, so no search is needed: the
 * history is linearizable if and only if the places in that list agree with real time.
 * @module
 */
import { Finding } from "./world.ts";

export interface Operation {
  readonly kind: "push" | "read";
  /** The token that was pushed or read; empty for the read of an empty list. */
  token: string;
  readonly beganMs: number;
  endedMs: number;
  /** `open`: the client has got no reply. */
  fate: "done" | "refused" | "open";
  /** The reply to a push. */
  length: number;
}

interface Allowances {
  /** True if the loss of etcd may have taken this write away. */
  readonly mayBeLost: (push: Operation) => boolean;
  /** False if the history may have forked. Reads can be stale then. */
  readonly isOrdered: boolean;
}

const describe = ({ kind, token, beganMs, endedMs }: Operation): string =>
  `${kind} ${token} from ${(beganMs / 1000).toFixed(3)} to ${(endedMs / 1000).toFixed(3)} s`;

/** @throws Finding. */
export function checkList(
  operations: readonly Operation[],
  list: readonly string[],
  { mayBeLost, isOrdered }: Allowances,
): void {
  const pushes = new Map(
    operations.filter(({ kind }) => kind === "push").map((push) => [push.token, push]),
  );
  const places = new Map([["", 0]]);
  list.forEach((token, at) => {
    if (places.has(token)) throw new Finding("write applied twice", token);
    places.set(token, at + 1);
  });
  const reads = operations.filter(({ kind, fate }) => kind === "read" && fate === "done");
  for (const token of [...list, ...reads.map((read) => read.token)]) {
    const push = pushes.get(token);
    if (token === "") continue;
    if (push === undefined) throw new Finding("forged data", token);
    if (push.fate === "refused" && isOrdered)
      throw new Finding("refused write applied", describe(push));
    if (!places.has(token) && !mayBeLost(push))
      throw new Finding("read write lost", describe(push));
  }
  for (const push of pushes.values()) {
    if (push.fate !== "done" || places.get(push.token) === push.length) continue;
    if (places.has(push.token)) throw new Finding("wrong reply", describe(push));
    if (!mayBeLost(push)) throw new Finding("acknowledged write lost", describe(push));
  }
  if (isOrdered) checkOrder(operations, places);
}

/** No operation may take effect before one that had ended when it began. */
function checkOrder(operations: readonly Operation[], places: ReadonlyMap<string, number>): void {
  const rankOf = ({ kind, token }: Operation): number =>
    2 * (places.get(token) as number) + Number(kind === "read");
  const ranked = operations
    .filter(({ kind, fate, token }) => places.has(token) && (kind === "push" || fate === "done"))
    .sort((one, other) => rankOf(one) - rankOf(other) || one.beganMs - other.beganMs);
  let latest: Operation | null = null;
  for (const operation of ranked) {
    if (latest !== null && operation.fate === "done" && operation.endedMs < latest.beganMs)
      throw new Finding("not linearizable", `${describe(latest)} precedes ${describe(operation)}`);
    if (latest === null || operation.beganMs > latest.beganMs) latest = operation;
  }
}
