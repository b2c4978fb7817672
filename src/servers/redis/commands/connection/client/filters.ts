/**
 * The filters of CLIENT KILL and CLIENT LIST: those of Redis, and those that Valkey 9 has added. A
 * connection must match all of them.
 * @module
 */
import { parseInt64 } from "../../../../../state/commands/args.ts";
import { syntaxError } from "../../../../../state/commands/errors.ts";
import { CommandError } from "../../../../../state/keyspace/errors.ts";
import type { ClientConnection } from "../../../client-connection.ts";
import { type Asker, flagsOf, secondsSince, typeOf } from "../../../client-info.ts";

type Filter = (client: ClientConnection) => boolean;
/** @param at - Index of the filter's value. @throws CommandError */
type Parser = (call: Asker, at: number) => Filter;

/** Bounds the work for each connection. */
const filtersMax = 1000;

const equal =
  (textOf: (client: ClientConnection) => string): Parser =>
  ({ args }, at) => {
    const text = args.text(at);
    return (client) => textOf(client) === text;
  };

const atLeast =
  (name: string, sinceMs: (client: ClientConnection) => number): Parser =>
  ({ args, server }, at) => {
    const seconds = args.long(at, `ERR ${name} is not an integer or out of range`);
    if (seconds <= 0) throw new CommandError(`ERR ${name} should be greater than 0`);
    return (client) => secondsSince(server, sinceMs(client)) >= seconds;
  };

/** Every letter of the value must occur in the connection's field. */
const letters =
  (name: string, known: RegExp, of: (call: Asker, client: ClientConnection) => string): Parser =>
  (call, at) => {
    const given = call.args.beginning(at, 128);
    if (!known.test(given))
      throw new CommandError(`ERR Unknown ${name} found in the provided filter: ${given}`);
    return (client) => [...given].every((letter) => of(call, client).includes(letter));
  };

const typeNames: ReadonlyMap<string, string> = new Map([
  ...["normal", "pubsub", "master", "replica"].map((name) => [name, name] as const),
  ["slave", "replica"],
  ["primary", "master"],
]);

/** These filters also have negated forms with a NOT- prefix. */
const negatable: Readonly<Record<string, Parser>> = {
  type({ args }, at) {
    const type = typeNames.get(args.text(at).toLowerCase());
    if (type === undefined) throw new CommandError(`ERR Unknown client type '${args.text(at)}'`);
    return (client) => typeOf(client) === type;
  },
  user({ args, server, client: asker }, at) {
    const name = args.text(at);
    // The node that has received the command may know a user before this one does.
    if (asker !== null && server.users.get(name) === undefined)
      throw new CommandError(`ERR No such user '${name}'`);
    return (client) => client.session.user.name === name;
  },
  db({ args, server }, at) {
    const db = args.long(at, "ERR DB is not an integer or out of range");
    const last = Number(server.settings.get("databases")) - 1;
    if (db < 0 || db > last)
      throw new CommandError(`ERR DB number should be between 0 and ${last}`);
    return (client) => client.session.db === db;
  },
  addr: equal(({ address }) => address),
  laddr: equal(({ transport }) => transport.localAddress),
  ip: equal(({ address }) => address.replace(/^\[?(.*?)]?:\d+$/, "$1")),
  name: equal(({ session }) => session.name),
  "lib-name": equal(({ session }) => session.libName),
  "lib-ver": equal(({ session }) => session.libVersion),
  flags: letters("flags", /^[OSMPxbtRBdcuAUreTIiEN]*$/, ({ server }, client) =>
    flagsOf(server, client),
  ),
  capa: letters("capa", /^r*$/, (_, { session }) => session.capabilities),
};

const parsers: ReadonlyMap<string, Parser> = new Map([
  ...Object.entries(negatable),
  ...Object.entries(negatable).map(([name, parse]): [string, Parser] => [
    `not-${name}`,
    (call, at) => not(parse(call, at)),
  ]),
  ["maxage", atLeast("maxage", ({ sinceMs }) => sinceMs)],
  ["idle", atLeast("idle", ({ activeMs }) => activeMs)],
]);

function not(filter: Filter): Filter {
  return (client) => !filter(client);
}

/** Parses one or more ids, starting at argument `first`. @throws CommandError */
function idsAt({ args }: Asker, first: number): number[] {
  const ids: number[] = [];
  for (let at = first; at < args.count; at++) {
    const id = parseInt64(args.buffer, args.start(at), args.end(at));
    if (id === null && at > first) break;
    if (id === null || id < 1n) throw new CommandError("ERR client-id should be greater than 0");
    ids.push(Number(id));
  }
  return ids;
}

/** The filters about properties that the leader's copy of a client has too. */
const copiedProperties = /^(not-)?(id|addr|laddr|ip|user|name|skipme)$/;

export interface Selection {
  /** Disregards SKIPME. */
  readonly fits: Filter;
  readonly skipsMe: boolean;
  /** True if `fits` is also reliable for the copy of a relayed client. */
  readonly fitsCopies: boolean;
}

/**
 * @param skipsByDefault - The default value of SKIPME.
 * @throws CommandError
 */
export function parseFilters(call: Asker, skipsByDefault: boolean): Selection {
  const { args } = call;
  const filters: Filter[] = [];
  let skipsMe = skipsByDefault;
  let fitsCopies = true;
  for (let at = 0; at < args.count; at += 2) {
    if (at + 1 === args.count) throw syntaxError();
    const name = args.beginning(at, 16).toLowerCase();
    fitsCopies &&= copiedProperties.test(name);
    const parse = parsers.get(name);
    if (parse !== undefined) filters.push(parse(call, at + 1));
    else if (name === "id" || name === "not-id") {
      const given = idsAt(call, at + 1);
      const ids = new Set(given);
      filters.push(({ clientId }) => ids.has(clientId) === (name === "id"));
      at += given.length - 1;
    } else if (name === "skipme" && (args.is(at + 1, "yes") || args.is(at + 1, "no")))
      skipsMe = args.is(at + 1, "yes");
    else throw syntaxError();
    if (filters.length > filtersMax) throw syntaxError();
  }
  return { fits: (client) => filters.every((fits) => fits(client)), skipsMe, fitsCopies };
}
