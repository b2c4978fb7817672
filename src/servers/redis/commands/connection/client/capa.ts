/**
 * CLIENT CAPA capability [capability ...], a Valkey command. The CAPA filter finds the connections
 * that have announced `redirect`. A node never needs it, because followers relay. `cross-slot` is
 * for the import: its transactions may use all slots of a group, as scripts do.
 * @module
 */
import { command, sessionFlags } from "../../define.ts";

export const capa = command({
  name: "capa",
  arity: -3,
  flags: [...sessionFlags, "allow_busy"],
  group: "connection",
  summary: "Records the client's capabilities",
  arguments: "capability*",
  run: ({ client, args, reply }) => {
    for (let i = 0; i < args.count; i++)
      if (args.is(i, "redirect")) client.session.capabilities = "r";
      else if (args.is(i, "cross-slot")) client.session.spansSlots = true;
    reply.ok();
  },
});
