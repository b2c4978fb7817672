// Goal: a prefix or a password that is misread, or matches nothing, is never taken for success, and
// the habits of redis-cli work.
// Method: one real node, with a password file as a Windows editor saves it.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { afterAll, beforeAll, expect, test } from "vitest";
import { runRedisCli } from "../../src/cli/client/redis-cli.ts";
import type { CliContext } from "../../src/cli/context.ts";
import { systemRandom } from "../../src/platform/crypto/random.ts";
import { NodeDisk } from "../../src/platform/disk/disk.ts";
import type { Client } from "../support/resp.ts";
import { runProgram, Server, temporaryFolder } from "../support/server.ts";

const folder = temporaryFolder();
const password = "pä€ss ";

function put(name: string, content: string | Buffer): string {
  writeFileSync(join(folder, name), content, { mode: 0o600 });
  return join(folder, name);
}

const passwordFile = put("password", `\ufeff${password}\r\n`);
const server = new Server({
  environment: { STRONGROOM_REQUIREPASS_FILE: passwordFile },
  flags: ["--config", put("conf", `\ufeffbackup ${folder}/backup\r\n`)],
});
let client: Client;

beforeAll(async () => {
  client = await (await server.start()).client();
  await client.call("AUTH", Buffer.from(password));
});
afterAll(() => server.kill());

const erase = (...words: string[]) => server.run("erase", ...words);
const cli = (...words: string[]) =>
  runProgram(["cli", "--data-dir", server.dataDir, ...words], {
    STRONGROOM_USER_PASSWORD_FILE: passwordFile,
  });

async function redisCli(words: string[], text: string | Buffer = "") {
  const [input, output, error] = [0, 1, 2].map(() => new PassThrough());
  const printed = ["", ""];
  for (const [n, stream] of [output, error].entries())
    stream.on("data", (bytes) => (printed[n] += bytes));
  input.end(text);
  const context = { disk: new NodeDisk(), random: systemRandom, environment: {} } as unknown;
  const argv = ["-p", String(server.port), "-a", password, ...words];
  const isSuccess = await runRedisCli(context as CliContext, { input, output, error }, argv, "1");
  return [isSuccess, ...printed];
}

test("restore-keys: it fails if one prefix has no key, and names it", async () => {
  await client.call("SET", "cart:1", "v");
  const moment = ["--time", new Date(Date.now() + 1).toISOString()];
  const flags = [...moment, "--replace", "--password-file", passwordFile, "--prefix", "cart:"];
  const restore = (...more: string[]) => server.run("backup", "restore-keys", ...flags, ...more);
  await expect
    .poll(() => client.call("INCR", "later").then(() => restore()))
    .toMatchObject({ status: 0 });
  expect(await restore("--prefix", "carts:")).toEqual({
    status: 1,
    output: expect.stringContaining('had the prefix "carts:"'),
  });
});

test("erase: a list from a spreadsheet is counted by line, and erased", async () => {
  await client.call("MSET", "t:1:a", "v", "t:1:b", "v", "t:2:a", "v", "t:3:a", "v");
  const list = ["--prefix-file", put("list", "\ufefft:1:\r\n\r\nt:2:\r\nt:9:\r\n")];
  const counts = /^line 1: 2 keys\nline 3: 1 key\nline 4: NO KEYS/m;
  const dry = await erase(...list, "--dry-run");
  expect(dry.output).toMatch(counts);
  expect(await client.call("EXISTS", "t:1:a", "t:2:a")).toBe(2);
  expect(await erase(...list)).toEqual({ status: 0, output: expect.stringMatching(counts) });
  expect(await client.call("EXISTS", "t:1:a", "t:1:b", "t:2:a", "t:3:a")).toBe(1);
});

test("erase: a pattern is refused, unless keys begin with it or --literal is given", async () => {
  await client.call("MSET", "u:1:a", "v", "u:*", "v", "cn=a,dc=b:x", "v");
  for (const [prefix, problem] of [
    ["u:*", "ends in *"],
    ["u:*:a", "matches no key"],
  ])
    expect(await erase("--prefix", "u:1:", "--prefix", prefix, "--now", "--yes")).toEqual({
      status: 1,
      output: expect.stringContaining(`--prefix number 2: ${problem}`),
    });
  expect((await erase("--prefix", "cn=a,dc=b:")).output).toContain("deleted 1 key\n");
  expect((await erase("--prefix", "u:*", "--literal")).output).toContain("deleted 1 key\n");
  expect(await client.call("EXISTS", "u:1:a")).toBe(1);
});

test("audit add: it says when a pattern selects only one key", async () => {
  const { output } = await server.run("audit", "add", "sess:", "cart:*");
  expect(output.match(/.*selects one key.*/g)).toEqual([expect.stringContaining("add 'sess:*'")]);
});

test("--pipe: it counts the replies and the errors, beyond the size of any buffer", async () => {
  const many = `*3\r\n$3\r\nSET\r\n$1\r\np\r\n$999\r\n${"v".repeat(999)}\r\n`.repeat(20_000);
  const end =
    "All data transferred. Waiting for the last reply...\nLast reply received from server.\n";
  expect(await redisCli(["--pipe"], many)).toEqual([true, `${end}errors: 0, replies: 20000\n`, ""]);
  expect(await redisCli(["--pipe"], "INCR p\nSET p 1")).toEqual([
    false,
    `${end}errors: 1, replies: 2\n`,
    "ERR value is not an integer or out of range\n",
  ]);
});

test("--pipe: input that ends within a command is a failure", async () => {
  const cut = "*2\r\n$4\r\nECHO\r\n$999\r\nabc";
  const [isSuccess, , error] = await redisCli(["--pipe", "--pipe-timeout", "0.1"], cut);
  expect([isSuccess, error]).toEqual([false, "No replies for 0.1 seconds: exiting.\n"]);
});

test("--scan: it lists every key that matches, and reports an error", async () => {
  const names = Array.from({ length: 50 }, (_, n) => `scan:${n}`);
  await client.call("MSET", ...names.flatMap((name) => [name, "v"]));
  const { output } = await cli("--scan", "--pattern", "scan:*", "--count", "5");
  expect(output.trimEnd().split("\n").sort()).toEqual(names.sort());
  expect(await redisCli(["--scan", "--count", "0"])).toEqual([
    false,
    "",
    "SCAN error: ERR syntax error\n",
  ]);
  await expect(redisCli(["--pattern", "a*", "FLUSHALL"])).rejects.toThrow("need --scan");
});

test("-x and --eval: they complete the command as redis-cli does", async () => {
  await redisCli(["-x", "SET", "x"], Buffer.from([0xff, 0, 10]));
  expect(await redisCli(["--no-raw", "GET", "x"])).toEqual([true, '"\\xff\\x00\\n"\n', ""]);
  const script = put(
    "lua",
    '\ufeffreturn table.concat(KEYS, "+") .. " " .. table.concat(ARGV, "+")',
  );
  expect(await redisCli(["--eval", script, "a", "b", ",", "c", ",", "d"])).toEqual([
    true,
    "a+b c+,+d\n",
    "",
  ]);
  expect(await cli("--eval", script, "a")).toEqual({ status: 0, output: "a \n" });
});
