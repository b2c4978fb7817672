// Goal: after its start, a node touches the files that an operator names neither on its serving
// thread nor in libuv's pool, so their volumes may hang.
// Method: a real node. One test judges its system calls by their paths, so it also covers code that
// does not exist yet. The other one replaces files with named pipes, whose open(2) blocks.
// @module-tag openssl
import { execFileSync } from "node:child_process";
import { closeSync, constants, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { makeCertificate } from "../../src/platform/testing/certificate.ts";
import { until } from "../../src/platform/testing/wait.ts";
import { freePort, Server, temporaryFolder, writeKek } from "../support/server.ts";

/** Starts a node that has each kind of file below `side`. */
async function startWithFiles(prefix: string[] = []) {
  const side = temporaryFolder();
  const at = (name: string) => join(side, name);
  const { caFile: cert, keyFile: key } = makeCertificate(side);
  const texts = {
    conf: `include ${side}/*.inc\ndir ${side}\n`,
    "more.inc": "timeout 0\n",
    acl: "",
    password: "secret",
  };
  for (const [name, text] of Object.entries(texts)) writeFileSync(at(name), text, { mode: 0o600 });
  writeKek(at("kek"));
  const flags = [
    ...["--config", at("conf"), "--aclfile", at("acl"), "--backup", at("backup")],
    ...["--tls-port", String(await freePort()), "--tls-cert", cert, "--tls-key", key],
    ...["--admin-tls-cert", cert, "--admin-tls-key", key],
    ...["--audit-log", at("audit")],
    ...["--sentinel-port", String(await freePort())],
  ];
  const environment = { STRONGROOM_SENTINEL_PASSWORD_FILE: at("password") };
  const server = await new Server({ kek: at("kek"), flags, environment, prefix }).start();
  const send = async (...words: string[]): Promise<string> =>
    (await server.client()).call(...words).then(String, String);
  const pid = Number(/process_id:(\d+)/.exec(await send("INFO", "server"))?.[1]);
  return { server, side, at, cert, send, pid };
}

test("side volumes: only their own threads touch them after the start", {
  tags: "strace",
}, async () => {
  const trace = join(temporaryFolder(), "trace");
  const strace = ["strace", "--follow-forks", "--seccomp-bpf", "--decode-pids=comm", "-y"];
  const prefix = [...strace, "--string-limit=0", "--trace=%file,%desc", `--output=${trace}`];
  const { server, side, cert, send, pid } = await startWithFiles(prefix);
  try {
    const startedAt = readFileSync(trace, "latin1").length;
    const commands = ["SET a b", "ACL SAVE", "ACL LOAD", `CONFIG SET tls-cert-file ${cert}`];
    for (const line of [...commands, "CONFIG REWRITE", "SAVE"])
      expect(await send(...line.split(" ")), line).toBe("OK");
    expect(await send("AUTH", "nobody", "wrong")).toContain("WRONGPASS");
    await server.rotate("storage");
    expect((await server.run("health")).output).not.toContain("volume");
    process.kill(pid, "SIGHUP");
    await server.untilPrinted("was reloaded");
    process.kill(pid, "SIGTERM");
    expect((await server.process?.exit())?.status).toBe(0);
    const lines = readFileSync(trace, "latin1").slice(startedAt).split("\n");
    const isShared = (line: string) => new RegExp(`^(${pid}<|\\d+<libuv-worker>)`).test(line);
    const onSide = lines.filter((line) => line.includes(side));
    expect(onSide.filter(isShared)).toEqual([]);
    // The trace shows the files and the threads that the check looks for.
    for (const name of ["kek", "acl", "backup", "more.inc", "password"])
      expect(onSide.join(), name).toContain(`${side}/${name}`);
    for (const thread of [`${pid}<`, "<libuv-worker>"]) expect(lines.join()).toContain(thread);
  } finally {
    if (server.process?.alive) process.kill(pid, "SIGKILL");
  }
});

test("side volumes: a node serves while more of them hang than libuv has threads", async () => {
  const { server, at, cert, send, pid } = await startWithFiles();
  const keys = ["key1", "key2", "key3"].map(at);
  const pipes = [...keys, at("acl"), at("more.inc")];
  for (const path of pipes) rmSync(path, { force: true });
  execFileSync("mkfifo", pipes);
  const release = (path: string) => closeSync(openSync(path, constants.O_WRONLY));
  const replies = Promise.all([
    ...[...keys, ...keys].map((path) => send("CONFIG", "SET", "tls-key-file", path)),
    ...[1, 2, 3].map(() => send("ACL", "LOAD")),
  ]);
  process.kill(pid, "SIGHUP");
  for (const reply of await replies)
    expect(reply).toMatch(/VOLUME_STALLED.*\/(key\d|acl) does not/);
  await server.untilPrinted("the new configuration was rejected");
  for (const line of ["SET a b", "SAVE", `CONFIG SET tls-cert-file ${cert}`])
    expect(await send(...line.split(" ")), line).toBe("OK");
  await server.rotate("storage");
  const health = async () => (await server.run("health")).output;
  expect((await health()).replace(/\s+/g, " ")).toContain(pipes.toSorted().join(", "));
  for (const path of pipes.slice(1)) release(path);
  await until(async () => !(await health()).includes(at("acl")));
  // The configuration that has arrived late is not applied.
  expect(server.process?.output).not.toContain("was reloaded");
  process.kill(pid, "SIGTERM");
  await server.untilPrinted("all acknowledged writes are on disk");
  expect((await server.process?.exit())?.status).toBe(0);
});

test("side volumes: the token of an AWS web identity stops only the backup", async () => {
  const token = join(temporaryFolder(), "token");
  execFileSync("mkfifo", [token]);
  const environment = {
    AWS_WEB_IDENTITY_TOKEN_FILE: token,
    AWS_ROLE_ARN: "arn:aws:iam::123456789012:role/node",
    AWS_REGION: "us-east-1",
  };
  // A new database would wait for the bucket.
  const server = await new Server({ environment }).start();
  await server.stop();
  server.flags = ["--backup", "s3://bucket/path", "--backup-endpoint", "http://127.0.0.1:1"];
  await server.start();
  await until(async () => (await server.run("health")).output.includes(token));
  expect(await (await server.client()).call("SET", "a", "b")).toBe("OK");
  expect((await server.stop()).status).toBe(0);
});
