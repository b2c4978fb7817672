// Goal: a node starts with a real server's configuration, and CONFIG REWRITE survives a restart.
// Method: the installed stock files, and everything that Redis 8.8 and Valkey 9.1 show in CONFIG
// GET. Valkey's package has no stock file.
import {
  appendFileSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { checkSettings } from "../../src/cli/settings/check.ts";
import { quoted } from "../../src/setup/file.ts";
import { resolveSettings } from "../../src/setup/resolve.ts";
import { peerPrograms, startPeer } from "../support/peers.ts";
import { Client } from "../support/resp.ts";
import { Server, temporaryFolder } from "../support/server.ts";

const stockOfRedis8 = join(peerPrograms.redis8, "../../etc/redis.conf");
const stockOfDebian = "/etc/redis/redis.conf";

function check(text: string): void {
  const file = { name: "redis.conf", text };
  checkSettings(resolveSettings({ flags: {}, environment: {}, file }).settings);
}

async function clientOf({ port }: { port: number }) {
  const client = await Client.open({ port });
  onTestFinished(() => void client.close());
  return async (...words: string[]) => String(await client.call(...words).catch((error) => error));
}

async function started(path: string): Promise<Server> {
  const server = new Server({ flags: ["--config", path] });
  onTestFinished(async () => void (await server.stop()));
  return server.start();
}

for (const peer of ["redis8", "valkey"] as const)
  test(`file: each parameter of ${peer} is accepted with its default`, { tags: peer }, async () => {
    const running = await startPeer(peer);
    onTestFinished(() => running.stop());
    const client = await Client.open({ port: running.port });
    const words = ((await client.call("CONFIG", "GET", "*")) as unknown[]).map(String);
    client.close();
    const lines = words.flatMap((name, at) => {
      const isOff = words[at + 1] === "" && /^(requirepass|aclfile|unixsocket)$/.test(name);
      return at % 2 === 1 || isOff ? [] : [`${name} ${quoted(words[at + 1])}`];
    });
    expect(lines.length).toBeGreaterThan(200);
    for (const line of lines) expect.soft(() => check(line), line).not.toThrow();
  });

test("file: the stock file of Debian is accepted", ({ skip }) => {
  skip(!existsSync(stockOfDebian) || process.geteuid?.() !== 0, "it cannot be read");
  expect(() => check(readFileSync(stockOfDebian, "latin1"))).not.toThrow();
});

test("file: the stock file of Redis 8.8 starts a node, and CONFIG REWRITE keeps changes", {
  tags: "redis8",
}, async () => {
  const folder = temporaryFolder();
  const [path, real, socket] = ["redis.conf", "real.conf", "s"].map((name) => join(folder, name));
  mkdirSync(join(folder, "conf.d"));
  writeFileSync(join(folder, "conf.d/1.conf"), "slowlog-max-len 7\nrequirepass first\n", {
    mode: 0o600,
  });
  const stock = readFileSync(stockOfRedis8, "latin1");
  const own = `include ${folder}/conf.d/*.conf\nacl-pubsub-default allchannels
user app on >of-app ~app:* alldbs +@all (~b alldbs +set)
primaryauth of-primary\ndatabases 4\nstream-node-max-entries 3
unixsocket ${socket}\nunixsocketperm 660\nmaxmemory 1gb\n`;
  writeFileSync(real, stock + own, { mode: 0o644, encoding: "latin1" });
  symlinkSync(real, path);
  const server = await started(path);
  let send = await clientOf(server);
  expect(await send("AUTH", "first")).toBe("OK");
  expect(await send("CONFIG", "GET", "slowlog-max-len")).toBe("slowlog-max-len,7");
  expect(await send("CONFIG", "GET", "stream-node-max-entries")).toMatch(/,3$/);
  expect(await send("ACL", "LIST")).toMatch(/user app on [^,]*~app:\* &\*/);
  expect(await send("INFO", "server")).toContain(`config_file:${path}\r\n`);
  expect(await send("CONFIG", "SET", "kek", "env:A")).toContain("when the node starts");
  expect(statSync(socket).mode & 0o777).toBe(0o660);
  const output = server.process?.output ?? "";
  const reports = output.split("\n").filter((line) => /have no effect|are overruled/.test(line));
  expect(reports).toEqual([
    expect.stringContaining("(databases) are overruled"),
    expect.stringMatching(/appendonly, .*appendfsync, /),
  ]);
  expect(output).toContain("maxmemory limits the size");
  expect(output).not.toMatch(/of-app|of-primary/);

  const changes = Object.entries({
    "slowlog-max-len": "9",
    "client-output-buffer-limit": "pubsub 200mb 50mb 30",
    "hash-max-ziplist-entries": "9223372036854775",
    "list-max-listpack-size": "-3",
    "notify-keyspace-events": "KEA",
    "cache-bytes": "64mb",
    "ignore-warnings": "a\nkek env:B",
    "tcp-keepalive": "100000",
  });
  expect(await send("CONFIG", "SET", ...changes.flat())).toBe("OK");
  await send("CONFIG", "SET", "requirepass", "second-password", "primaryauth", "third-password");
  await send("ACL", "SETUSER", "app", "-del");
  const shown = () => send("CONFIG", "GET", ...changes.map(([name]) => name));
  const before = await shown();
  expect(await send("CONFIG", "REWRITE")).toBe("OK");
  const text = readFileSync(real, "latin1");
  expect(text).not.toMatch(/second-password|third-password/);
  const comments = (of: string) => of.split("\n").filter((line) => line.startsWith("#"));
  expect(comments(text).slice(0, -1)).toEqual(comments(stock));
  expect([lstatSync(path).isSymbolicLink(), statSync(real).mode & 0o777]).toEqual([true, 0o600]);

  // A certificate without a TLS port would stop the next start.
  expect(await send("CONFIG", "SET", "tls-cert-file", "/cert.pem")).toContain("no port uses TLS");
  expect(await send("CONFIG", "REWRITE")).toBe("OK");
  expect(readFileSync(real, "latin1")).toBe(text);

  await server.stop();
  send = await clientOf(await server.start());
  expect(await send("AUTH", "first")).toContain("WRONGPASS");
  expect(await send("AUTH", "second-password")).toBe("OK");
  expect(await shown()).toBe(before);
  expect(await send("ACL", "LIST")).toContain("-del");
});

/** A node with this file. */
async function startedWith(text: string) {
  const path = join(temporaryFolder(), "redis.conf");
  writeFileSync(path, text, { mode: 0o600 });
  const server = await started(path);
  const restart = async () => {
    await server.stop();
    return clientOf(await server.start());
  };
  return { path, restart, send: await clientOf(server) };
}

test("rewrite: an edit of the user lines brings no deleted user or password back", async () => {
  const { path, send, restart } = await startedWith(
    "requirepass old\nuser default on >old ~* &* +@all\nuser left on >of-left +ping\n",
  );
  await send("AUTH", "old");
  await send("ACL", "DELUSER", "left");
  await send("ACL", "SETUSER", "came", "on", ">of-came", "(~a +get)");
  await send("CONFIG", "SET", "requirepass", "");
  expect(await send("CONFIG", "REWRITE")).toBe("OK");
  expect(readFileSync(path, "latin1")).not.toMatch(/\bold|left|of-came/);
  // The rewritten lines count as loaded, so the restart keeps a later change.
  await send("ACL", "SETUSER", "later");
  expect(await (await restart())("ACL", "USERS")).toBe("came,default,later");
  appendFileSync(path, "user edited off\n");
  expect(await (await restart())("ACL", "USERS")).toBe("came,default,edited,later");
});

test("rewrite: a file that had a password never starts a database without one", async () => {
  const { path, send, restart } = await startedWith("requirepass first\n");
  await send("AUTH", "first");
  await send("ACL", "SETUSER", "default", ">second");
  expect(await send("CONFIG", "REWRITE")).toBe("OK");
  const again = await restart();
  expect(await again("PING")).toContain("NOAUTH");
  for (const password of ["first", "second"]) expect(await again("AUTH", password)).toBe("OK");
  await expect(started(path)).rejects.toThrow("would let anyone in");
});

test("maxmemory: the flags of scripts count as in Redis", { tags: "redis8" }, async () => {
  const redis = await startPeer("redis8");
  onTestFinished(() => redis.stop());
  const flags = ["", "no-writes", "allow-oom"];
  const sources = ["return 1", ...flags.map((flag) => `#!lua flags=${flag}\nreturn 1`)];
  const functions = flags.map(
    (flag, n) =>
      `redis.register_function{function_name='f${n}', callback=function() return 1 end,
        flags={${flag && `'${flag}'`}}}`,
  );
  const converse = async (send: Awaited<ReturnType<typeof clientOf>>): Promise<string[]> => {
    const replies = [await send("SET", "a", "1")];
    await send("FUNCTION", "LOAD", `#!lua name=all\n${functions.join("\n")}`);
    const calls = ["f0", "f1", "f2", "none"].map((name) => ["FCALL", name]);
    for (const source of sources)
      calls.push(["EVAL", source], ["EVALSHA", await send("SCRIPT", "LOAD", source)]);
    for (const [name, script] of calls) replies.push(await send(`${name}_RO`, script, "0"));
    await send("CONFIG", "SET", "maxmemory", "1");
    for (const [name, script] of calls)
      for (const command of [name, `${name}_RO`])
        replies.push(await send("MULTI"), await send(command, script, "0"), await send("EXEC"));
    return replies;
  };
  const { send } = await startedWith("");
  expect(await converse(send)).toEqual(await converse(await clientOf(redis)));
});

test("streams: an approximate trim follows the size of the nodes", { tags: "redis8" }, async () => {
  const redis = await startPeer("redis8");
  onTestFinished(() => redis.stop());
  const theirs = await clientOf(redis);
  const ours = (await startedWith("")).send;
  const sizes = ["1 4096", "2 4096", "7 0", "0 200", "0 0", "1000 1kb", "100 4096"];
  const lines = sizes.flatMap((size, round) => {
    const [entries, bytes] = size.split(" ");
    const adds = (from: number, options: string) =>
      Array.from({ length: 260 }, (_, n) => `xadd s ${options}${round}-${from + n} f value${n}`);
    return [
      [`config set stream-node-max-entries ${entries} stream-node-max-bytes ${bytes}`],
      [...adds(1, ""), "xtrim s maxlen ~ 31", "xtrim s minid ~ 99 limit 20"],
      [...adds(1000, "maxlen ~ 50 "), "xlen s", "xtrim s maxlen 45", "xrange s - + count 1"],
    ];
  });
  for (const group of lines) {
    const run = (send: typeof ours) => Promise.all(group.map((line) => send(...line.split(" "))));
    expect(await run(ours), group[0]).toEqual(await run(theirs));
  }
});
