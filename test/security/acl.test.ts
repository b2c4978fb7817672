// Goal: a restricted user of a running node cannot read or change a forbidden key, whichever way
// the command takes. Users survive a kill. ACL SAVE and LOAD use a file outside the data directory.

import { readFileSync, statSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, test } from "vitest";
import { open } from "../../src/index.ts";
import { until } from "../../src/platform/testing/wait.ts";
import { Client, ServerError } from "../support/resp.ts";
import { Server, temporaryFolder } from "../support/server.ts";

const noPermission = /^NOPERM/;

async function refused(client: Client, ...words: string[]): Promise<void> {
  const reply = await client.send(...(words as [string]));
  expect(reply, words.join(" ")).toBeInstanceOf(ServerError);
  expect((reply as ServerError).message, words.join(" ")).toMatch(noPermission);
}

const rules = ["on", ">pw", "~mine:*", "&mine", "+@all", "-@dangerous"];

/** Every way to reach the key "secret" and others, as a user with these rules. */
const attempts = `GET secret;SET secret x;GETSET secret x;GETDEL secret;APPEND secret x;INCR secret
MGET mine:1 secret;MSET mine:1 x secret x;MSETNX mine:1 x secret x;DEL mine:1 secret;UNLINK secret
EXISTS secret;TOUCH secret;TYPE secret;TTL secret;EXPIRE secret 1;PERSIST secret;DUMP secret
RENAME secret mine:1;RENAME mine:1 secret;RENAMENX mine:1 secret;COPY secret mine:1
COPY mine:1 secret;MOVE secret 1;RESTORE secret 0 x;OBJECT ENCODING secret;MEMORY USAGE secret
WATCH secret
SORT secret;SORT mine:l BY secret*;SORT mine:l GET secret*;SORT mine:l STORE secret;SORT_RO secret
BITOP NOT mine:1 secret;BITOP NOT secret mine:1;BITFIELD secret GET u8 0;LCS mine:1 secret
HGETALL secret;HSET secret f v;LRANGE secret 0 -1;LMOVE secret mine:l LEFT LEFT
RPOPLPUSH mine:l secret;LMPOP 2 mine:l secret LEFT;BLPOP mine:l secret 0
BLMOVE mine:l secret LEFT LEFT 0
SMEMBERS secret;SINTERSTORE secret mine:s;SUNION mine:s secret;SMOVE mine:s secret a
ZUNION 2 mine:z secret;ZUNIONSTORE mine:z 1 secret;ZRANGESTORE secret mine:z 0 -1;BZPOPMIN secret 0
GEOSEARCHSTORE secret mine:g FROMLONLAT 0 0 BYRADIUS 1 m;GEORADIUS mine:g 0 0 1 m STORE secret
GEORADIUS mine:g 0 0 1 m STORE mine:1 STORE secret;XADD secret * f v;XREAD STREAMS secret 0
XREADGROUP COUNT 1 GROUP streams c STREAMS secret >;XREAD BLOCK 0 STREAMS mine:x secret 0 0
XGROUP CREATE secret g 0;XINFO STREAM secret;MIGRATE 127.0.0.1 1 secret 0 9
MIGRATE 127.0.0.1 1  0 9 KEYS mine:1 secret;CONFIG GET dir;MONITOR;DEBUG OBJECT secret;KEYS *
PUBLISH other x;SUBSCRIBE other;PSUBSCRIBE *;SSUBSCRIBE other;ACL LIST;ACL SETUSER ann on
CLIENT LIST`;

const library = `#!lua name=calls
redis.register_function('call', function(keys, args) return redis.pcall(unpack(args)) end)`;

test("acl: every way to a forbidden key is refused", async () => {
  const server = await new Server().start();
  const admin = await server.client();
  await admin.call("SET", "secret", "value");
  await admin.call("RPUSH", "mine:l", "a");
  await admin.call("ACL", "SETUSER", "ann", ...rules);
  await admin.call("ACL", "SETUSER", "ann", "+sort", "+sort_ro", "+restore", "+memory|usage");
  const ann = await server.client();
  await ann.call("AUTH", "ann", "pw");
  for (const line of attempts.split(/[;\n]/)) {
    const words = line.split(" ");
    if (/^SORT mine:l (BY|GET)/.test(line))
      expect(String(await ann.send(...(words as [string])))).toContain("insufficient ACL");
    else await refused(ann, ...words);
    await ann.call("MULTI");
    await ann.send(...(words as [string]));
    expect(JSON.stringify(await ann.send("EXEC")), line).not.toContain("value");
  }
  expect(await admin.call("GET", "secret")).toBe("value");
  expect(await admin.call("DBSIZE")).toBe(2);
  expect(await ann.call("SET", "mine:1", "x")).toBe("OK");
  await server.stop();
});

