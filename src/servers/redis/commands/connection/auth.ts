/**
 * AUTH [username] password. +OK or WRONGPASS. Passwords are compared by
 * their digests in constant time, and are not stored themselves.
 * @module
 */

import { StrongroomError } from "../../../../base/errors.ts";
import { defaultName } from "../../../../state/acl/user.ts";
import { syntaxError } from "../../../../state/commands/errors.ts";
import { CommandError } from "../../../../state/keyspace/errors.ts";
import { describe } from "../../client-info.ts";
import { afterBarrier, setLogin, unconfirmedText } from "../../connection/login.ts";
import type { Call } from "../../context.ts";
import { nameWords } from "../../monitor/name-words.ts";
import { command, entryFlags } from "../define.ts";

const noPassword =
  "ERR AUTH <password> called without any password configured for the default user. " +
  "Are you sure your configuration is correct?";
const wrongPassword = "WRONGPASS invalid username-password pair or user is disabled.";
const loadingUsers =
  "LOADING the node has not stored the users of its changed ACL file yet; retry, or see its log";

interface Credentials {
  /** The command's name. */
  readonly command: string;
  /** Null if the client has sent only a password. */
  readonly username: string | null;
  readonly password: Buffer;
}

/**
 * Logs the client in, and then calls `reply`. Only current users can show that a password is wrong.
 * @throws CommandError WRONGPASS, or an error that asks for another attempt.
 */
export function authenticate(call: Call, given: Credentials, reply: () => void) {
  const { server, client, args } = call;
  const { users, userBarrier } = server;
  // The sentinel port has only a password, but clients add the name that they use for the data.
  const username = server.dataServer === null ? (given.username ?? defaultName) : defaultName;
  const digest = users.host.sha256(given.password).toString("hex");
  const object = nameWords(given.command, args)[0] ?? given.command;
  const find = () => users.loginWithDigest(username, digest);
  const isNeedless = (): boolean => given.username === null && users.default.nopass;
  const decide = (failure: StrongroomError | null): void => {
    if (isNeedless())
      throw new CommandError(failure === null ? noPassword : unconfirmedText(failure));
    const error = find() === null ? refusalOf(call, failure) : null;
    server.audit.login(client, users.get(username), error);
    if (error !== null) {
      const context = client.session.transaction === null ? "toplevel" : "multi";
      const refusal = { reason: "auth", context, object, user: username } as const;
      server.aclLog.note(refusal, describe(call, client), server.nowMs);
      throw new CommandError(error);
    }
    client.session.passwordDigest = digest;
    client.session.usesCertificate = false;
    setLogin(server, client, find, failure);
    reply();
  };
  const wait = find() === null || isNeedless() ? "failover" : "brief";
  if (!call.isQueued) return afterBarrier(server, wait, decide);
  // A transaction cannot wait, and after READONLY it runs without a read barrier.
  decide(userBarrier.isCurrent ? null : new StrongroomError("CLUSTER_NO_LEADER"));
  return undefined;
}

function refusalOf({ server }: Call, failure: StrongroomError | null): string {
  if (failure !== null) return unconfirmedText(failure);
  return server.users.isLocked ? loadingUsers : wrongPassword;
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
    const { args, reply } = call;
    if (args.count > 2) throw syntaxError();
    const username = args.count === 1 ? null : args.text(0);
    const password = args.bytes(args.count - 1);
    return authenticate(call, { command: "auth", username, password }, () => reply.ok());
  },
});
