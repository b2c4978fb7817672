/**
 * TIME in scripts. A log entry has a time in milliseconds. Rate limiters use the microseconds as
 * unique names, so each call returns a later time than all calls before it, including calls from
 * other scripts. The last one is replicated state: the string "clock" of the internal database.
 * @module
 */
import type { Keyspace } from "../../../keyspace/api.ts";

export const clock = Buffer.from("clock");
const clockBytes = 8;
/** The last time that was returned to a read-only script. */
let lastRead = 0;

/** @param isRead - If true, nothing may be written, and the results may differ between nodes. */
export function nextMicros({ internal }: Keyspace, isRead: boolean): number {
  const stored = internal.getString(clock);
  const last = stored === null ? 0 : Number(stored.readBigUInt64BE());
  const micros = Math.max(internal.nowMs * 1000, last + 1, isRead ? lastRead + 1 : 0);
  if (isRead) {
    lastRead = micros;
    return micros;
  }
  const value = Buffer.alloc(clockBytes);
  value.writeBigUInt64BE(BigInt(micros));
  internal.setString(clock, value);
  return micros;
}
