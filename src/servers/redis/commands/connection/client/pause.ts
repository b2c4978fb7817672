/**
 * CLIENT PAUSE milliseconds [WRITE | ALL] and UNPAUSE. Delays the commands of all
 * connections. Tools take the reply as the moment from which the data no longer changes, so it
 * waits for the writes that are already on their way into the log.
 * @module
 */

import { CommandError } from "../../../../../state/keyspace/errors.ts";
import { changeOthers, defineGroupCall, okAfter } from "../../../group-calls.ts";
import { adminFlags, command } from "../../define.ts";

const badTimeout = "ERR timeout is not an integer or out of range";
const timeoutMsMax = 2 ** 40;

interface Pausing {
  readonly ms: number;
  readonly writesOnly: boolean;
}

export const pauseCall = defineGroupCall("pause", (server, { ms, writesOnly }: Pausing) => {
  server.pause.begin(ms, writesOnly);
  const pending = server.engine.pendingWrites();
  // One of these writes may replace a function that is still declared as "no-writes".
  return pending === null ? null : pending.finally(server.pause.hold("writes"));
});

export const unpauseCall = defineGroupCall("unpause", ({ pause }, _: null) => pause.end());

export const pause = command({
  name: "pause",
  arity: -3,
  flags: adminFlags,
  group: "connection",
  since: "3.0.0",
  summary: "Pauses all commands, or only writes, for the given time",
  arguments: "timeout:integer mode^6.2.0?{write=|all=}",
  // The command can lock out all clients.
  audited: () => null,
  run: (call) => {
    const { server, args, audit, isQueued } = call;
    const ms = Math.min(args.long(0, badTimeout), timeoutMsMax);
    if (ms < 0) throw new CommandError("ERR timeout is negative");
    const writesOnly = args.count === 2 && args.is(1, "write");
    if (args.count > 2 || (args.count === 2 && !writesOnly && !args.is(1, "all")))
      throw new CommandError("ERR CLIENT PAUSE mode must be WRITE or ALL");
    audit?.about([{ detail: { ms, writesOnly } }]);
    if (isQueued) server.pause.begin(ms, writesOnly);
    const here = isQueued ? null : pauseCall.here(server, { ms, writesOnly });
    const others = changeOthers(call, pauseCall, { ms, writesOnly });
    return okAfter(call, others === null ? here : Promise.all([here, others]));
  },
});

export const unpause = command({
  name: "unpause",
  arity: 2,
  flags: adminFlags,
  group: "connection",
  since: "6.2.0",
  summary: "Ends CLIENT PAUSE early",
  complexity: "O(paused connections)",
  run: (call) => {
    // The reply precedes any message that the resumed clients cause.
    const pending = okAfter(call, changeOthers(call, unpauseCall, null));
    call.server.pause.end();
    return pending;
  },
});
