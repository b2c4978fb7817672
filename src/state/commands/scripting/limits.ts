/**
 * The last argument of a log entry that runs scripts:
 * `engine version u32 | index records u32 | flags u8 | subscribers, with flag 8 |
 * renames, with flag 16 | user`.
 * The size of the index comes from the node that proposed the entry, so DBSIZE and KEYS cost the
 * same on every replica. The commands of the script need the permissions that the user has when the
 * entry is applied.
 * @module
 */
import { ByteReader, ByteWriter } from "../../../base/bytes.ts";
import { StrongroomError } from "../../../base/errors.ts";
import { engineVersion } from "../../lua/module.ts";
import type { Args } from "../args.ts";
import type { CommandSpec } from "../command.ts";
import { CommandRenames } from "../renames.ts";
import { withUser } from "../search/logged-user.ts";
import {
  noSubscribers,
  readSubscribers,
  type SubscribersByChannel,
  writeSubscribers,
} from "./subscribers.ts";

/** Bytes before the name of the user. */
const fixedBytes = 9;
const flag = {
  isRestricted: 1,
  lacksReplicas: 2,
  isOutOfMemory: 4,
  hasSubscribers: 8,
  hasRenames: 16,
} as const;

/** Reused, because allocating its buffer takes longer than filling it. */
const writer = new ByteWriter();

export interface ScriptLimits {
  /** Records in the index of the proposing node. */
  readonly indexRecords: number;
  /** The user's name as latin1 text, or null if the script may call every command. */
  readonly user: string | null;
  /** The script must not write, because of `min-replicas-to-write`. */
  readonly lacksReplicas?: boolean | undefined;
  /** The data exceeds `maxmemory`, and nothing can be evicted. */
  readonly isOutOfMemory?: boolean;
  readonly subscribers?: SubscribersByChannel | undefined;
  /** The `rename-command` settings of the proposing node. */
  readonly renames?: CommandRenames;
}

/** The arguments of a command, as stored in the log. */
export function loggedArgs(spec: CommandSpec, args: Args, limits: ScriptLimits): Args {
  if (spec.logsUser) return withUser(args, limits.user);
  if (!spec.runsScripts) return args;
  const { indexRecords, user, subscribers = noSubscribers, renames = CommandRenames.none } = limits;
  writer.at = 0;
  writer.u32(engineVersion).u32(Math.min(indexRecords, 0xffff_ffff));
  writer.u8(
    (user === null ? 0 : flag.isRestricted) |
      (limits.lacksReplicas ? flag.lacksReplicas : 0) |
      (limits.isOutOfMemory ? flag.isOutOfMemory : 0) |
      (subscribers.size > 0 ? flag.hasSubscribers : 0) |
      (renames.isEmpty ? 0 : flag.hasRenames),
  );
  if (subscribers.size > 0) writeSubscribers(writer, subscribers);
  if (!renames.isEmpty) writer.u16(renames.text.length).bytes(Buffer.from(renames.text, "latin1"));
  if (user !== null) writer.bytes(Buffer.from(user, "latin1"));
  return args.followedBy(writer.view());
}

/**
 * Removes the limits from the arguments of a log entry.
 * @throws StrongroomError FORMAT_RANGE, FORMAT_VERSION: the node halts.
 */
export function takeLimits(args: Args): ScriptLimits {
  const last = args.count - 1;
  if (last < 0 || args.length(last) < fixedBytes)
    throw new StrongroomError("FORMAT_RANGE", "a script without its limits");
  const { buffer } = args;
  const at = args.start(last);
  const end = args.end(last);
  const version = buffer.readUInt32BE(at);
  if (version !== engineVersion)
    throw new StrongroomError("FORMAT_VERSION", `a script for version ${version} of the engine`);
  const flags = buffer[at + 8];
  const isRestricted = (flags & flag.isRestricted) !== 0;
  let subscribers = noSubscribers;
  let renames = CommandRenames.none;
  let userAt = at + fixedBytes;
  if ((flags & (flag.hasSubscribers | flag.hasRenames)) !== 0) {
    const rest = new ByteReader(buffer.subarray(userAt, end));
    if ((flags & flag.hasSubscribers) !== 0) subscribers = readSubscribers(rest);
    if ((flags & flag.hasRenames) !== 0) renames = readRenames(rest);
    userAt = end - rest.left;
  }
  if (flags >= 2 * flag.hasRenames || (!isRestricted && userAt < end))
    throw new StrongroomError("FORMAT_RANGE", "the user of a script");
  args.count = last;
  return {
    indexRecords: buffer.readUInt32BE(at + 4),
    user: isRestricted ? buffer.toString("latin1", userAt, end) : null,
    lacksReplicas: (flags & flag.lacksReplicas) !== 0,
    isOutOfMemory: (flags & flag.isOutOfMemory) !== 0,
    subscribers,
    renames,
  };
}

function readRenames(reader: ByteReader): CommandRenames {
  const renames = CommandRenames.parse(reader.bytes(reader.u16()).toString("latin1"));
  if (renames === null) throw new StrongroomError("FORMAT_RANGE", "the renames of a script");
  return renames;
}
