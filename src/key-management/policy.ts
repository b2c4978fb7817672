/**
 * Decides when the node rotates a key by itself: by age or by the amount of sealed data, and always
 * long before a subkey reaches its limit of envelopes or the node runs out of epochs under the key.
 * Limits are checked once per second from counters, never while a command runs. NIST SP 800-38D,
 * section 8; SP 800-57 part 1, section 5.3.
 * @module
 */
import { StrongroomError } from "../base/errors.ts";
import { epochRotateAt } from "../control/planning.ts";
import type { KeyRow } from "../control/state.ts";
import { envelopesMax } from "../crypto/envelope.ts";
import { usageOf } from "../replica/keystate/key-usage.ts";
import type { Replica } from "../replica/replica.ts";
import { renewIncarnation } from "./registration.ts";
import type { KeyRequests } from "./requests.ts";
import type { Rotation } from "./rotation.ts";

export interface Limits {
  /** Milliseconds since the key became active, by the proposer's clock. */
  readonly ageMs: number;
  /** Bytes sealed under the key: on disk now or written since the start, whichever is more. */
  readonly bytes: number;
  /** Log key: entries since it became active. Storage key: records on disk under it. */
  readonly writes: number;
}

/** Only a command rotates the peer key. */
type DataPurpose = "storage" | "log";

export type RotationPolicy = Readonly<Record<DataPurpose, Limits>>;

const never: Limits = {
  ageMs: Number.POSITIVE_INFINITY,
  bytes: Number.POSITIVE_INFINITY,
  writes: Number.POSITIVE_INFINITY,
};

const units: Readonly<Record<string, { readonly of: keyof Limits; readonly times: number }>> = {
  s: { of: "ageMs", times: 1000 },
  m: { of: "ageMs", times: 60_000 },
  h: { of: "ageMs", times: 3_600_000 },
  d: { of: "ageMs", times: 86_400_000 },
  kb: { of: "bytes", times: 2 ** 10 },
  mb: { of: "bytes", times: 2 ** 20 },
  gb: { of: "bytes", times: 2 ** 30 },
  tb: { of: "bytes", times: 2 ** 40 },
  writes: { of: "writes", times: 1 },
};

/**
 * Parses limits such as `30d`, `storage:100gb`, `log:1000000writes`. Without a purpose a limit
 * applies to both keys.
 * @throws KEY_POLICY_INVALID.
 */
export function parsePolicy(limits: readonly string[]): RotationPolicy {
  const policy = { storage: { ...never }, log: { ...never } };
  for (const text of limits) {
    const match = /^(?:(storage|log):)?([1-9][0-9]{0,14})(s|m|h|d|kb|mb|gb|tb|writes)$/i.exec(text);
    const unit = units[(match?.[3] ?? "").toLowerCase()];
    if (match === null || unit === undefined)
      throw new StrongroomError("KEY_POLICY_INVALID", text.slice(0, 40));
    const purposes = match[1] === undefined ? (["storage", "log"] as const) : [match[1]];
    for (const purpose of purposes as readonly DataPurpose[])
      policy[purpose] = { ...policy[purpose], [unit.of]: Number(match[2]) * unit.times };
  }
  return policy;
}

/** Renew at half of a subkey's limit of envelopes. This leaves time for many failed attempts. */
const renewAt = envelopesMax / 2;
const checkMs = 1000;
/** Pause after a failure, so that an unreachable KEK is not called constantly. */
const retryMs = 60_000;
/** Least age of a key that a start rotates, so that not every node of a cluster rotates. */
const startupRotationMsMin = 3_600_000;

/** A task that is due. After a failure only the task of this name waits. */
interface Due {
  readonly name: "load" | DataPurpose;
  readonly run: () => Promise<unknown>;
}

export class RotationClock {
  private readonly requests: KeyRequests;
  private readonly rotation: Rotation;
  private readonly policy: RotationPolicy;
  private readonly renewAt: number;
  private nextMs = 0;
  private readonly retryAt = { load: 0, storage: 0, log: 0 };
  /** Keys that were old enough at the start to be rotated. */
  private readonly atStart = new Map<DataPurpose, number>();
  private busy = false;

  constructor(requests: KeyRequests, rotation: Rotation, policy: RotationPolicy, renew = renewAt) {
    this.requests = requests;
    this.rotation = rotation;
    this.policy = policy;
    this.renewAt = renew;
  }

  /** Marks the active keys for rotation, unless they became active recently. */
  rotateAtStart(): void {
    const { clock } = this.requests.replica.node;
    const { control } = this.requests.replica;
    for (const purpose of ["storage", "log"] as const) {
      const key = control.active(purpose);
      if (key !== null && clock.nowMs() - key.activatedMs >= startupRotationMsMin)
        this.atStart.set(purpose, key.id);
    }
  }

  /** Called often; checks only when the interval has passed. */
  tick(): void {
    const { replica } = this.requests;
    const now = replica.node.clock.monotonicMs();
    if (this.busy || now < this.nextMs) return;
    this.nextMs = now + checkMs;
    const { control } = replica;
    if (replica.state.haltedBy !== null || replica.proposer.refusing !== null) return;
    if (replica.state.notLeader !== null) return;
    const due = this.due(replica, now);
    if (due === null || !control.bootstrapped) return;
    this.busy = true;
    due
      .run()
      .catch((error: Error) => {
        replica.node.alarm("rotation-failed", error, `${due.name}: ${error.message}`);
        this.retryAt[due.name] = replica.node.clock.monotonicMs() + retryMs;
      })
      .finally(() => {
        this.busy = false;
      });
  }

  /** Returns one task, the most urgent first. */
  private due(replica: Replica, now: number): Due | null {
    if (replica.session.sealed >= this.renewAt && now >= this.retryAt.load)
      return { name: "load", run: () => renewIncarnation(this.requests) };
    for (const name of ["storage", "log"] as const) {
      const key = replica.control.active(name);
      if (key === null || now < this.retryAt[name]) continue;
      const reason = this.reason(replica, key, this.policy[name]);
      if (reason !== null) return { name, run: () => this.rotation.because(reason, name) };
    }
    return null;
  }

  private reason(replica: Replica, key: KeyRow, limits: Limits): string | null {
    const { clock, keeper } = replica.node;
    if (this.atStart.get(key.purpose as DataPurpose) === key.id) return "startup";
    if (keeper.epochOf(key.id) >= epochRotateAt) return "epochs";
    if (key.activatedMs > 0 && clock.nowMs() - key.activatedMs >= limits.ageMs) return "age";
    const { bytes, writes } = sealedUnder(replica, key);
    if (bytes >= limits.bytes) return "bytes";
    return writes >= limits.writes ? "writes" : null;
  }
}

/** Data on disk under an active key, or written under it since the start. */
function sealedUnder(replica: Replica, key: KeyRow): { bytes: number; writes: number } {
  const { session, control } = replica;
  const usage = usageOf(replica, key.id);
  if (key.purpose === "storage") return { bytes: usage.storeBytes, writes: usage.storeRecords };
  const sealedFrom = Math.max(key.activated, control.logCutover);
  return {
    bytes: Math.max(usage.logBytes, session.keyId === key.id ? session.sealedBytes : 0),
    writes: control.logCutover === 0 ? 0 : replica.machine.appliedIndex - sealedFrom,
  };
}
