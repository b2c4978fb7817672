/**
 * A test build of the program, with requests that fail halfway inside their log entry:
 *   POISON key FAULT                    a command that only this build has
 *   BLPOP poison-FAULT 0                fails when its waiting client is served
 *   an SQS message "poison-FAULT"       fails when it is sent
 * and with work that fails outside of entries:
 *   LCS poison-FAULT key                a read
 *   POISON poison-FAULT none            a dry run
 *   PSUBSCRIBE *poison-FAULT            the delivery of a message
 *   FT.CREATE … PREFIX 1 poison-FAULT   an index
 *   ACL SETUSER poison-FAULT            a background job
 * @module
 */
import assert from "node:assert";
import { outputGate } from "../../src/base/output-gate.ts";
import { ThreadWatchdog } from "../../src/platform/process/watchdog.ts";
import type { ClientConnection } from "../../src/servers/redis/client-connection.ts";
import type { Args } from "../../src/state/commands/args.ts";
import {
  type CommandContext,
  type CommandSpec,
  defineCommand,
} from "../../src/state/commands/command.ts";
import { blpop } from "../../src/state/commands/lists/blpop.ts";
import { sendMessages } from "../../src/state/commands/queues/send.ts";
import { stringCommands } from "../../src/state/commands/strings/index.ts";
import { lcs } from "../../src/state/commands/strings/lcs.ts";
import { SearchIndex } from "../../src/state/search/index/search-index.ts";

const faults: Readonly<Record<string, (context?: CommandContext) => void>> = {
  heap: () => {
    for (const kept: number[][] = []; ;) kept.push(new Array(100_000).fill(0.5));
  },
  exception: () => {
    throw new TypeError("s3cr3t");
  },
  overrun: (context) => {
    for (;;) context?.db.budget.charge(1000);
  },
  loop: () => {
    for (;;);
  },
  // The kernel kills an out-of-memory process in the same way.
  oom: () => process.kill(process.pid, "SIGKILL"),
  segfault: () => {
    for (;;) process.kill(process.pid, "SIGSEGV");
  },
};

function failIfNamed(text: string, context?: CommandContext): void {
  const name = /poison-(\w+)/.exec(text)?.[1];
  if (name !== undefined) faults[name](context);
}

/** A dry run is harmless, so that the request gets into the log. */
function fail(text: string, context: CommandContext): void {
  if (outputGate.isClosed) failIfNamed(text, context);
}

const poison = defineCommand({
  name: "poison",
  code: 0x02ff,
  arity: 3,
  flags: ["write"],
  keys: { first: 1, last: 1, step: 1 },
  group: "string",
  summary: "Changes a key, then fails",
  parse: (args) => ({ key: args.bytes(0), fault: args.text(1) }),
  run(context, { key, fault }, reply) {
    context.db.hash(key).set(key, key);
    fail(`poison-${fault}`, context);
    reply.ok();
  },
});
(stringCommands as CommandSpec[]).push(poison as CommandSpec);

const waits = blpop.waits as Required<NonNullable<typeof blpop.waits>>;
const { serve } = waits;
waits.serve = (context, parsed, key, reply) => {
  serve(context, parsed, key, reply);
  fail(key.toString(), context);
};

const send = sendMessages.spec as CommandSpec<{ entries: { content: Buffer }[] }>;
const { run } = send;
send.run = (context, parsed, reply) => {
  run(context, parsed, reply);
  for (const { content } of parsed.entries) fail(content.toString("latin1"), context);
};

// They load the table of commands, which must have POISON by then.
const { Replica } = await import("../../src/replica/replica.ts");
const { PubSubChannels } = await import("../../src/servers/redis/server/pubsub.ts");

/** Calls `hook` before each call of a method, with its receiver and its first argument. */
function before<Self, First>(owner: Self, name: string, hook: (self: Self, first: First) => void) {
  const methods = owner as Record<string, (...args: unknown[]) => unknown>;
  const method = methods[name];
  assert(method !== undefined, `the method ${name} has been renamed or removed`);
  methods[name] = function (...args) {
    hook(this as Self, args[0] as First);
    return method.apply(this, args);
  };
}

for (const spec of [lcs, poison])
  before(spec, "parse", (_, args: Args) => failIfNamed(args.text(0)));
before(PubSubChannels.prototype, "stepsLeft", (_, { session }: ClientConnection) =>
  failIfNamed([...session.patterns].join()),
);
before(SearchIndex.prototype, "indexNext", ({ schema }) =>
  failIfNamed(schema.definition.prefixes.join()),
);
before(Replica.prototype, "attachRedisReplicas", ({ jobs, node, databases }) => {
  jobs.whileServing("poison", {}, async () => {
    await node.scheduler.delay(1);
    failIfNamed([...databases.users.all.keys()].join());
  });
});

// Four seconds instead of a minute.
const { limitTurns } = ThreadWatchdog.prototype;
ThreadWatchdog.prototype.limitTurns = function (cpuMsMax) {
  limitTurns.call(this, cpuMsMax / 15);
};

await import("../../src/bin/strongroom.ts");
