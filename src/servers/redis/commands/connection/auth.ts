/**
 * AUTH [username] password. +OK or WRONGPASS. Passwords are compared by
 * their digests in constant time, and are not stored themselves.
 * @module
 */

import { defaultName } from "../../../../state/acl/directory.ts";
import { syntaxError } from "../../../../state/commands/errors.ts";
import { CommandError } from "../../../../state/keyspace/errors.ts";
import { describe } from "../../client-info.ts";
import type { Call } from "../../context.ts";
import { nameWords } from "../../monitor/name-words.ts";
import { command, entryFlags } from "../define.ts";

const noPassword =
  "ERR AUTH <password> called without any password configured for the default user. " +
  "Are you sure your configuration is correct?";
const wrongPassword = "WRONGPASS invalid username-password pair or user is disabled.";

/** @param name - The command's name. @throws CommandError WRONGPASS. */
export function authenticate(call: Call, name: string, username: string, password: Buffer): void {
  const { server, client, args } = call;
  const user = server.users.login(username, password);
  server.audit.login(client, server.users.get(username), user === null ? wrongPassword : null);
  if (user === null) {
    const context = client.session.transaction === null ? "toplevel" : "multi";
    const object = nameWords(name, args)[0] ?? name;
    const refusal = { reason: "auth", context, object, user: username } as const;
    server.aclLog.note(refusal, describe(call, client), server.nowMs);
    throw new CommandError(wrongPassword);
  }
  client.session.user = user;
  client.session.passwordDigest = server.users.host.sha256(password).toString("hex");
  client.session.usesCertificate = false;
  client.session.authenticated = true;
  client.refresh();
}

export const auth = command({
  name: "auth",
  arity: -2,
  flags: entryFlags,
  group: "connection",
  since: "1.0.0",
  summary: "Logs this connection in as a user",
  complexity: "O(passwords of the user)",
  arguments: "username^6.0.0? password",
  run: (call: Call) => {
    const { server, args, reply } = call;
    if (args.count > 2) throw syntaxError();
    if (args.count === 1 && server.users.default.nopass) throw new CommandError(noPassword);
    const username = args.count === 1 ? defaultName : args.text(0);
    authenticate(call, "auth", username, args.bytes(args.count - 1));
    reply.ok();
  },
});
