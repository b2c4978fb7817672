// Goal: a library behaves the same on every replica, whatever ran there before it was loaded.
import { expect, test } from "vitest";
import { RespWriter } from "../../resp/writer.ts";
import { Args } from "../commands/args.ts";
import type { LoadedLibrary } from "./engine.ts";
import { Runner, testFuel } from "./testing/runner.ts";

const load = ({ engine }: Runner, source: string): LoadedLibrary =>
  engine.loadLibrary(Buffer.from(source));

function call({ engine }: Runner, { image, functions }: LoadedLibrary, name: string): string {
  const reference = functions.get(name)?.reference as number;
  const writer = new RespWriter();
  const host = { call: () => 0, mayCall: () => true };
  engine.run(
    { name, image, reference, isFunction: true },
    { args: Args.of(), keyCount: 0, fuel: testFuel, seed: 1, host },
    writer,
  );
  return writer.take().toString("latin1");
}

test("library: numbers drawn while it is loaded do not depend on earlier scripts", () => {
  const source =
    "local salt = tostring(math.random()) " +
    "redis.register_function('salt', function() return salt end)";
  const fresh = new Runner();
  const used = new Runner();
  used.run("math.randomseed(7) return tostring(math.random())");
  expect(call(used, load(used, source), "salt")).toBe(call(fresh, load(fresh, source), "salt"));
});

test("library: a function cannot register others after it was loaded", () => {
  const source =
    "local register = redis.register_function " +
    "register('f', function() return {register('g', tostring)} end)";
  const runner = new Runner();
  const library = load(runner, source);
  const first = call(runner, library, "f");
  expect(first).toContain("can only be called on FUNCTION LOAD command");
  expect(call(runner, library, "f")).toBe(first);
  expect(library.functions.size).toBe(1);
});
