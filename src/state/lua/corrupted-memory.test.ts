// Goal: a script that controls the interpreter's memory learns nothing about earlier scripts, and
// cannot make the host throw, which would halt the node.
// Method: no such bug is known, so a command corrupts the memory on the script's behalf.
// @module-tag slow
import { expect, test } from "vitest";
import { heapEnd } from "./image.ts";
import type { LuaInstance } from "./instance.ts";
import { Runner } from "./testing/runner.ts";

const runner = new Runner();
const echo = runner.call;
const fuel = 200_000;

/** @param corrupt - Receives the address of the text of `s`. */
function runCorrupted(code: string, corrupt: (lua: LuaInstance, text: number) => void): string {
  runner.call = echo;
  runner.run("cjson.encode(ARGV) cmsgpack.pack(ARGV) return ARGV", ["private;".repeat(400)]);
  runner.call = ({ starts }, reply) => {
    corrupt(Reflect.get(runner.engine, "lua"), starts[0]);
    runner.call = echo;
    reply.ok();
    return 0;
  };
  return runner.run(`local s = 'mine' redis.call(s) ${code}`, [], 0, fuel);
}

test.each([
  "s",
  "{err = s}",
  "{big_number = s}",
  "{verbatim_string = {format = 'txt', string = s}}",
  "error({err = s})",
  "redis.call(s)",
  "redis.acl_check_cmd(s)",
  "redis.sha1hex(s)",
  "redis.status_reply(s)",
  "cjson.encode(s)",
  "cjson.decode(s)",
  "cmsgpack.pack(s)",
  "cmsgpack.unpack(s)",
  "struct.pack('c0', s)",
  "struct.unpack('d', s)",
  "tonumber(s, 16)",
])("corrupted memory: a string that leaves the memory stops the script: %s", (use) => {
  for (const isNegative of [false, true]) {
    const reply = runCorrupted(`return ${use}`, ({ bytes }, text) => {
      bytes.writeInt32LE(isNegative ? -3000 : bytes.length - text + 1, text - 4);
    });
    expect(reply).toContain("SCRIPT_CRASHED");
  }
});

test("corrupted memory: random words reveal nothing, and do not affect the next script", () => {
  const code = `local t = {s, {1, s}, a = s}
    local all = {redis.call(s, 1), cjson.decode(cjson.encode(t)), cmsgpack.unpack(cmsgpack.pack(t))}
    return {all, struct.unpack('s', struct.pack('s', s)), pcall(cjson.encode, type), s:rep(300)}`;
  const healthy = runCorrupted(code, () => {});
  let state = 1;
  const below = (limit: number): number => {
    state = (state * 48271) % (2 ** 31 - 1);
    return state % limit;
  };
  const replies = new Set<string>();
  for (let round = 0; round < 300; round++) {
    const reply = runCorrupted(code, (lua) => {
      const { bytes, stackBase } = lua;
      const words = (heapEnd(lua) - stackBase) >> 2;
      const address = (): number => stackBase + 4 * below(words);
      for (let n = 0; n < 20; n++) {
        const values = [-below(5000), below(300), bytes.length - below(40), 2 ** 31 - 1, address()];
        bytes.writeInt32LE(values[below(values.length)], address());
      }
    });
    expect(reply).not.toContain("private");
    replies.add(reply);
    expect(runCorrupted(code, () => {})).toBe(healthy);
  }
  expect(replies.size).toBeGreaterThan(5);
});
