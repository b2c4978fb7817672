/**
 * Code shared by the subcommands of XGROUP.
 * @module
 */
import type { Database } from "../../../keyspace/api.ts";
import { CommandError } from "../../../keyspace/errors.ts";
import { type Group, groupOf } from "../../../keyspace/streams/groups.ts";
import { openStream, type Stream } from "../../../keyspace/streams/stream.ts";
import type { Args } from "../../args.ts";
import type { CommandContext, KeyPreload } from "../../command.ts";
import { subcommandSyntax } from "../../container.ts";
import { noSuchGroup } from "../lookup.ts";

/** The arguments that all subcommands have. */
export interface GroupCall {
  readonly key: Buffer;
  readonly name: Buffer;
}

export interface ConsumerCall extends GroupCall {
  readonly consumer: Buffer;
}

export const parseGroup = (args: Args): GroupCall => ({ key: args.bytes(0), name: args.bytes(1) });

export const parseConsumer = (args: Args): ConsumerCall => ({
  ...parseGroup(args),
  consumer: args.bytes(2),
});

export function preloadKey({ db }: CommandContext, { key }: GroupCall, needs: KeyPreload): void {
  needs.read(db, key);
}

/** @throws CommandError if the key is absent. */
export function streamOrError(db: Database, key: Buffer): Stream {
  const stream = openStream(db.stream(key));
  if (stream !== null) return stream;
  throw new CommandError(
    "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to " +
      "use the MKSTREAM option to create an empty stream automatically.",
  );
}

/** @throws CommandError if the key or the group is absent. */
export function existingGroup(db: Database, { key, name }: GroupCall): Group {
  const group = groupOf(streamOrError(db, key), name);
  if (group === null) throw noSuchGroup(key, name);
  return group;
}

/** CREATE and SETID. */
export interface PositionCall extends GroupCall {
  /** The id is checked after the key has been found, as in Redis. */
  readonly args: Args;
  readonly createsStream: boolean;
  /** -1: unknown. */
  readonly entriesRead: bigint;
}

/** Parses `key group id [MKSTREAM] [ENTRIESREAD entries-read]`. SETID has no MKSTREAM. */
export function parsePosition(args: Args, creates: boolean): PositionCall {
  let createsStream = false;
  let entriesRead = -1n;
  for (let at = 3; at < args.count; at++)
    if (creates && args.is(at, "mkstream")) createsStream = true;
    else if (args.is(at, "entriesread") && at + 1 < args.count) {
      entriesRead = args.int64(++at);
      if (entriesRead < -1n)
        throw new CommandError("ERR value for ENTRIESREAD must be positive or -1");
    } else throw subcommandSyntax("xgroup", creates ? "create" : "setid");
  return { ...parseGroup(args), args, createsStream, entriesRead };
}

/** A group cannot have read more entries than were added. */
export const possibleReads = ({ header }: Stream, entriesRead: bigint): bigint =>
  entriesRead > header.entriesAdded ? header.entriesAdded : entriesRead;
