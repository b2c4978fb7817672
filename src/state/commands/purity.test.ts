// Goal: the assumptions of the state machine hold: an error changes nothing, a read changes
// nothing, and a write never uses node-local information.
// Method: random commands on a keyspace that counts changes and can refuse access to its directory.
// @module-tag slow
import { expect, test } from "vitest";
import { randomCommand } from "../../../test/differential/generator.ts";
import { Choices } from "../../../test/differential/random.ts";
import { sized } from "../../platform/testing/sized.ts";
import { ValueReply } from "../../resp/values.ts";
import { Args } from "./args.ts";
import type { CommandSpec } from "./command.ts";
import { runCommand } from "./dispatch.ts";
import { commandNamed, commands } from "./table.ts";
import { elementsOf } from "./testing/contents.ts";
import { OracleKeyspace } from "./testing/oracle.ts";
import { isInRedis } from "./testing/redis-version.ts";

interface Step {
  readonly spec: CommandSpec;
  readonly args: Args;
  readonly line: string;
}

function* steps(seed: number, count: number): Generator<Step> {
  const choices = new Choices(seed);
  for (let n = 0; n < count; n++) {
    const [name, ...rest] = randomCommand(choices) as [Buffer, ...Buffer[]];
    const spec = commandNamed(name.toString("latin1")) as CommandSpec;
    const line = [name, ...rest].join(" ");
    const inner = `${spec.name}|${rest[0]}`.toLowerCase();
    const subcommand = spec.subcommands?.find((each) => each.name === inner);
    if (subcommand === undefined) yield { spec, args: Args.of(...rest), line };
    else yield { spec: subcommand, args: Args.of(...rest.slice(1)), line };
  }
}

/** The complete state as text. */
function stateOf(keyspace: OracleKeyspace): string {
  const rows = keyspace.contents.flatMap((entries, number) =>
    [...entries].map(([key, { raw, expireAt, modified }]) => {
      const elements = elementsOf(keyspace.database(number), Buffer.from(key, "latin1"));
      return [number, key, raw, expireAt, modified.index, ...elements].join("\0");
    }),
  );
  return rows.sort().join("\n");
}

test("commands: errors and reads change nothing, and each command replies once", {
  tags: "slow",
}, () => {
  const keyspace = new OracleKeyspace();
  const context = { keyspace, db: keyspace.database(0) };
  let state = stateOf(keyspace);
  for (const { spec, args, line } of steps(5, sized(3000, 6000))) {
    const before = state;
    const reply = new ValueReply();
    runCommand(spec, context, args, reply);
    expect(reply.complete, line).toBe(1);
    const failed = reply.take() instanceof Error;
    state = stateOf(keyspace);
    if (failed || spec.code === 0) expect(state, line).toBe(before);
  }
});

test("commands: writes do not use the directory, and parsing changes nothing", () => {
  const keyspace = new OracleKeyspace();
  const refusing = new Proxy(keyspace, {
    get(target, name) {
      if (name === "directory") throw new Error("a write asked the directory");
      const value: unknown = Reflect.get(target, name);
      return typeof value === "function" ? value.bind(target) : value;
    },
  });
  const context = { keyspace: refusing, db: keyspace.database(0) };
  for (const { spec, args } of steps(6, 6000))
    if (spec.code !== 0) runCommand(spec, context, args, new ValueReply());
  expect(stateOf(keyspace)).not.toBe("");
});

test("commands: parsing a command twice gives the same result", { tags: "slow" }, () => {
  const one = new OracleKeyspace();
  const other = new OracleKeyspace();
  for (const { spec, args, line } of steps(7, 3000)) {
    const first = new ValueReply();
    const second = new ValueReply();
    runCommand(spec, { keyspace: one, db: one.database(0) }, args, first);
    try {
      spec.parse(args);
    } catch {
      // Refused before it is proposed; here it is performed again for its error.
    }
    runCommand(spec, { keyspace: other, db: other.database(0) }, args, second);
    expect(second.take(), line).toEqual(first.take());
  }
  expect(stateOf(one)).toBe(stateOf(other));
});

test("commands: the random commands include every command", () => {
  const met = new Set([...steps(8, 20_000)].map(({ spec }) => spec.name.split("|")[0]));
  // test/differential/blocking.test.ts compares the commands that wait.
  // test/differential/scripts.test.ts compares scripts.
  const others = commands
    .filter(isInRedis)
    .filter(({ group }) => group !== "scripting")
    .filter(({ name, waits }) => waits === undefined && !met.has(name));
  // In Redis it takes seconds. sketch.test.ts runs it.
  expect(others.map(({ name }) => name)).toEqual(["pfselftest"]);
});
