/**
 * CLIENT TRACKINGINFO. The mode of CLIENT TRACKING, its redirection and its prefixes.
 * @module
 */
import type { Tracking } from "../../../session.ts";
import { bulkLatin1, command, sessionFlags } from "../../define.ts";

function flagsOf(tracking: Tracking): string[] {
  const { mode, caching, ignoresOwn, isBroken } = tracking;
  const flags = ["on"];
  if (mode === "broadcast") flags.push("bcast");
  else if (mode !== "all") flags.push(mode);
  if (caching !== null) flags.push(caching ? "caching-yes" : "caching-no");
  if (ignoresOwn) flags.push("noloop");
  if (isBroken) flags.push("broken_redirect");
  return flags;
}

export const trackinginfo = command({
  name: "trackinginfo",
  arity: 2,
  flags: sessionFlags,
  group: "connection",
  since: "6.2.0",
  summary: "Shows the settings of CLIENT TRACKING",
  complexity: "O(prefixes)",
  run: (call) => {
    const { reply, client } = call;
    const { tracking } = client.session;
    const flags = tracking === null ? ["off"] : flagsOf(tracking);
    reply.map(3);
    reply.bulkText("flags");
    reply.set(flags.length);
    for (const flag of flags) reply.bulkText(flag);
    reply.bulkText("redirect");
    reply.integer(tracking?.redirect ?? -1);
    reply.bulkText("prefixes");
    reply.array(tracking?.prefixes.length ?? 0);
    for (const prefix of tracking?.prefixes ?? []) bulkLatin1(call, prefix);
  },
});
