/**
 * CLIENT: information about connections, and their settings.
 * @module
 */

import { CommandError } from "../../../../state/keyspace/errors.ts";
import { adminFlags, command, container, sessionFlags } from "../define.ts";
import { caching } from "./client/caching.ts";
import { capa } from "./client/capa.ts";
import { getredir } from "./client/getredir.ts";
import { kill } from "./client/kill.ts";
import { info, list } from "./client/list.ts";
import { pause, unpause } from "./client/pause.ts";
import { reply } from "./client/reply.ts";
import { setinfo } from "./client/setinfo.ts";
import { getname, setname } from "./client/setname.ts";
import { noEvict, noTouch } from "./client/switches.ts";
import { tracking } from "./client/tracking.ts";
import { trackinginfo } from "./client/trackinginfo.ts";

const id = command({
  name: "id",
  arity: 2,
  flags: sessionFlags,
  group: "connection",
  since: "5.0.0",
  summary: "Shows this connection's id",
  run: ({ client, reply: out }) => out.integer(client.id),
});

const unblock = command({
  name: "unblock",
  arity: -3,
  flags: adminFlags,
  group: "connection",
  since: "5.0.0",
  summary: "Unblocks another connection's blocking command",
  arguments: "client-id:integer unblock-type?{timeout=|error=}",
  run: ({ server, client: own, args, reply: out }) => {
    if (args.count > 2)
      throw new CommandError(
        "ERR unknown subcommand or wrong number of arguments for 'unblock'. Try CLIENT HELP.",
      );
    if (args.count === 2 && !args.is(1, "timeout") && !args.is(1, "error"))
      throw new CommandError("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
    const waiting = server.clients.get(Number(args.int64(0)));
    const end = args.count === 2 && args.is(1, "error") ? "error" : "timeout";
    const answer = (ended: boolean): void => out.integer(ended ? 1 : 0);
    // EXEC needs the reply immediately, because its connection has a pending submission.
    if (own.stats.inFlight > 0 || waiting?.blocked !== true)
      return answer(waiting?.unblock(end) === true);
    return new Promise<void>((resolve) => {
      const done = (ended: boolean): void => resolve(answer(ended));
      if (!waiting.unblock(end, done)) done(false);
    });
  },
});

export const client = container({
  name: "client",
  arity: -2,
  group: "connection",
  since: "2.4.0",
  helpSince: "5.0.0",
  summary: "Shows and changes connections",
  subcommands: [
    caching,
    capa,
    getname,
    getredir,
    id,
    info,
    kill,
    list,
    noEvict,
    noTouch,
    pause,
    reply,
    setinfo,
    setname,
    tracking,
    trackinginfo,
    unblock,
    unpause,
  ],
});
