/**
 * CLIENT NO-EVICT and NO-TOUCH ON | OFF. NO-EVICT is stored and shown, but has no effect.
 * @module
 */

import { syntaxError } from "../../../../../state/commands/errors.ts";
import type { Call, ServerCommand } from "../../../context.ts";
import { okAfter } from "../../../group-calls.ts";
import { adminFlags, command, sessionFlags } from "../../define.ts";

function onOff({ args }: Call): boolean {
  if (args.is(0, "on")) return true;
  if (args.is(0, "off")) return false;
  throw syntaxError();
}

export const noEvict: ServerCommand = command({
  name: "no-evict",
  arity: 3,
  flags: adminFlags,
  group: "connection",
  since: "7.0.0",
  summary: "Sets a flag of this connection that has no effect here",
  arguments: "enabled{on=|off=}",
  run: (call) => {
    call.client.session.noEvict = onOff(call);
    call.reply.ok();
  },
});

export const noTouch: ServerCommand = command({
  name: "no-touch",
  arity: 3,
  flags: sessionFlags,
  group: "connection",
  since: "7.2.0",
  summary: "Stops this connection's reads from counting as key accesses",
  arguments: "enabled{on=|off=}",
  run: (call) => {
    const { server, client, isQueued } = call;
    client.session.noTouch = onOff(call);
    return okAfter(call, server.relays && !isQueued ? client.synchronize() : null);
  },
});
