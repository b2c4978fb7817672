/**
 * Lets a server command reach the other nodes of its group, because a load balancer spreads an
 * application's connections over all of them. See docs/design/clients.md#connection-state.
 *
 * The client's own node checks the permissions and writes the audit record. Hazard: a command's
 * arguments are valid only until it first waits, and a command inside EXEC cannot wait at all.
 * @module
 */

import { definePeerCall, type PeerCall } from "../../replica/peers/peer-call.ts";
import { Args } from "../../state/commands/args.ts";
import { CommandError } from "../../state/keyspace/errors.ts";
import type { Answers } from "./cluster-api.ts";
import type { Call, ServerContext } from "./context.ts";
import { modeOf } from "./identity.ts";

/** Bounds the arguments that are copied to the other nodes. */
const wordsBytesMax = 1 << 20;

/** One node's part of a command. `commands/peer-calls.ts` lists all of them. */
export interface GroupCall<Request, Result>
  extends PeerCall<ServerContext, Request, Awaited<Result>> {
  readonly here: (server: ServerContext, request: Request) => Result;
}

export function defineGroupCall<Request, Result>(
  name: string,
  here: (server: ServerContext, request: Request) => Result,
): GroupCall<Request, Result> {
  const run = async (server: ServerContext, request: Request): Promise<Awaited<Result>> => {
    server.refreshClock();
    return await here(server, request);
  };
  return { ...definePeerCall(`redis.${name}`, { idempotent: false }, run), here };
}

/**
 * True if this node's group presents itself as one standalone server. Otherwise clients address
 * each node, and add up the statistics themselves.
 */
export function actsAsOne(server: ServerContext): boolean {
  return server.cluster !== null && modeOf(server) === "standalone";
}

/**
 * Numbers the entries of SLOWLOG or ACL LOG. Collectors remember the highest id that they have
 * seen, so in a log that is merged from several nodes, the ids follow the time in microseconds.
 */
export function entryIds(server: ServerContext): () => number {
  let next = 0;
  return () => {
    if (actsAsOne(server))
      next = Math.max(next, Math.floor(server.host.clock.nowMs()) * 1000 + (server.idBase % 1000));
    return next++;
  };
}

/** Copies arguments into a request. @throws CommandError if they are too long. */
export function wordsOf(args: Args): string[] {
  if (args.totalBytes > wordsBytesMax)
    throw new CommandError("ERR the arguments exceed 1 MiB; split them over several commands");
  return Array.from({ length: args.count }, (_, at) => args.text(at));
}

export function argsOf(words: readonly string[]): Args {
  return Args.from(words.map((word) => Buffer.from(word, "latin1")));
}

/** @throws CommandError if a node may not have carried out its part. */
export function requireAll({ failures }: Answers<unknown>): void {
  for (const [nodeId, reason] of failures)
    throw new CommandError(
      `ERR node ${nodeId} has not confirmed the command (${reason}); ` +
        "it has taken effect on the nodes that did, and is safe to repeat",
    );
}

/** Passes this node's report to `finish`, followed by the others' if the group acts as one. */
export function withReports<Request, Result>(
  { server, isQueued }: Call,
  call: GroupCall<Request, Result>,
  request: Request,
  finish: (reports: Result[]) => void,
): Promise<void> | void {
  if (isQueued || !actsAsOne(server)) return finish([call.here(server, request)]);
  return server
    .cluster!.otherNodes.report(call, request)
    .then(({ results }) => finish([call.here(server, request), ...results.values()]));
}

/**
 * Repeats a change on the other nodes if the group acts as one. EXEC does not wait for them.
 * @returns their results, or null if there is nothing to wait for. Rejects like `requireAll`.
 */
export function changeOthers<Request, Result>(
  { server, isQueued }: Call,
  call: GroupCall<Request, Result>,
  request: Request,
): Promise<Awaited<Result>[]> | null {
  if (!actsAsOne(server)) return null;
  const changing = server.cluster!.otherNodes.change(call, request).then((answers) => {
    requireAll(answers);
    return [...answers.results.values()];
  });
  if (!isQueued) return changing;
  changing.catch((error) => server.host.report(error));
  return null;
}

/** Replies +OK once `pending` has resolved. */
export function okAfter({ reply }: Call, pending: Promise<unknown> | null): Promise<void> | void {
  return pending === null ? reply.ok() : pending.then(() => reply.ok());
}

/** Makes a change on this node and with `changeOthers`, and replies +OK. */
export function changeAll(call: Call, change: GroupCall<null, void>): Promise<void> | void {
  change.here(call.server, null);
  return okAfter(call, changeOthers(call, change, null));
}
