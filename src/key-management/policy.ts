/**
 * Decides when the node rotates a key automatically: by age or by the amount of data encrypted, and
 * always long before a subkey reaches its envelope limit or the node runs out of epochs under the
 * key. The limits are checked against counters once per second, never while a command is running.
 * It also rotates the keys from before an upgrade that has changed the format of the files.
 * See NIST SP 800-38D, section 8, and SP 800-57 part 1, section 5.3.
 * @module
 */

import { StrongroomError } from "../base/errors.ts";
import type { JobOptions } from "../base/job.ts";
import { epochRotateAt } from "../control/planning.ts";
import type { KeyRow } from "../control/state.ts";
import { envelopesMax } from "../crypto/envelope.ts";
import { usageOf } from "../replica/keystate/key-usage.ts";
import { hasFewEpochs } from "../replica/keystate/near-limits.ts";
import { oldFormatKeys } from "../replica/keystate/old-format.ts";
import { policiesOf } from "../replica/policies.ts";
import type { Replica } from "../replica/replica.ts";
import { renewIncarnation } from "./registration.ts";
import { KeyRequests } from "./requests.ts";
import { Rotation } from "./rotation.ts";

interface Limits {
  /** Milliseconds since the key became active, by the proposer's clock. */
  readonly ageMs: number;
  /**
   * The bytes encrypted under the key, either now on disk or written since startup, whichever is
   * more.
   */
  readonly bytes: number;
  /**
   * For a log key, the entries since it became active. For a storage key, the records on disk under
   * it.
   */
  readonly writes: number;
}

/** No limit applies to the peer key. */
type DataPurpose = "storage" | "log";

type RotationPolicy = Readonly<Record<DataPurpose, Limits>>;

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
 * Parses limits such as `30d`, `storage:100gb` or `log:1000000writes`. A limit without a purpose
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

/** A subkey is renewed at half its envelope limit, which leaves time for many failed attempts. */
const renewAt = envelopesMax / 2;
const checkMs = 1000;
/** The delay after a failure, so that an unreachable KEK is not called constantly. */
const retryMs = 60_000;
/**
 * Startup rotates only keys of at least this age, so that not every node in a cluster rotates them.
 */
const startupRotationMsMin = 3_600_000;

/**
 * Adds the jobs that rotate keys by policy. Each key has its own job, so one failure blocks no
 * other.
 */
export function addRotationJobs(replica: Replica): void {
  const { control, proposer, session, jobs, node } = replica;
  const requests = new KeyRequests(replica);
  const rotation = new Rotation(requests);
  const options: JobOptions = {
    everyMs: checkMs,
    backoff: retryMs,
    alarm: "rotation-failed",
    repeatAlarmMs: retryMs,
  };
  const canRotate = (): boolean => control.bootstrapped && proposer.refusing === null;
  jobs.whileLeading("subkey-renewal", options, async () => {
    if (canRotate() && session.sealed >= renewAt) await renewIncarnation(requests);
  });
  const isPeerKeyRefused = (): boolean =>
    (control.active("peer")?.id ?? Infinity) <= (node.keeper.document.replacedPeerKey ?? 0);
  // The other groups ignore this one in the meantime, so a failure is retried sooner.
  jobs.whileLeading("peer-key-rotation", { ...options, backoff: 5 * checkMs }, async () => {
    if (canRotate() && isPeerKeyRefused()) await rotation.because("replacement", "peer");
  });
  for (const purpose of ["storage", "log"] as const) {
    const first = control.active(purpose);
    const isOld = first !== null && node.clock.nowMs() - first.activatedMs >= startupRotationMsMin;
    const isAsked = node.options.rotateOnStartup === true && replica.state.haltedBy === null;
    const startupKeyId = isAsked && isOld ? first.id : null;
    jobs.whileLeading(`${purpose}-key-rotation`, options, async () => {
      const key = control.active(purpose);
      if (key === null || !canRotate()) return;
      const policy = parsePolicy(policiesOf(replica).rotateAfter);
      const reason = key.id === startupKeyId ? "startup" : reasonFor(replica, key, policy[purpose]);
      if (reason !== null) await rotation.because(reason, purpose);
    });
  }
}

/** The limit that the key has reached, or null if it has not reached any. */
function reasonFor(replica: Replica, key: KeyRow, limits: Limits): string | null {
  const { clock, keeper } = replica.node;
  // A follower cannot rotate the key for itself.
  const isWornOut =
    keeper.epochOf(key.id) >= epochRotateAt || hasFewEpochs(replica.control, key.id);
  if (isWornOut) return "epochs";
  if (oldFormatKeys(replica).includes(key)) return "upgrade";
  // A doubted clock would also give the new key a time in the future.
  const hasAge = key.activatedMs > 0 && replica.clockGuard.sound;
  if (hasAge && clock.nowMs() - key.activatedMs >= limits.ageMs) return "age";
  const { bytes, writes } = sealedUnder(replica, key);
  if (bytes >= limits.bytes) return "bytes";
  return writes >= limits.writes ? "writes" : null;
}

/** The data on disk under an active key, or written under it since startup. */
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
