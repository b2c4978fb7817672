/**
 * Checks that the data is still what the caller has read. See `Expectation` in data.proto.
 * @module
 */
import { hash } from "node:crypto";
import { StrongroomError } from "../../../base/errors.ts";
import type * as proto from "../../../proto/strongroom/admin/v1/data_pb.ts";
import type { CallConnection } from "./connection.ts";
import { errorOf, type Reply } from "./replies.ts";
import { changes, type Parsed, slotOfCommand } from "./rules.ts";

/** The errors of a read whose subject has been deleted or replaced. */
const vanished = /^(WRONGTYPE|NOGROUP|ERR no such key|ERR Path |Unknown index)/;

export const expectationsOf = (request: proto.RunCommandsRequest): proto.Expectation[] =>
  request.expect === undefined ? request.alsoExpect : [request.expect, ...request.alsoExpect];

/** An index is not a key, so WATCH does not cover it. */
export const mayBeExpected = (read: Parsed): boolean =>
  read.entry?.name === "ft.info" || (!changes(read.entry) && slotOfCommand(read) >= 0);

export const keysOf = ({ entry, args }: Parsed): Uint8Array[] =>
  entry?.access.findKeys(args).map(({ at }) => args.bytes(at)) ?? [];

const digestOf = ({ text, digest }: Pick<Reply, "text" | "digest">): Uint8Array =>
  digest?.length ? digest : hash("sha256", text, "buffer");

const hasText = (reply: Reply, wanted: Pick<Reply, "text" | "digest">): boolean =>
  Buffer.compare(digestOf(reply), digestOf(wanted)) === 0;

function matches(reply: Reply | undefined, seen: Reply): boolean {
  if (seen.kind === "") return true;
  if (reply?.kind !== seen.kind || reply.length !== seen.length) return false;
  return hasText(reply, seen) && seen.items.every((item, n) => matches(reply.items[n], item));
}

function holds({ seen, reply: text }: proto.Expectation, reply: Reply): boolean {
  if (seen !== undefined) return matches(reply, seen);
  return reply.kind !== "nil" && reply.kind !== "array" && hasText(reply, { text });
}

/**
 * Watches the keys, runs the reads, and compares their replies.
 * @returns the error that prevented the comparison, or null. @throws DATA_CHANGED.
 */
export async function check(
  connection: CallConnection,
  expectations: readonly proto.Expectation[],
  watched: readonly Uint8Array[],
): Promise<Reply | null> {
  if (expectations.length === 0) return null;
  const watch = watched.length > 0 ? [["WATCH", ...watched]] : [];
  const reads = expectations.map(({ command }) => command?.words ?? []);
  const replies = await connection.send([...watch, ...reads]);
  const errors = replies.filter(({ kind }) => kind === "error");
  const failed = errors.findLast((error) => !vanished.test(errorOf(error) as string));
  if (failed !== undefined) return failed;
  if (errors.length > 0 || !expectations.every((one, n) => holds(one, replies[watch.length + n])))
    throw new StrongroomError("DATA_CHANGED");
  return null;
}
