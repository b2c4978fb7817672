/**
 * MIGRATE host port key | "" destination-db timeout [COPY] [REPLACE] [AUTH password | AUTH2
 * username password] [KEYS key ...]
 *
 * O(size of the keys). +OK when the keys are on the target and, without COPY, deleted here. +NOKEY
 * if none of them exists. After an error, a key may exist on both sides, but is never missing from
 * both.
 * @module
 */
import { Args } from "../../../../state/commands/args.ts";
import { exists } from "../../../../state/commands/keys/exists.ts";
import type { Call } from "../../context.ts";
import { command } from "../define.ts";
import { migratedKeys, parseMigrate } from "./migrate/arguments.ts";
import { KeyMover, readValue } from "./migrate/moving.ts";
import { MigrateTarget } from "./migrate/target.ts";

async function run({ server, client, args, reply, audit }: Call): Promise<void> {
  const request = parseMigrate(args);
  const { db } = client.session;
  if (request.keys.length === 0 || readValue(server, exists, db, Args.from(request.keys)) === 0) {
    reply.simple("NOKEY");
    return;
  }
  const target = await MigrateTarget.open(server.host, request);
  // The address is safe to record now that a server has answered there.
  const subject = `server ${args.text(0)}:${args.text(1)}`;
  audit?.about([{ subject, detail: { keys: request.keys.length } }]);
  try {
    await new KeyMover(server, db, request, target).run();
  } finally {
    target.close();
  }
  reply.ok();
}

export const migrate = command({
  name: "migrate",
  arity: -6,
  flags: ["write", "movablekeys"],
  keys: { first: 3, last: 3, step: 1 },
  keySpecs: [
    { flags: "RW access delete" },
    {
      flags: "RW access delete incomplete",
      keys: { keyword: "KEYS", startFrom: -2, toEnd: true },
    },
  ],
  findKeys: migratedKeys,
  tips: ["nondeterministic_output"],
  group: "generic",
  since: "2.6.0",
  summary: "Copies or moves keys to another server",
  complexity: "O(size of the values)",
  arguments:
    "host port:integer key-selector{key@0|empty-string=''} destination-db:integer " +
    "timeout:integer copy=^3.0.0? replace=^3.0.0? authentication?{" +
    "auth~password:string=^4.0.7|auth2=^6.0.0{username password}} keys~key@1=^3.0.6?*",
  // The command can send any key to any server.
  audited: () => null,
  answersLater: () => true,
  run,
});
