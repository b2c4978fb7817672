/**
 * MONITOR. +OK, then a line for every command of every client. A monitor cannot access keys until
 * RESET.
 * @module
 */
import { actsAsOne } from "../../group-calls.ts";
import { adminFlags, command } from "../define.ts";

export const monitor = command({
  name: "monitor",
  arity: 1,
  flags: adminFlags,
  since: "1.0.0",
  summary: "Turns this connection into a feed of all clients' commands",
  audited: () => null,
  refusedInExec: "ERR MONITOR isn't allowed for DENY BLOCKING client",
  run: ({ server, client, reply }) => {
    // Redis does not reply to a repeated MONITOR.
    if (client.session.monitor) return;
    client.session.monitor = true;
    const begin = (): void => {
      if (client.closed) return;
      server.monitors.add(client);
      server.updateProbe();
      reply.ok();
    };
    return actsAsOne(server) ? server.cluster!.monitorOthers().then(begin) : begin();
  },
});
