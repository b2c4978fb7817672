/**
 * Tests a KEK by wrapping and unwrapping 32 random bytes, and by checking that it refuses to unwrap
 * them with a different binding. This also detects a replaced key, and a service that is too old to
 * support the binding. The test makes three calls and never runs during a read or write.
 * @module
 */
import { equalBytes } from "../../base/bytes.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { Clock, Random } from "../../base/ports.ts";
import { dekBytes, type KekProvider } from "./provider.ts";

export interface KekHealth {
  readonly id: string;
  readonly provider: string;
  readonly healthy: boolean;
  /** `[CODE] reason`, without secrets; empty if healthy. */
  readonly reason: string;
  /** Time of the test, milliseconds since 1970. */
  readonly checkedMs: number;
  /** Duration of one wrap and one unwrap. */
  readonly latencyMs: number;
}

/** `cluster id 16 | purpose u8 | key_id u32`, all zero: no real key has the purpose or id 0. */
const probeBinding = Buffer.alloc(21);
const otherBinding = Buffer.alloc(21, 0xff);

/** Never throws if the KEK fails. The provider limits the duration. */
export async function probeKek(
  kek: KekProvider,
  deps: { readonly clock: Clock; readonly random: Random },
): Promise<KekHealth> {
  const { id, provider } = kek;
  const checkedMs = deps.clock.nowMs();
  const start = deps.clock.monotonicMs();
  const latency = (): number => Math.round((deps.clock.monotonicMs() - start) * 10) / 10;
  try {
    const wrapped = await roundTrip(kek, deps.random);
    const latencyMs = latency();
    await mustNotMove(kek, wrapped);
    return { id, provider, healthy: true, reason: "", checkedMs, latencyMs };
  } catch (error) {
    if (!isStrongroomError(error)) throw error;
    const reason = error.message;
    return { id, provider, healthy: false, reason, checkedMs, latencyMs: latency() };
  }
}

async function roundTrip(kek: KekProvider, random: Random): Promise<Buffer> {
  const sample = random.secret(dekBytes, "kek-check");
  const wrapped = await kek.wrap(sample, probeBinding);
  const opened = await kek.unwrap(wrapped, probeBinding);
  const same = equalBytes(sample, opened);
  opened.fill(0);
  if (!same)
    throw new StrongroomError(
      "KEK_REFUSED",
      "unwrapping did not return the bytes that were wrapped",
    );
  return wrapped;
}

async function mustNotMove(kek: KekProvider, wrapped: Buffer): Promise<void> {
  try {
    (await kek.unwrap(wrapped, otherBinding)).fill(0);
  } catch (error) {
    if (isStrongroomError(error, "KEK_WRONG")) return;
    throw error;
  }
  throw new StrongroomError("KEK_UNSUITABLE", "it ignores the associated data of a wrapped key");
}
