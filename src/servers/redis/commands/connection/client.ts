/**
 * CLIENT: information about connections, and their settings.
 * @module
 */

import { command, container, sessionFlags } from "../define.ts";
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
import { unblock } from "./client/unblock.ts";

const id = command({
  name: "id",
  arity: 2,
  flags: sessionFlags,
  group: "connection",
  since: "5.0.0",
  summary: "Shows this connection's id",
  run: ({ client, reply: out }) => out.integer(client.clientId),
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
