/**
 * CLIENT CACHING YES | NO. Selects whether the keys of the next command are tracked, in the
 * modes OPTIN and OPTOUT.
 * @module
 */
import { syntaxError } from "../../../../../state/commands/errors.ts";
import { CommandError } from "../../../../../state/keyspace/errors.ts";
import { command, sessionFlags } from "../../define.ts";

const noMode =
  "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or " +
  "OPTOUT mode enabled";
const valid = "is only valid when tracking is enabled in";

export const caching = command({
  name: "caching",
  arity: 3,
  flags: sessionFlags,
  group: "connection",
  since: "6.0.0",
  summary: "Decides whether the keys of the next command are tracked",
  arguments: "mode{yes=|no=}",
  when: "at-once",
  run: ({ client, args, reply }) => {
    const { tracking } = client.session;
    if (tracking?.mode !== "optin" && tracking?.mode !== "optout") throw new CommandError(noMode);
    const isYes = args.is(0, "yes");
    if (!isYes && !args.is(0, "no")) throw syntaxError();
    if (isYes && tracking.mode !== "optin")
      throw new CommandError(`ERR CLIENT CACHING YES ${valid} OPTIN mode.`);
    if (!isYes && tracking.mode !== "optout")
      throw new CommandError(`ERR CLIENT CACHING NO ${valid} OPTOUT mode.`);
    tracking.caching = isYes;
    reply.ok();
  },
});
