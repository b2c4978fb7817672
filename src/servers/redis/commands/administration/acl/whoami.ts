/**
 * ACL WHOAMI. The name of the connection's user.
 * @module
 */
import { bulkLatin1, command, sessionFlags } from "../../define.ts";

export const whoami = command({
  name: "whoami",
  arity: 2,
  flags: sessionFlags,
  since: "6.0.0",
  summary: "Shows this connection's user name",
  run: (call) => bulkLatin1(call, call.client.session.user.name),
});
