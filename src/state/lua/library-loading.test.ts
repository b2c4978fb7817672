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

test("library: only its functions can use the globals of scripts", () => {
  const runner = new Runner();
  for (const name of ["math", "tostring", "_G", "redis.call", "server.sha1hex"])
    expect(() => load(runner, `local x = ${name}`), name).toThrow(/nonexistent global variable/);
  const source =
    "redis.log(redis.LOG_DEBUG, redis.REDIS_VERSION) " +
    "server.register_function('f', function() return type(math.floor) .. type(redis.call) end)";
  expect(call(runner, load(runner, source), "f")).toBe("$16\r\nfunctionfunction\r\n");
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
