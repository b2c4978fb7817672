/**
 * Commands that the server handles for clients, and that scripts may call as well: PING, ECHO,
 * SELECT, TIME, WAIT, PUBLISH, PUBSUB NUMSUB, INFO. Their results must not depend on the node.
 * @module
 */

import { noteGarbage } from "../../../../base/garbage.ts";
import type { Reply } from "../../../../resp/reply.ts";
import { redisVersion } from "../../../../resp/version.ts";
import type { Keyspace } from "../../../keyspace/api.ts";
import { bytePrice, commandPrice, keptTextUnits } from "../../../keyspace/budget.ts";
import { CommandError } from "../../../keyspace/errors.ts";
import type { Args } from "../../args.ts";
import type { InnerCommands } from "../../command.ts";
import { wrongArity } from "../../errors.ts";
import { databaseAt } from "../../keys/database.ts";
import { parseWait, parseWaitAof } from "../../replication-waits.ts";
import { channelBytesMax, type Subscribers } from "../subscribers.ts";
import { nextMicros } from "./clock.ts";

/** The parts of a running script that these commands use. */
export interface ScriptSession {
  readonly keyspace: Keyspace;
  readonly inner: InnerCommands;
  database: number;
}

export interface SessionCommand {
  /** Counts the name; a negative number is a minimum. */
  readonly arity: number;
  /** Read-only scripts cannot call it. */
  readonly publishes?: true;
  /** @throws CommandError instead of a reply. */
  run(session: ScriptSession, args: Args, reply: Reply): void;
}

export const dependsOnServer =
  "ERR This command is not allowed from script, because its result depends on the server";

/** The subscribers of the channel in argument `at`, as counted by the leader. */
function subscribersOf({ subscribers }: InnerCommands, args: Args, at: number): Subscribers {
  const found = args.length(at) > channelBytesMax ? undefined : subscribers?.get(args.text(at));
  return found ?? { direct: 0, matching: 0, shard: 0 };
}

/** PUBSUB NUMSUB and PUBSUB SHARDNUMSUB. An entry cannot list all channels. */
const pubsub: SessionCommand = {
  arity: -2,
  run({ inner }, args, reply) {
    const isShard = args.is(0, "shardnumsub");
    if (!isShard && !args.is(0, "numsub")) throw new CommandError(dependsOnServer);
    reply.array(2 * (args.count - 1));
    for (let at = 1; at < args.count; at++) {
      reply.bulk(args.bytes(at));
      reply.integer(subscribersOf(inner, args, at)[isShard ? "shard" : "direct"]);
    }
  },
};

/** The INFO lines that are the same on every node, by section. */
const infoSections = {
  server: `# Server\r\nredis_version:${redisVersion}\r\narch_bits:64\r\n`,
  replication: "# Replication\r\nrole:master\r\n",
};

const info: SessionCommand = {
  arity: -1,
  run(_session, args, reply) {
    const isNamed = (name: string): boolean =>
      Array.from({ length: args.count }).some((_, at) => args.is(at, name));
    const wantsAll = args.count === 0 || ["all", "default", "everything"].some(isNamed);
    const wanted = Object.entries(infoSections).filter(([name]) => wantsAll || isNamed(name));
    reply.bulkText(wanted.map(([, text]) => text).join("\r\n"));
  },
};

function publishing(isShard: boolean): SessionCommand {
  return {
    arity: 3,
    publishes: true,
    run({ inner, keyspace }, args, reply) {
      // The message stays in memory until the entry is applied.
      const { budget } = keyspace;
      const bytes = args.length(0) + args.length(1);
      budget.pay(commandPrice.scriptPublish + keptTextUnits(bytes));
      budget.need(0, bytes + bytePrice.scriptPublish);
      budget.change(bytes + bytePrice.scriptPublish);
      noteGarbage(bytes);
      inner.publish(Buffer.from(args.bytes(0)), Buffer.from(args.bytes(1)), isShard);
      const { direct, matching, shard } = subscribersOf(inner, args, 0);
      reply.integer(isShard ? shard : direct + matching);
    },
  };
}

export const sessionCommands: ReadonlyMap<string, SessionCommand> = new Map<string, SessionCommand>(
  Object.entries({
    ping: {
      arity: -1,
      run(_session, args, reply) {
        if (args.count > 1) throw wrongArity("ping");
        if (args.count === 0) reply.simple("PONG");
        else reply.bulk(args.bytes(0));
      },
    },
    echo: { arity: 2, run: (_session, args, reply) => reply.bulk(args.bytes(0)) },
    select: {
      arity: 2,
      run(session, args, reply) {
        session.database = databaseAt(args, 0, session.keyspace.databaseCount);
        reply.ok();
      },
    },
    time: {
      arity: 1,
      run({ keyspace, inner }, _args, reply) {
        const micros = nextMicros(keyspace, inner.isRead);
        reply.array(2);
        reply.bulkText(String(Math.floor(micros / 1_000_000)));
        reply.bulkText(String(micros % 1_000_000));
      },
    },
    // A script never waits, and no other node is known to have its writes yet.
    wait: {
      arity: 3,
      run(_session, args, reply) {
        parseWait(args);
        reply.integer(0);
      },
    },
    waitaof: {
      arity: 4,
      run(_session, args, reply) {
        parseWaitAof(args);
        reply.array(2);
        reply.integer(1);
        reply.integer(0);
      },
    },
    info,
    pubsub,
    publish: publishing(false),
    spublish: publishing(true),
  } satisfies Record<string, SessionCommand>),
);
