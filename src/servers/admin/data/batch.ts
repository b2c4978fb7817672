/**
 * Runs those commands of a call that belong to this node's group.
 * @module
 */
import { StrongroomError } from "../../../base/errors.ts";
import type { RunCommandsRequest } from "../../../proto/strongroom/admin/v1/data_pb.ts";
import type { User } from "../../../state/acl/user.ts";
import type { RedisServer } from "../../redis/server/server.ts";
import { type Actor, mayRun, userOf } from "./actor.ts";
import { CallConnection } from "./connection.ts";
import { check, expectationsOf, keysOf } from "./expectations.ts";
import { errorOf, errorReply, type Reply, type ReplyLimits } from "./replies.ts";
import {
  isFiltered,
  type Parsed,
  parseCommand,
  refusalOf,
  slotOfCommand,
  withoutForeignKeys,
} from "./rules.ts";

/** The limits for a whole call. */
const replyLimits: ReplyLimits = {
  stringBytesMax: 2 ** 20,
  totalBytesMax: 2 * 2 ** 20,
  itemsMax: 20_000,
};

/** One group's share of a call's limits. */
export interface Share {
  /** The number of groups that share the reply limits. */
  readonly groups: number;
  readonly msMax: number;
}

function limitsOf(stringBytesMax: number, { groups }: Share): ReplyLimits {
  return {
    stringBytesMax,
    totalBytesMax: replyLimits.totalBytesMax / groups,
    itemsMax: replyLimits.itemsMax / groups,
    hasDigests: true,
  };
}

/**
 * @returns the replies, or the error that prevented all commands from running. @throws
 *   DATA_CHANGED.
 */
async function transact(connection: CallConnection, commands: readonly Parsed[]) {
  const replies = await connection.send([["MULTI"], ...commands.map((c) => c.words), ["EXEC"]]);
  const result = replies.at(-1) as Reply;
  if (result.kind === "nil") throw new StrongroomError("DATA_CHANGED");
  if (result.kind !== "array") return replies.find((one) => one.kind === "error") as Reply;
  const cut = errorReply(
    "ERR the command ran, but its reply was dropped because the earlier replies are too long",
  );
  return commands.map((_, n) => result.items[n] ?? cut);
}

/** Like `transact`, for a user who may not use transactions. It stops at the first error. */
async function oneByOne(connection: CallConnection, commands: readonly Parsed[]) {
  const replies: Reply[] = [];
  for (const { words } of commands) {
    const last = replies.at(-1);
    if (last?.kind !== "error") replies.push(...(await connection.send([words])));
    else if (replies.length === 1) return last;
    else replies.push(errorReply("ERR the command did not run, because an earlier one failed"));
  }
  return replies;
}

async function converse(
  { table }: RedisServer,
  connection: CallConnection,
  user: User,
  request: RunCommandsRequest,
  commands: readonly Parsed[],
): Promise<Reply[] | Reply> {
  const { database, atomic } = request;
  const expectations = expectationsOf(request);
  if (database !== 0) {
    const [selected] = await connection.send([["SELECT", String(database)]]);
    if (errorOf(selected) !== null) return selected;
  }
  const isAlone = commands.length === 1 && expectations.length === 0;
  const refusals = commands.map((command) => refusalOf(command, user, isAlone));
  if (!atomic) {
    const admitted = commands.filter((_, n) => refusals[n] === null);
    const replies = (await connection.send(admitted.map(({ words }) => words))).values();
    return refusals.map((text) => (text === null ? replies.next().value! : errorReply(text)));
  }
  const reads = expectations.map(({ command }) => parseCommand(table, command?.words ?? []));
  refusals.push(...reads.map((read) => refusalOf(read, user, false)));
  const refusal = refusals.find((text) => text !== null);
  if (refusal !== undefined) return errorReply(refusal);
  const keys = reads.flatMap(keysOf);
  const isUsable = (name: string) => mayRun(user, name) && table.renames.nameOf(name) === name;
  // Some commands, such as FT.DROPINDEX with DD, work only outside a transaction.
  const needsTransaction = commands.length > 1 || keys.length > 0;
  const isolates = needsTransaction && ["watch", "multi", "exec"].every(isUsable);
  const failed = await check(connection, expectations, isolates ? keys : []);
  return failed ?? (isolates ? transact : oneByOne)(connection, commands);
}

/** Answers a dry run, like ACL DRYRUN. */
function verdictOn({ engine }: RedisServer, command: Parsed, user: User, database: number): Reply {
  const { entry, args } = command;
  // Only the rules of the key's own group count. The caller retries after this error.
  if (engine.known === null || engine.known.slots.table?.[slotOfCommand(command)] === 0)
    return errorReply("CLUSTERDOWN Hash slot not served");
  const isSelectable = database === 0 || mayRun(user, "select");
  if (entry === null || !isSelectable || user.denial(entry.access, args, database) !== null)
    return errorReply("NOPERM the user may not run this command");
  return { kind: "status", text: Buffer.from("OK"), items: [], length: 2 };
}

/** @throws DATA_FORBIDDEN, DATA_CHANGED, DATA_OUTCOME_UNKNOWN. */
export async function runBatch(
  server: RedisServer,
  actor: Actor,
  request: RunCommandsRequest,
  share: Share,
): Promise<Reply[]> {
  const user = userOf(server.users, actor);
  if (user === null) {
    const group = server.cluster?.view.groups?.own ?? 0;
    throw new StrongroomError("DATA_FORBIDDEN", `group ${group} has no such user or password`);
  }
  const commands = request.commands.map(({ words }) => parseCommand(server.table, words));
  if (request.dryRun) return commands.map((one) => verdictOn(server, one, user, request.database));
  const longest = replyLimits.stringBytesMax;
  const asked = Math.min(request.stringBytesMax || longest, longest);
  // Such a command is alone in its call. The rules apply to whole names, so they are cut later.
  const filters = commands.length === 1 && isFiltered(commands[0].entry, user);
  const limits = limitsOf(filters ? longest : asked, share);
  const connection = new CallConnection(server, user, actor.address, limits);
  const cancel = server.host.later(share.msMax, () => connection.end());
  try {
    const replies = await converse(server, connection, user, request, commands);
    if (!Array.isArray(replies)) return commands.map(() => replies);
    return replies.map((reply, n) =>
      isFiltered(commands[n].entry, user) ? withoutForeignKeys(user, reply, longest, asked) : reply,
    );
  } finally {
    cancel();
    connection.end();
  }
}
