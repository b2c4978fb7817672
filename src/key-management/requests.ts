/**
 * Runs key operations one at a time, with a timeout. Each log entry carries the id of its request,
 * and if the history already contains that request, the operation returns the recorded result.
 * Hazard: after a failure an entry may or may not be in the log, so only an applied entry counts.
 * See docs/design/keys.md#key-changes.
 * @module
 */

import { isStrongroomError, StrongroomError } from "../base/errors.ts";
import { labels } from "../base/labels.ts";
import { withTimeout } from "../base/timeout.ts";
import type { ControlEvent, EventKind } from "../control/history.ts";
import type { Proposal } from "../control/start.ts";
import { noStamp, requestBytes, type Stamp } from "../formats/codec/stamp.ts";
import type { Applied, RequestId } from "../replica/api/key-api.ts";
import type { RequestKind } from "../replica/keystate/local-records.ts";
import type { PendingRequest } from "../replica/keystate/request-log.ts";
import type { Replica } from "../replica/replica.ts";
import { passGate } from "./gate.ts";

/** The maximum time that a caller waits. The work continues, or the next start completes it. */
const operationMsMax = 30_000;
const attemptsMax = 3;

/** @throws KEY_REQUEST_INVALID. */
export function requestBytesOf(request: RequestId): Buffer {
  const bytes = Buffer.from(request, "hex");
  if (!/^[0-9a-fA-F]{32}$/.test(request) || bytes.every((byte) => byte === 0))
    throw new StrongroomError("KEY_REQUEST_INVALID");
  return bytes;
}

interface EntryPlan {
  readonly stamp: Stamp;
  readonly make: (stamp: Stamp) => Proposal;
  /** The session that the entry opens. By default, the entry belongs to the current session. */
  readonly opens?: bigint;
  /**
   * Called once the entry has been accepted, before the next proposal. Not called for a duplicate.
   */
  readonly accepted?: () => void;
}

/** A skip entry in the log that takes effect at the next start. */
interface AwaitedSkip {
  readonly request: Buffer;
  readonly index: number;
  readonly appliedIndex: number;
}

export class KeyRequests {
  readonly replica: Replica;
  awaited: AwaitedSkip | null = null;
  constructor(replica: Replica) {
    this.replica = replica;
  }

  /**
   * Runs `work` after all earlier operations.
   * @throws KEY_OPERATION_TIMEOUT, in which case the work continues.
   */
  exclusive<T>(work: () => Promise<T>, msMax = operationMsMax): Promise<T> {
    return this.bounded(this.replica.node.keyTurns.run(work), msMax);
  }

  private bounded<T>(work: Promise<T>, msMax: number): Promise<T> {
    return withTimeout(this.replica.node.scheduler, msMax, work, () => {
      throw new StrongroomError("KEY_OPERATION_TIMEOUT", `after ${msMax} ms`);
    });
  }

  /**
   * Runs an operator's request.
   * @param known - Builds the result for a request that has already been executed.
   * @throws KEY_REQUEST_INVALID, NODE_HALTED, NODE_STOPPING, KEY_OPERATION_TIMEOUT, and errors from
   *   `passGate` and `work`.
   */
  async mutate<T extends Applied>(
    request: RequestId,
    known: (event: ControlEvent) => T,
    work: (request: Buffer) => Promise<T>,
    msMax = operationMsMax,
  ): Promise<T> {
    const id = requestBytesOf(request);
    return this.exclusive(() => this.runOnce(id, known, work), msMax);
  }

  /** Like `mutate`, for work that queues itself behind earlier operations. */
  async guarded<T extends Applied>(
    request: RequestId,
    known: (event: ControlEvent) => T,
    work: () => Promise<T>,
    msMax = operationMsMax,
  ): Promise<T> {
    return this.bounded(this.runOnce(requestBytesOf(request), known, work), msMax);
  }

  private async runOnce<T extends Applied>(
    id: Buffer,
    known: (event: ControlEvent) => T,
    work: (id: Buffer) => Promise<T>,
  ): Promise<T> {
    const { replica } = this;
    const { control } = replica;
    const { executor } = replica;
    if (replica.requests.has(id)) throw reused(id);
    const event = control.history.find(id);
    // An entry counts as applied only once its effects are durable.
    if (event !== null && !executor.effectsPending) return known(event);
    this.requireServing();
    if (replica.state.notLeader !== null) throw replica.state.notLeader;
    await passGate(replica);
    return work(id);
  }

