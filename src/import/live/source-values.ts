/**
 * Rereads individual keys from the source. Hazard: the source is ahead of the target, so a change
 * could be applied to a value that already contains it. One transaction therefore reads both the
 * value and the replication offset, and the target gets the value at exactly that offset.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import type { Word } from "../../resp/requests.ts";
import { ReplyError, type Value } from "../../resp/values.ts";
import { isPayload } from "../../state/commands/rdb/payload.ts";
import { InvalidSeries } from "../../state/commands/timeseries/rule.ts";
import { type RedisClient, replyText } from "../client.ts";
import type { Findings } from "../findings.ts";
import { isForeignPayload } from "../rdb/foreign.ts";
import { corrupted } from "../rdb/input.ts";
import { RdbLoader } from "../rdb/loader.ts";
import { readablePayload } from "../rdb/newer.ts";
import { inputOf, keyRecord, type RdbValue, valueIn } from "../rdb/records.ts";
import { isSeriesPayload } from "../rdb/series.ts";
import { destinationsIn, withLinks } from "../series-info.ts";
import { type StreamPosition, streamPositionIn } from "./source.ts";
import { placeOf, type SuspectKeys, suspectKeyOf } from "./suspect-keys.ts";

export interface SourceValue extends StreamPosition {
  readonly suspectKey: string;
  /** Null if the source does not have the key. */
  readonly payload: Buffer | null;
  /** Milliseconds since 1970. Negative if the key does not expire. */
  readonly expireAt: bigint;
  /** The reply to TS.INFO, if the key was a time series just before it was read. */
  readonly seriesInfo: Value | undefined;
}

/** @param isSeries - True if the transaction ends with TS.INFO. */
function sourceValueOf(
  suspectKey: string,
  replies: readonly Value[],
  isSeries: boolean,
): SourceValue {
  const results = replies.at(-1);
  // It is an error if the key has been deleted meanwhile, which the payload then shows.
  const seriesInfo = isSeries && Array.isArray(results) ? results.pop() : undefined;
  const refusal = replies.flat().find((reply) => reply instanceof ReplyError);
  // This is not IMPORT_SOURCE_FAILED, which the import would retry.
  if (refusal !== undefined) throw new StrongroomError("IMPORT_DUMP_REFUSED", replyText(refusal));
  const [info, dumped, time, clock] = [results].flat();
  const payload = Buffer.isBuffer(dumped) ? readablePayload(dumped) : dumped;
  const isValid = payload === null || (Buffer.isBuffer(payload) && isPayload(payload));
  const [seconds, microseconds] = Array.isArray(clock) ? clock.map(Number) : [0, 0];
  const nowMs = seconds * 1000 + Math.floor(microseconds / 1000);
  if (!isValid || !/^-?\d+$/.test(String(time)) || !Number.isInteger(nowMs))
    throw corrupted("invalid reply to DUMP");
  const given = BigInt(String(time));
  const expireAt = given < 0n ? given : given + BigInt(nowMs);
  return { ...streamPositionIn(String(info)), suspectKey, payload, expireAt, seriesInfo };
}

const isSeriesValue = ({ payload }: SourceValue): boolean =>
  payload !== null && isSeriesPayload(payload);

/** The results are ordered by position. @throws IMPORT_SOURCE_FAILED, IMPORT_DUMP_REFUSED. */
export async function readSourceValues(
  source: RedisClient,
  suspectKeys: SuspectKeys,
): Promise<SourceValue[]> {
  const [probe] = await source.exchange([["PEXPIRETIME", ""]]);
  // Redis 6 reports only the remaining time.
  const isOld = probe instanceof ReplyError && probe.message.includes("unknown command");
  // In a cluster, all keys of a transaction must be in the same slot.
  const read = async (suspectKey: string, isSeries: boolean): Promise<SourceValue> => {
    const { database, key } = placeOf(suspectKey);
    const time = isOld ? [["PTTL", key], ["TIME"]] : [["PEXPIRETIME", key]];
    const inner = [["INFO", "replication"], ["DUMP", key], ...time];
    if (isSeries) inner.push(["TS.INFO", key]);
    const commands = [["SELECT", `${database}`], ["MULTI"], ...inner, ["EXEC"]];
    return sourceValueOf(suspectKey, await source.exchange(commands), isSeries);
  };
  // TS.INFO would abort the transaction on a server without the module.
  const values = await Promise.all(suspectKeys.map((suspectKey) => read(suspectKey, false)));
  const series = values.filter(isSeriesValue).map(({ suspectKey }) => read(suspectKey, true));
  return [...values.filter((value) => !isSeriesValue(value)), ...(await Promise.all(series))];
}

/** The keys to which the rules of a time series write. */
export function destinationsOf({ suspectKey, seriesInfo }: SourceValue): SuspectKeys {
  const { database } = placeOf(suspectKey);
  return destinationsIn(seriesInfo).map((key) => suspectKeyOf(database, key));
}

/** @returns null if the target cannot store it. @throws IMPORT_DATA_UNSUPPORTED */
function completeValue(
  original: SourceValue,
  payload: Buffer,
  findings: Findings,
): RdbValue | null {
  const place = placeOf(original.suspectKey);
  try {
    const value = valueIn(payload);
    if (!isSeriesPayload(payload)) return value;
    return withLinks(value, original.seriesInfo ?? null, place, findings);
  } catch (error) {
    if (!(error instanceof InvalidSeries)) throw error;
    findings.unsupported(error.message, place);
    return null;
  }
}

/** The commands that make the target's key equal to the source's. */
export async function commandsFor(original: SourceValue, findings: Findings): Promise<Word[][]> {
  const { suspectKey, payload, expireAt } = original;
  const { database, key } = placeOf(suspectKey);
  const commands: Word[][] = [["UNLINK", Buffer.from(key)]];
  if (payload === null) return commands;
  if (isForeignPayload(payload)) {
    findings.unsupported("an array or a module value", { database, key });
    return commands;
  }
  const value = completeValue(original, payload, findings);
  if (value === null) return commands;
  await new RdbLoader({
    input: inputOf(value.version, database, keyRecord(key, value, expireAt)),
    findings,
    databaseCount: database + 1,
    shiftsExpiries: true,
    takes: () => true,
    select: async () => {},
    loaded: () => null,
    send: (...words) => {
      commands.push(words);
      return null;
    },
  }).run();
  return commands;
}
