// Goal: `audit who` answers on real processes: after a failover to the second site, and in the
// library. A volume that hangs stops neither the clients nor the node's exit.
import { readFileSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { type AuditAnswer, open } from "../../src/index.ts";
import { hangingVolume } from "../support/hanging-volume.ts";
import { startProgram } from "../support/program.ts";
import {
  runProgram,
  Server,
  type ServerOptions,
  temporaryFolder,
  writeKek,
} from "../support/server.ts";

const key = "customer:ada";

const brief = (rows: AuditAnswer["accesses"]): string[] =>
  rows.map(({ user, access, command, result }) => `${user} ${access} ${command} ${result}`).sort();

function audited(flags: readonly string[] = [], more: ServerOptions = {}) {
  const path = join(temporaryFolder(), "logs", "audit.jsonl");
  const server = new Server({ ...more, flags: ["--audit-log", path, ...flags] });
  const cli = (...words: string[]) => runProgram([...words, "--data-dir", server.dataDir]);
  const who = async (...words: string[]): Promise<AuditAnswer> =>
    JSON.parse((await cli("audit", "who", key, "--json", ...words)).output);
  return { server, path, cli, who };
}

test("audit who: the second site has the rule, and searches a copy of the first log", async () => {
  const backup = join(temporaryFolder(), "backup");
  const first = audited(["--backup", backup]);
  const client = await (await first.server.start()).client();
  expect((await first.cli("audit", "add", "customer:*")).output).toMatch(/customer:\* +\* +reads/);
  expect((await first.cli("health")).output).toContain("--audit-keep");
  await client.call("SET", key, "card");
  const { auditKey } = JSON.parse((await first.cli("status", "--json")).output);
  await first.server.stop();

  const { kek } = first.server;
  const second = audited(["--audit-keep", "400d"], { kek });
  const place = ["--backup", backup, "--kek", `file:${kek}`, "--data-dir", second.server.dataDir];
  const standby = startProgram(["backup", "restore", "--follow", ...place]);
  await standby.untilPrinted("the standby is following");
  await standby.stop("SIGINT");
  const promoted = await runProgram(["backup", "restore", "--promote", ...place]);
  expect(promoted.status, promoted.output).toBe(0);
  await (await (await second.server.start()).client()).call("GET", key);
  expect((await second.cli("health")).output).not.toContain("--audit-keep");

  const alone = await second.who();
  expect(brief(alone.accesses)).toEqual(["default read get ok"]);
  expect(alone.limits).toMatchObject([{ kind: "log-begins" }]);
  const unverified = await second.cli("audit", "who", key, "--file", first.path);
  expect(unverified.status).toBe(3);
  expect(unverified.output).toMatch(/write +set +0 +ok \(unverified\).*--public-key/s);
  const both = await second.who("--file", first.path, "--public-key", auditKey, "--since", "30d");
  expect(brief(both.accesses)).toEqual(["default read get ok", "default write set ok"]);
  expect(both.isComplete).toBe(true);
  for (const { path } of [first, second])
    expect(readFileSync(path, "utf8")).not.toMatch("customer");
});

test("audit rules: they outlive an ACL file that has dropped their line", async () => {
  const file = join(temporaryFolder(), "users.acl");
  writeFileSync(file, "user audit:* off ~customer:*\nuser ada on >a ~* +@all\n", { mode: 0o600 });
  const { server, cli } = audited(["--aclfile", file]);
  await (await server.start()).stop();
  writeFileSync(file, "user bob on >b ~* +@all\n");
  const client = await (await server.start()).client();
  await client.call("ACL", "LOAD");
  expect(await client.call("ACL", "USERS")).toEqual(["audit:*", "bob", "default"]);
  expect((await cli("audit", "remove", "customer:*")).output).toContain("No access to data");
  expect((await server.stop()).output).toContain("removed from the audit rules");
});

test("audit: while its volume hangs, the node serves, names it, and stops cleanly", {
  tags: "fuse",
}, async () => {
  const { volume, prefix } = hangingVolume();
  const { server, path, cli } = audited([], { prefix });
  const client = await (await server.start()).client();
  await cli("audit", "add", "*");
  renameSync(dirname(path), `${dirname(path)}.old`);
  symlinkSync(volume, dirname(path));
  await client.send("AUTH", "nobody", "wrong");
  await expect
    .poll(async () => (await cli("health")).output, { timeout: 60_000 })
    .toContain(`the volume of ${path} does not respond`);
  expect(await client.call("SET", key, "card")).toBe("OK");
  const { status, output } = await cli("audit", "who", key);
  expect([status, output]).toEqual([3, expect.stringMatching(/NOT SEARCHED.*does not respond/)]);
  expect((await server.stop()).status).toBe(0);
});

test("audit: a volume that hangs at the start is named", { tags: "fuse" }, async () => {
  const { volume, prefix } = hangingVolume();
  const server = new Server({ prefix, flags: ["--audit-log", `${volume}/audit.jsonl`] });
  await expect(server.start()).rejects.toThrow(`the volume of ${volume}/audit.jsonl`);
});

test("library: accesses and denials are recorded, with and without `as`", async () => {
  const folder = temporaryFolder();
  writeKek(join(folder, "kek"));
  const auditLog = join(folder, "audit.jsonl");
  const options = { dataDir: join(folder, "data"), kek: `file:${folder}/kek`, auditLog };
  await using db = await open({ ...options, stateDir: join(folder, "state"), auditKeep: "400d" });
  await db.setUser("audit:*", "~customer:*");
  for (const name of ["direct", "multi", "script", "blocked", "bystander"])
    await db.setUser(name, "on", "~*", "+@all");
  await db.setUser("eve", "on", "~public", "+@all");
  const script = "return redis.call('GET', ARGV[1])";
  await db.execute("SET", key, "card");
  await db.transaction([["STRLEN", key]]);
  await db.as("direct").execute("GET", key);
  await db.as("direct").watch(key);
  await db.as("multi").transaction([["APPEND", key, "!"]]);
  await db.as("script").execute("EVAL_RO", script, 0, key);
  await db.as("script").execute("EVAL", script.replace("GET", "GETDEL"), 0, key);
  await db.as("blocked").execute("BLPOP", key, 0.01);
  await db.as("bystander").execute("GET", "customer:bob");
  await db.as("bystander").execute("KEYS", "*");
  const attempts = [
    db.as("eve").execute("GET", key),
    db.as("eve").execute("EVAL", script.replace("GET", "DEL"), 0, key),
    db.as("ada@example.com").execute("DUMP", key),
  ];
  for (const { status } of await Promise.allSettled(attempts)) expect(status).toBe("rejected");
  const answer = await db.whoTouched(key, { since: "1h" });
  expect(brief(answer.accesses)).toEqual([
    " read dump denied",
    "blocked write blpop ok",
    "direct read get ok",
    "direct read watch ok",
    "eve read get denied",
    "eve write del denied",
    "multi write append ok",
    "script read get ok",
    "script write getdel ok",
    "the application read strlen ok",
    "the application write set ok",
  ]);
  expect([brief(answer.possible), answer.isComplete]).toEqual([["bystander any keys ok"], true]);
  const text = readFileSync(auditLog, "utf8");
  expect(text.match(/"event":"command".*"NOPERM"/g)).toHaveLength(3);
  expect(text).not.toMatch(/customer|example/);
});