  /**
   * Runs an operator's request that changes only this node's files. There is no log entry, so the
   * node records the request itself: `work` stores the given request record together with the
   * change.
   * @param known - Builds the result for a request that has already been executed.
   * @throws KEY_REQUEST_INVALID, ADMIN_REQUEST_ID_REUSED, and errors from `work`.
   */
  async local<T extends object>(
    ask: { readonly request: RequestId; readonly kind: RequestKind; readonly keyId: number },
    known: () => T,
    work: (note: PendingRequest) => Promise<T>,
  ): Promise<Applied & T> {
    const { requests, machine, control } = this.replica;
    const asked = { ...ask, request: requestBytesOf(ask.request) };
    if (control.history.find(asked.request) !== null) throw reused(asked.request);
    const before = requests.find(asked);
    if (before !== null) return { ...known(), ...before };
    const { appliedIndex } = machine;
    const done = await work(requests.note(asked, appliedIndex));
    return { ...done, appliedIndex, changed: true };
  }

  /** @throws NODE_HALTED or NODE_STOPPING if the node is not serving. */
  requireServing(): void {
    const { haltedBy, isServing } = this.replica.state;
    if (haltedBy !== null)
      throw new StrongroomError("NODE_HALTED", haltedBy.message, { cause: haltedBy });
    if (!isServing) throw new StrongroomError("NODE_STOPPING");
  }

  /**
   * The request id and the current time. The id is null for an internal request, which is never
   * retried.
   */
  stamp(request: Buffer | null): Stamp {
    const timeMs = this.replica.node.clock.nowMs();
    return { request: request ?? noStamp.request, timeMs };
  }

  /** The id of an earlier step of a request, derived from the request id and the step. */
  stepOf(request: Buffer, step: string): Buffer {
    const { sha256 } = this.replica.control.deps;
    const text = Buffer.from(`${labels.requestStep}${step}\0`, "utf8");
    return sha256(Buffer.concat([text, request])).subarray(0, requestBytes);
  }

  /** The id of a request that the cluster makes automatically. Every node derives the same id. */
  derived(...parts: readonly (string | number)[]): Buffer {
    const { keeper } = this.replica.node;
    const { control } = this.replica;
    const text = Buffer.from(`${labels.requestId}${parts.join("\0")}`, "utf8");
    return control.deps
      .sha256(Buffer.concat([text, keeper.document.cluster]))
      .subarray(0, requestBytes);
  }

  /**
   * Proposes one entry, and waits until it has been applied and its effects are durable.
   * @throws the applier's reason for a refusal; DATA_OUTCOME_UNKNOWN if the node has halted. In
   *   that case only the next start reveals whether the entry is in the log, and retrying the
   *   request returns its result.
   */
  async entry(plan: EntryPlan): Promise<Applied> {
    const { replica } = this;
    const { executor } = replica;
    for (let attempt = 1; ; attempt++) {
      let before = 0;
      let changed = false;
      if (replica.state.notLeader !== null) throw replica.state.notLeader;
      try {
        const proposal = plan.make(plan.stamp);
        const index = await replica.propose(proposal, plan.opens ?? null, () => {
          before = executor.before;
          changed = executor.accepted;
          if (changed) plan.accepted?.();
        });
        await replica.notePosition(index);
        return { appliedIndex: before === 0 ? index : before, changed };
      } catch (error) {
        // The entry was a no-op, because an earlier failed entry took its place in the session.
        // Retry.
        const again = isStrongroomError(error, "NODE_ENTRY_REFUSED") && attempt < attemptsMax;
        if (!again) throw error;
      }
    }
  }
}

/**
 * Builds the result for a request that has already been executed.
 * @param keyId - The key that the request applies to. If omitted, any key matches.
 * @throws ADMIN_REQUEST_ID_REUSED if the id belongs to another operation.
 */
export function doneBefore(kind: EventKind, keyId?: number): (event: ControlEvent) => Applied {
  return (event) => {
    if (event.kind !== kind || (keyId !== undefined && event.keyId !== keyId))
      throw reused(event.request);
    return { appliedIndex: event.index, changed: false };
  };
}

/** The error for a request id that belongs to another operation. */
export function reused(request: Buffer): StrongroomError {
  return new StrongroomError("ADMIN_REQUEST_ID_REUSED", request.toString("hex"));
}
