/**
 * CLIENT TRACKING ON | OFF [REDIRECT id] [PREFIX prefix ...] [BCAST] [OPTIN] [OPTOUT] [NOLOOP].
 * Announces changed keys to a client that caches values.
 * @module
 */

import { shortNameBytesMax } from "../../../../../base/long-names.ts";
import { syntaxError } from "../../../../../state/commands/errors.ts";
import { CommandError } from "../../../../../state/keyspace/errors.ts";
import { clientWithId } from "../../../client-ids.ts";
import { noLeader } from "../../../connection/client-relay.ts";
import type { Call } from "../../../context.ts";
import type { Tracking } from "../../../session.ts";
import { command, sessionFlags } from "../../define.ts";

const reenable =
  "before disabling tracking for this client, and then re-enabling it with a different mode.";
const fixedBroadcast = `ERR You can't switch BCAST mode on/off ${reenable}`;
const fixedOption = `ERR You can't switch OPTIN/OPTOUT mode ${reenable}`;
const noTarget = "ERR The client ID you want redirect to does not exist";
/** A target on another node would not notice if this one failed, and would keep a stale cache. */
const noTargetHere =
  `${noTarget} on this node. Open both connections to the same node, ` +
  "or use RESP3 without REDIRECT.";
const prefixesMax = 1000;
const tooMany =
  `ERR A client can track ${prefixesMax} prefixes of up to ${shortNameBytesMax} bytes. ` +
  "Use fewer and shorter ones.";

interface Options {
  redirect: number;
  readonly prefixes: string[];
  readonly given: Set<string>;
}

function optionsOf({ server, args }: Call): Options {
  const options: Options = { redirect: 0, prefixes: [], given: new Set() };
  for (let at = 1; at < args.count; at++) {
    const more = at + 1 < args.count;
    const word = ["bcast", "optin", "optout", "noloop"].find((each) => args.is(at, each));
    if (word !== undefined) options.given.add(word);
    else if (args.is(at, "redirect") && more) {
      if (options.redirect !== 0)
        throw new CommandError("ERR A client can only redirect to a single other client");
      options.redirect = args.long(++at);
      if (clientWithId(server, options.redirect)?.relayed !== false)
        throw new CommandError(server.cluster === null ? noTarget : noTargetHere);
    } else if (args.is(at, "prefix") && more) options.prefixes.push(args.text(++at));
    else throw syntaxError();
  }
  return options;
}

/** @throws CommandError if one of two prefixes begins with the other. */
function checkOverlaps(old: readonly string[], added: readonly string[]): void {
  const overlap = (one: string, other: string): boolean =>
    one.startsWith(other) || other.startsWith(one);
  const end = "Prefixes for a single client must not overlap.";
  for (const [n, prefix] of added.entries()) {
    const known = old.find((each) => overlap(each, prefix));
    if (known !== undefined)
      throw new CommandError(
        `ERR Prefix '${prefix}' overlaps with an existing prefix '${known}'. ${end}`,
      );
    const other = added.slice(n + 1).find((each) => overlap(each, prefix));
    if (other !== undefined)
      throw new CommandError(
        `ERR Prefix '${prefix}' overlaps with another provided prefix '${other}'. ${end}`,
      );
  }
}

/** @throws CommandError */
function modeOf({ given, prefixes }: Options, old: Tracking | null): Tracking["mode"] {
  const [broadcasts, optin, optout] = ["bcast", "optin", "optout"].map((word) => given.has(word));
  if (prefixes.length > 0 && !broadcasts)
    throw new CommandError("ERR PREFIX option requires BCAST mode to be enabled");
  if (old !== null && (old.mode === "broadcast") !== broadcasts)
    throw new CommandError(fixedBroadcast);
  if (broadcasts && (optin || optout))
    throw new CommandError("ERR OPTIN and OPTOUT are not compatible with BCAST");
  if (optin && optout)
    throw new CommandError("ERR You can't specify both OPTIN mode and OPTOUT mode");
  if ((optin && old?.mode === "optout") || (optout && old?.mode === "optin"))
    throw new CommandError(fixedOption);
  if (broadcasts) return "broadcast";
  if (optin) return "optin";
  return optout ? "optout" : "all";
}

function enable(call: Call): void {
  const { server, client } = call;
  const old = client.session.tracking;
  const options = optionsOf(call);
  if (server.cluster?.view.isCutOff === true) throw new CommandError(noLeader);
  const mode = modeOf(options, old);
  const known = old?.prefixes ?? [];
  const isLong = options.prefixes.some(({ length }) => length > shortNameBytesMax);
  if (isLong || known.length + options.prefixes.length > prefixesMax)
    throw new CommandError(tooMany);
  checkOverlaps(known, options.prefixes);
  const isAll = mode === "broadcast" && options.prefixes.length === 0;
  const prefixes = [...new Set([...known, ...(isAll ? [""] : options.prefixes)])].sort();
  server.tracking.enable(client, {
    mode,
    prefixes,
    ignoresOwn: options.given.has("noloop"),
    redirect: options.redirect,
    isBroken: false,
    caching: null,
  });
}

export const tracking = command({
  name: "tracking",
  arity: -3,
  flags: sessionFlags,
  group: "connection",
  since: "6.0.0",
  summary: "Turns invalidation messages for client-side caching on or off",
  complexity: "O(prefixes) per new prefix",
  arguments:
    "status{on=|off=} client-id:integer=REDIRECT? prefix:string=?*+ bcast=? optin=? optout=? " +
    "noloop=?",
  run: (call) => {
    const { server, client, args, reply } = call;
    if (args.is(0, "on")) enable(call);
    else {
      optionsOf(call);
      if (!args.is(0, "off")) throw syntaxError();
      server.tracking.disable(client);
    }
    if (server.relays && !call.isQueued) return client.synchronize().then(() => reply.ok());
    reply.ok();
    return undefined;
  },
});
