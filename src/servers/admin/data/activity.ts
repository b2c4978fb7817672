/**
 * Describes this node's clients, slow commands and users. Hazard: an operator must not learn key
 * names from arguments, client names or users' key patterns.
 * @module
 */

import type { MessageInitShape } from "@bufbuild/protobuf";
import { placeOf } from "../../../audit/event.ts";
import type { AuditLog } from "../../../audit/log.ts";
import type * as proto from "../../../proto/strongroom/admin/v1/data_pb.ts";
import { selectorRules } from "../../../state/acl/describe.ts";
import type { Selector } from "../../../state/acl/selector.ts";
import { Args } from "../../../state/commands/args.ts";
import type { ClientConnection } from "../../redis/client-connection.ts";
import { flagsOf, memoryOf, secondsSince } from "../../redis/client-info.ts";
import type { RedisServer } from "../../redis/server/server.ts";
import type { SlowEntry } from "../../redis/statistics.ts";
import { type Actor, admit, readsAllKeys, titleOf } from "./actor.ts";

const clientsMax = 1000;
const slowCommandsMax = 200;
const textBytesMax = 256;

const bytesOf = (text: string): Buffer => Buffer.from(text, "latin1");
const clipped = (text: string): string =>
  text.length > textBytesMax ? `${text.slice(0, textBytesMax)}...` : text;

export function listClients(
  server: RedisServer,
  actor: Actor,
): MessageInitShape<typeof proto.ListClientsResponseSchema> {
  const showsNames = admit(server.users, actor, "client|list") !== null;
  server.refreshClock();
  const describe = (client: ClientConnection) => {
    const { user, name, libName, libVersion, db } = client.session;
    // Libraries add the names of their users in parentheses.
    const library = `${showsNames ? libName : libName.split("(", 1)[0]} ${libVersion}`.trim();
    return {
      id: BigInt(client.clientId),
      address: client.address,
      user: bytesOf(clipped(user.name)),
      name: bytesOf(showsNames ? clipped(name) : ""),
      library: clipped(library),
      database: db,
      flags: flagsOf(server, client),
      lastCommand: client.lastCommand === "NULL" ? "" : titleOf(client.lastCommand),
      ageSeconds: secondsSince(server, client.sinceMs),
      idleSeconds: secondsSince(server, client.activeMs),
      commands: BigInt(client.totals.commands),
      memoryBytes: BigInt(memoryOf(client)),
      relayed: client.relayed,
    };
  };
  const all = [...server.clients.values()];
  const active = all.sort((one, other) => other.activeMs - one.activeMs).slice(0, clientsMax);
  return { clients: active.sort((a, b) => a.id - b.id).map(describe), total: all.length };
}

export function endClient(server: RedisServer, actor: Actor, request: proto.EndClientRequest) {
  admit(server.users, actor, "client|kill");
  const client = server.clients.values().find(({ clientId }) => clientId === Number(request.id));
  if (client?.address !== request.address) return { ended: false };
  client.kill();
  return { ended: true };
}

export function slowLog(
  server: RedisServer,
  actor: Actor,
): MessageInitShape<typeof proto.GetSlowLogResponseSchema> {
  const hasArguments = readsAllKeys(admit(server.users, actor, "slowlog|get"));
  const entry = server.table.byName("slowlog|get");
  const accessor = {
    userName: actor.user?.name ?? "",
    remoteHost: placeOf(actor.address).from ?? "",
  };
  if (hasArguments && entry !== null) server.access.called(accessor, entry, new Args(), 0);
  const describe = ({ id, unixSeconds, usec, args, address }: SlowEntry) => {
    // Only names from the command table are shown to all callers.
    const container = server.table.byName(server.table.renames.originalOf(args[0].toLowerCase()));
    const name = (container?.subcommands?.get(args[1]?.toLowerCase()) ?? container)?.name ?? "";
    return {
      id: BigInt(id),
      timeMs: BigInt(unixSeconds * 1000),
      microseconds: BigInt(usec),
      name: titleOf(name),
      arguments: hasArguments ? args.slice(name.split("|").length).map(bytesOf) : [],
      address,
    };
  };
  return {
    commands: server.slowLog.slice(0, slowCommandsMax).map(describe),
    thresholdMicroseconds: BigInt(server.latency.slowUsec),
    hasArguments,
  };
}

export function listUsers(
  server: RedisServer,
  actor: Actor,
): MessageInitShape<typeof proto.ListUsersResponseSchema> {
  const hasPatterns = admit(server.users, actor, "acl|list") !== null;
  const rulesOf = (selector: Selector): string => {
    const rules = selectorRules(selector);
    return hasPatterns ? rules : rules.replace(/(?<=^| )((?:%[RW]+)?~|&)(?!\*( |$))[^ ]*/g, "$1?");
  };
  const clients = Map.groupBy(server.clients.values(), ({ session }) =>
    session.authenticated ? session.user.name : null,
  );
  const accessKeys = server.users.accessKeys.counts;
  const users = server.users.all.map(({ name, enabled, nopass, passwords, root, selectors }) => ({
    name: bytesOf(name),
    enabled,
    noPassword: nopass,
    passwords: passwords.length,
    rules: bytesOf([rulesOf(root), ...selectors.map((one) => `(${rulesOf(one)})`)].join(" ")),
    clients: clients.get(name)?.length ?? 0,
    version: hasPatterns ? server.users.versionOf(name, accessKeys) : "",
    accessKeys: accessKeys.get(name) ?? 0,
  }));
  return { users, hasPatterns };
}

/** Only an operator sees the tags of keys, with which a user could test guessed names. */
export async function auditPage(
  { users }: RedisServer,
  log: Pick<AuditLog, "page"> | null,
  actor: Actor,
  { page, onlyDenials }: { readonly page: string; readonly onlyDenials: boolean },
) {
  admit(users, actor, "acl|log");
  if (log === null) return { enabled: false };
  const { lines, older } = await log.page(page, onlyDenials);
  const withoutTags = (line: string) => line.replace(/,"(key|rule)Tags":\[[^\]]*\]/, "");
  return { enabled: true, lines: actor.isOperator ? lines : lines.map(withoutTags), older };
}
