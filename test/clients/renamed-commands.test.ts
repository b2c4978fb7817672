// Goal: a disabled or renamed command cannot run under its old name by any route, and a change of
// the names does not alter the replay of earlier scripts.
// Method: a real node, started like redis-server, with a file and flags as well-known charts ship
// them. Its sockets are those of the addon, if that is built.
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { Server, temporaryFolder } from "../support/server.ts";

const secretName = "B840fc02d524045429941cc15f59e41cb7be6c52";
const shipped = `rename-command FLUSHALL ""
rename-command GET ""
rename-command INCR ""
rename-command SET ${secretName}
rename-command DEL SET
`;

async function callerOf(server: Server) {
  const client = await server.client();
  onTestFinished(() => void client.close());
  return async (...words: string[]) => String(await client.send(...words));
}

test("rename-command: old names are unknown everywhere, and scripts replay unchanged", async () => {
  const file = join(temporaryFolder(), "redis.conf");
  writeFileSync(file, shipped, { mode: 0o600 });
  const noFlush = ["--flush-interval-ms", "3600000"];
  const flags = [file, "--rename-command", "CONFIG", "settings", "--save", "60", "1", ...noFlush];
  const server = await new Server({ flags }).start();
  let call = await callerOf(server);
  expect(await call(secretName, "k", "1")).toBe("OK");
  const old = [["GET", "k"], ["incr", "k"], ["DEL", "k"], ["FLUSHALL"], ["CONFIG", "GET", "port"]];
  const pipeline = Array.from({ length: 20 }, () => old.map((words) => call(...words)));
  for (const reply of await Promise.all(pipeline.flat())) expect(reply).toMatch("unknown command");
  for (const words of old) {
    expect(await call(...words)).toMatch("unknown command");
    for (const how of ["EVAL", "EVAL_RO"])
      expect(await call(how, "return redis.call(unpack(ARGV))", "0", ...words)).toMatch("Unknown");
    await call("MULTI");
    await call(...words);
    expect(await call("EXEC")).toMatch("EXECABORT");
  }
  expect(await call("MGET", "k")).toBe("1");
  // SET is now the name of DEL.
  expect(await Promise.all([call("SET", "k", "2"), call("SET", "k", "2")])).toEqual(["1", "0"]);
  expect(await call("settings", "GET", "save")).toBe("save,60 1");
  expect((await call("COMMAND", "LIST")).split(",")).not.toContain("flushall");
  expect(await call("COMMAND", "INFO", "get", "config|set")).toBe(",");
  expect(await call("COMMAND")).not.toMatch(new RegExp(secretName, "i"));

  const script = `redis.call('${secretName}', 'n', 5)
    redis.pcall('incr', 'n')
    redis.pcall('flushall')`;
  await call("EVAL", script, "0");
  await call("ACL", "SETUSER", "reader", "on", "nopass", "~*", "+@all", "-set");
  await call("AUTH", "reader", "any");
  expect(await call(secretName, "k", "1")).toMatch("NOPERM");

  await server.kill();
  server.flags = ["--min-replicas-to-write", "1"];
  call = await callerOf(await server.start());
  expect(await call("GET", "n")).toBe("5");
  expect(await call("SET", "n", "6")).toMatch("NOREPLICAS");
  expect((await server.stop()).output).toMatch("this node refuses all writes with NOREPLICAS");
});

test("startup: the node warns if its data already exceeds maxmemory", async () => {
  const server = await new Server().start();
  const before = await callerOf(server);
  await before("SET", "large", randomBytes(1 << 20).toString("hex"));
  await server.stop();
  server.flags = ["--maxmemory", "1mb"];
  const call = await callerOf(await server.start());
  expect(await call("SET", "k", "v")).toMatch("OOM");
  expect((await server.stop()).output).toMatch("refuses all writes that add data with OOM");
});
