/**
 * A test build of the program, with requests that fail halfway inside their log entry:
 *   POISON key FAULT                    a command that only this build has
 *   BLPOP poison-FAULT 0                fails when its waiting client is served
 *   an SQS message "poison-FAULT"       fails when it is sent
 * @module
 */
import { outputGate } from "../../src/base/output-gate.ts";
import {
  type CommandContext,
  type CommandSpec,
  defineCommand,
} from "../../src/state/commands/command.ts";
import { blpop } from "../../src/state/commands/lists/blpop.ts";
import { sendMessages } from "../../src/state/commands/queues/send.ts";
import { stringCommands } from "../../src/state/commands/strings/index.ts";

const faults: Readonly<Record<string, (context: CommandContext) => void>> = {
  exception: () => {
    throw new TypeError("s3cr3t");
  },
  overrun: ({ db }) => {
    for (;;) db.budget.charge(1000);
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

/** A dry run is harmless, so that the request gets into the log. */
function fail(text: string, context: CommandContext): void {
  const name = /poison-(\w+)/.exec(text)?.[1];
  if (name !== undefined && outputGate.isClosed) faults[name](context);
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

await import("../../src/bin/strongroom.ts");