test("acl: a client that waits gets an error when its command becomes forbidden", async () => {
  const server = await new Server().start();
  const admin = await server.client();
  await admin.call("ACL", "SETUSER", "ann", "on", "nopass", "~q", "+blpop");
  const ann = await server.client();
  await ann.call("AUTH", "ann", "x");
  const waiting = ann.send("BLPOP", "q", "0");
  await until(async () => /flags=b/.test(String(await admin.call("CLIENT", "LIST"))));
  await admin.call("ACL", "SETUSER", "ann", "resetkeys");
  expect(String(await waiting)).toMatch(/NOPERM/);
  await admin.call("RPUSH", "q", "element");
  expect(await admin.call("LLEN", "q")).toBe(1);
  await server.stop();
});

test("acl: users survive a kill, and the library obeys them", async () => {
  const server = await new Server().start();
  const admin = await server.client();
  await admin.call("SET", "secret", "value");
  await admin.call("ACL", "SETUSER", "ann", "on", ">pw", "~mine:*", "+@string");
  await server.kill();
  await server.start();
  const ann = await server.client();
  expect(await ann.call("AUTH", "ann", "pw")).toBe("OK");
  await refused(ann, "GET", "secret");
  await server.stop();
  const { dataDir, spec } = server;
  const db = await open({ dataDir, kek: spec, stateDir: join(temporaryFolder(), "state") });
  const limited = db.as("ann");
  expect(await limited.execute("SET", "mine:1", "x")).toBe("OK");
  await expect(limited.execute("GET", "secret")).rejects.toMatchObject({ code: "NOPERM" });
  await expect(limited.execute("DEL", "mine:1")).rejects.toMatchObject({ code: "NOPERM" });
  await expect(limited.transaction([["GET", "secret"]])).rejects.toMatchObject({ code: "NOPERM" });
  await db.setUser("ann", "~secret");
  expect(await limited.execute("GET", "secret")).toBe("value");
  await expect(db.setUser("ann", "+nothing")).rejects.toMatchObject({ code: "ERR" });
  expect([await db.deleteUser("ann"), await db.deleteUser("ann")]).toEqual([true, false]);
  await expect(limited.execute("GET", "secret")).rejects.toMatchObject({ code: "NOPERM" });
  await db.close();
});

test("acl: a script cannot do what its user may not do, also in a replay", async () => {
  const server = await new Server().start();
  const admin = await server.client();
  await admin.call("SET", "secret", "value");
  await admin.call("ACL", "SETUSER", "ann", ...rules);
  const ann = await server.client();
  await ann.call("AUTH", "ann", "pw");
  await ann.call("FUNCTION", "LOAD", library);
  const wrapped = "return redis.pcall(unpack(ARGV))";
  for (const line of attempts.split(/[;\n]/)) {
    const words = line.split(" ");
    expect(await ann.send("EVAL", wrapped, "0", ...words), line).toBeInstanceOf(ServerError);
    expect(await ann.send("EVAL_RO", wrapped, "0", ...words), line).toBeInstanceOf(ServerError);
    expect(await ann.send("FCALL", "call", "0", ...words), line).toBeInstanceOf(ServerError);
    await ann.call("MULTI");
    await ann.send("EVAL", wrapped, "0", ...words);
    await ann.send("EVAL_RO", wrapped, "0", ...words);
    const replies = (await ann.send("EXEC")) as unknown[];
    for (const reply of replies) expect(reply, line).toBeInstanceOf(ServerError);
  }
  expect([await admin.call("GET", "secret"), await admin.call("DBSIZE")]).toEqual(["value", 1]);

  const noting = `local reply = redis.pcall('get', 'secret')
    return redis.call('rpush', 'mine:log', type(reply) == 'table' and 'denied' or reply)`;
  await ann.call("EVAL", noting, "0");
  await admin.call("ACL", "SETUSER", "ann", "~secret");
  await ann.call("EVAL", noting, "0");
  await admin.call("ACL", "SETUSER", "ann", "resetkeys", "~mine:*");
  await ann.call("EVAL", noting, "0");
  await admin.call("ACL", "DELUSER", "ann");
  await server.kill();
  await server.start();
  const later = await server.client();
  expect(await later.call("LRANGE", "mine:log", "0", "-1")).toEqual(["denied", "value", "denied"]);
  await server.stop();
});

test("acl: scripts of the library obey its users", async () => {
  const folder = temporaryFolder();
  const db = await open({ dataDir: join(folder, "data"), encryption: "off" });
  await db.execute("SET", "secret", "value");
  await db.setUser("ann", "on", "~mine:*", "+@all");
  const limited = db.as("ann");
  for (const name of ["EVAL", "EVAL_RO"]) {
    const call = [name, "return redis.call('get', 'secret')", "0"] as const;
    expect(await db.execute(...call)).toBe("value");
    await expect(limited.execute(...call), name).rejects.toThrow("No permissions to access a key");
    const replies = await limited.transaction([call, ["SET", "mine:1", "x"]]);
    expect(String(replies), name).toContain("No permissions to access a key");
  }
  await db.close();
});

test("acl: SAVE and LOAD use a file outside the data directory", async () => {
  const file = join(temporaryFolder(), "users.acl");
  writeFileSync(file, "");
  const server = await new Server({ flags: ["--aclfile", file] }).start();
  const admin = await server.client();
  await admin.call("ACL", "SETUSER", "ann", "on", ">pw", "~mine:*", "+get");
  const users = await admin.call("ACL", "LIST");
  expect(await admin.call("ACL", "SAVE")).toBe("OK");
  expect(readFileSync(file, "latin1").trimEnd().split("\n")).toEqual(users);
  expect(statSync(file).mode & 0o777).toBe(0o600);
  await admin.call("ACL", "DELUSER", "ann");
  expect(await admin.call("ACL", "LOAD")).toBe("OK");
  expect(await admin.call("ACL", "LIST")).toEqual(users);
  writeFileSync(file, "user bob on >pw +get\nuser ann >secret +nothing\n");
  const refusal = String(await admin.send("ACL", "LOAD"));
  expect(refusal).toMatch(/users.acl:2: Error in applying operation '\+nothing'/);
  expect(refusal).not.toContain("secret");
  expect(await admin.call("ACL", "LIST")).toEqual(users);
  await server.stop();
  server.flags = ["--aclfile", join(server.dataDir, "users.acl")];
  expect((await server.refused()).output).toContain("ACL_FILE_UNUSABLE");
});

test("acl: a start loads a changed file, and refuses one that it cannot use", async () => {
  const file = join(temporaryFolder(), "users.acl");
  const server = new Server({ flags: ["--aclfile", file] });
  expect((await server.refused()).output).toMatch(/ACL_FILE_UNUSABLE.*ENOENT/);
  writeFileSync(file, "user default off\nuser ann on >secret +nothing\n");
  expect((await server.refused()).output).toMatch(/ACL_FILE_UNUSABLE.*users.acl:2/);
  const usersAfterStart = async (...command: string[]): Promise<unknown> => {
    await server.start();
    const client = await Client.open({ port: server.port });
    expect(String(await client.send("SET", "k", "v"))).toContain("NOAUTH");
    await client.call("AUTH", "ann", "pw");
    const users = await client.call("ACL", "USERS");
    await client.call(...command);
    await server.kill();
    return users;
  };
  const both = "user default off\nuser ann on >pw ~* +@all\n";
  writeFileSync(file, both);
  expect(await usersAfterStart("ACL", "SETUSER", "bob")).toEqual(["ann", "default"]);
  expect(await usersAfterStart("PING")).toEqual(["ann", "bob", "default"]);
  writeFileSync(file, `${both}user cat\n`);
  expect(await usersAfterStart("PING")).toEqual(["ann", "bob", "cat", "default"]);
  writeFileSync(file, both);
  expect(await usersAfterStart("PING")).toEqual(["ann", "bob", "default"]);
});

test("acl: a client that deletes its own user gets the reply, and is then closed", async () => {
  const server = await new Server().start();
  await (await server.client()).call("ACL", "SETUSER", "ann", "on", ">pw", "~*", "+@all");
  const socket = connect(server.port, "127.0.0.1");
  socket.write("AUTH ann pw\r\nACL DELUSER ann\r\nPING\r\n");
  expect(await text(socket)).toBe("+OK\r\n:1\r\n");
  await server.stop();
});

test("acl: a client whose ACL LOAD deletes its user gets the reply too", async () => {
  const file = join(temporaryFolder(), "users.acl");
  writeFileSync(file, "user default off\nuser ann on >pw ~* +@all\n");
  const server = await new Server({ flags: ["--aclfile", file] }).start();
  await until(() => server.process?.output.includes("is ready") === true);
  writeFileSync(file, "user default off\nuser bob on >pw ~* +@all\n");
  const socket = connect(server.port, "127.0.0.1");
  socket.write("AUTH ann pw\r\nACL LOAD\r\n");
  expect(await text(socket)).toBe("+OK\r\n+OK\r\n");
  await server.stop();
});

test("acl: after a kill, a start without requirepass needs the newest password", async () => {
  const environment: Record<string, string> = {};
  const server = await new Server({ environment }).start();
  await (await server.client()).call("ACL", "SETUSER", "default", "resetpass", ">leaked");
  const accepted = async (): Promise<string[]> => {
    await server.kill();
    await server.start();
    const client = await Client.open({ port: server.port });
    const found = [];
    for (const word of ["leaked", "started", "configured"])
      if ((await client.send("AUTH", word)) === "OK") found.push(word);
    await client.call("CONFIG", "SET", "requirepass", "configured");
    client.close();
    return found;
  };
  await server.stop();
  environment.STRONGROOM_REQUIREPASS = "started";
  await server.start();
  await until(() => server.process?.output.includes("is ready") === true);
  delete environment.STRONGROOM_REQUIREPASS;
  expect(await accepted()).toEqual(["started"]);
  expect(await accepted()).toEqual(["configured"]);
  await server.stop();
});
