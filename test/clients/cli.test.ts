// Goal: `strongroom cli` finds its node, passes data through unchanged, and never runs a command
// twice, in another database or outside its transaction.
// Method: real nodes. The prompt runs in this process, on streams that claim to be a terminal.
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { runClient } from "../../src/cli/client/run.ts";
import { Session } from "../../src/cli/client/session.ts";
import type { CliContext } from "../../src/cli/context.ts";
import { stateFolderOf } from "../../src/node/state-directory.ts";
import { until } from "../../src/platform/testing/wait.ts";
import { Authority } from "../lifecycle/authority.ts";
import type { Client } from "../support/resp.ts";
import { freePort, runProgram, Server, stateDir, temporaryFolder } from "../support/server.ts";

const password = "open-sesame";
const server = new Server({ password });
let admin: Client;

beforeAll(async () => {
  admin = await (await server.start()).client();
  await until(() => server.process?.output.includes("is ready") === true);
});
afterAll(() => server.kill());

const cli = (...words: string[]) =>
  runProgram(["cli", ...words], { STRONGROOM_USER_PASSWORD: password });

async function startWithoutPort(...flags: string[]): Promise<Server> {
  const node = new Server({ flags: ["--port", "0", ...flags] });
  onTestFinished(() => node.kill());
  const started = await node.spawn();
  await expect.poll(() => started.output).toContain("is ready");
  return node;
}

function open(isTTY: boolean) {
  const [input, output] = [0, 1].map(() => Object.assign(new PassThrough(), { isTTY }));
  let screen = "";
  output.on("data", (bytes: Buffer) => (screen += bytes.toString("latin1")));
  const options = { port: String(server.port) };
  const streams = { input, output, error: output };
  const ended = runClient({ environment: {} } as CliContext, streams, options, []);
  const type = async (keys: string, expected: RegExp): Promise<void> => {
    screen = "";
    for (const key of keys) input.write(key);
    await expect.poll(() => screen).toMatch(expected);
  };
  return { input, ended, type, screen: () => screen };
}

async function openPrompt() {
  const terminal = open(true);
  await terminal.type("", /Password: /);
  await terminal.type(`${password}\r`, /> /);
  expect(terminal.screen()).not.toContain(password);
  onTestFinished(async () => {
    terminal.input.write("\x04");
    expect(await terminal.ended).toBe(true);
  });
  return terminal;
}

test("cli: it finds the node, and sends arguments that look like options as data", async () => {
  const place = ["--data-dir", server.dataDir];
  await cli(...place, "RPUSH", "list", "-V", "--help", "redis://host", "");
  const listed = await cli(...place, "LRANGE", "list", "0", "-1");
  expect(listed).toEqual({ status: 0, output: "-V\n--help\nredis://host\n\n" });
  const late = await cli(...place, "DEL", "list", "--db", "1");
  expect(late).toEqual({ status: 2, output: expect.stringContaining("put --db before") });
  const failed = await cli(...place, "GET", "list");
  expect(failed).toEqual({ status: 1, output: expect.stringMatching(/^\(error\) WRONGTYPE/) });
});

test("cli: a URL names the user and the database, and errors do not quote it", async () => {
  await admin.call("ACL", "SETUSER", "app", "on", ">p@ss", "+@all");
  const at = (login: string, database: number) =>
    runProgram(["cli", `redis://${login}127.0.0.1:${server.port}/${database}`, "CLIENT", "INFO"]);
  expect((await at("app:p%40ss@", 3)).output).toMatch(/ db=3 .* user=app /);
  expect((await at("app:p%40ss@", 99)).output).toMatch(/^\[CLIENT_CONNECT_FAILED.*out of range/);
  expect((await at("app:guess@", 0)).output).toMatch(/^(?!.*guess).*WRONGPASS/);
  const url = `redis://app:p%40ss@127.0.0.1:${server.port}`;
  expect((await cli(url, "ACL", "WHOAMI")).output).toBe("app\n");
  const named = ["cli", url.replace(":p%40ss", ""), "ACL", "WHOAMI"];
  expect((await runProgram(named, { REDISCLI_AUTH: "p@ss" })).output).toBe("app\n");
  expect((await at("", 0)).output).toMatch(/^\[CLIENT_PASSWORD_MISSING/);
});

test("cli: its input is binary-safe, and ends at the first error", async () => {
  const { input, ended, screen } = open(false);
  const lines = [`AUTH ${password}`, 'ECHO "\xff\\x00"', "", "SELECT 99", "SET later 1"];
  input.end(Buffer.from(lines.join("\n"), "latin1"));
  expect(await ended).toBe(false);
  await expect.poll(screen).toMatch(/^OK\n\xff\0\n\(error\) .*\nStopped at line 4/);
  expect(await admin.call("EXISTS", "later")).toBe(0);
});

test("cli: a carriage return in its input does not begin a command", async () => {
  const { input, ended, screen } = open(false);
  input.end(`AUTH ${password}\r\nECHO "a\rb"\r\nECHO a\rSET injected 1`);
  expect(await ended).toBe(false);
  await expect.poll(screen).toMatch(/^OK\na\rb\n.*\nStopped at line 3/);
  expect(await admin.call("EXISTS", "injected")).toBe(0);
});

test("cli: it refuses arguments that would reach another server, database or key", async () => {
  const url = `redis://127.0.0.1:${server.port}`;
  expect((await cli(url, "DEL", "k", "-n", "1")).output).toContain("put -n before");
  expect((await cli(url, "DEL", "k", "-h", "other")).output).toContain("put -h before");
  expect((await cli(`${url}?db=1`, "PING")).output).toContain("must not contain ?");
  expect((await cli("-p", "", "PING")).output).toContain("--port: must not be empty");
  expect((await cli(url, "DEL", "\ufffd")).output).toContain("is not UTF-8");
});

test.each(["--pass=secret", "-asecret"])("cli: the error for %s omits its value", async (word) => {
  expect((await cli(word, "PING")).output).toMatch(/^error: unknown option '(--pass|-a)'\n/);
});

const failing = ["MULTI\nSET k v", "UNSUBSCRIBE a b", "WATCH k\nSET k v\nMULTI\nEXEC"];

test.each(failing)("cli: the input %j fails", async (lines) => {
  const { input, ended } = open(false);
  input.end(`AUTH ${password}\n${lines}\n`);
  expect(await ended).toBe(false);
});

test("cli: a server that accepts the connection but never replies is given up", async () => {
  server.process?.signal("SIGSTOP");
  onTestFinished(() => server.process?.signal("SIGCONT"));
  const { status, output } = await cli("-p", String(server.port), "PING");
  expect([status, output]).toEqual([1, expect.stringContaining("no reply within 15 s")]);
});

test("cli: a command is not sent if it is interrupted while it is connecting", async () => {
  const address = { host: "127.0.0.1", port: server.port, tls: null };
  const session = new Session({ address, login: [password], database: "0" });
  const reply = session.run([Buffer.from("INCR"), Buffer.from("interrupted")]).next();
  session.close();
  await expect(reply).rejects.toThrow("interrupted");
  expect(await admin.call("EXISTS", "interrupted")).toBe(0);
});

test("cli: a script cannot redirect the client", async () => {
  const script = `redis.call('INCR', KEYS[1]) return {err = 'MOVED 1 127.0.0.1:${server.port}'}`;
  expect((await cli("-p", `${server.port}`, "EVAL", script, "1", "runs")).output).toMatch(/MOVED/);
  expect(String(await admin.call("GET", "runs"))).toBe("1");
});

test("cli: the prompt completes commands, and its history omits passwords", async () => {
  const { input, type } = await openPrompt();
  await type("ACL WHO\t", /WHOAMI /);
  await type("\r", /"default"/);
  await type(`auth ${password}\r`, /OK/);
  input.write("\x1b[A");
  await type("\r", /"default"/);
});

test("cli: Ctrl-C ends a subscription, and the login and the database remain", async () => {
  const { type } = await openPrompt();
  await type("multi\rselect 2\rexec\r", /\[2\]> /);
  await type("subscribe news\r", /\(integer\) 1/);
  await Promise.all([type("", /3\) "hello"/), admin.call("PUBLISH", "news", "hello")]);
  await type("\x03", /\[2\]> /);
  await type("client info\r", / db=2 sub=0 /);
});

test("cli: Ctrl-C also discards the lines that were pasted after a command", async () => {
  const { type } = await openPrompt();
  await type("subscribe news\rincr pasted\rincr pasted\r", /\(integer\) 1/);
  await type("\x03", /were not sent/);
  await type("exists pasted\r", /\(integer\) 0/);
});

test("cli: a transaction does not continue on another connection", async () => {
  const { type } = await openPrompt();
  await type("multi\rincr half\r", /QUEUED/);
  await admin.call("CLIENT", "KILL", "USER", "default");
  await type("incr half\rincr half\rexec\rexists half\r", /was not run.*\(integer\) 0/s);
});

test("cli: it trusts the local node's certificate, also after a renewal", async () => {
  const authority = new Authority(join(temporaryFolder(), "ca"));
  const both = authority.path("both.pem");
  const port = String(await freePort());
  const renew = (): void => {
    authority.issue("node");
    writeFileSync(both, authority.read("node.pem") + authority.read("node.key"));
  };
  renew();
  const files = ["tls-cert", "tls-key", "admin-tls-cert", "admin-tls-key"];
  const node = await startWithoutPort(
    "--tls-port",
    port,
    ...files.map((one) => `--${one}=${both}`),
  );
  const local = async (...words: string[]) =>
    (await runProgram(["cli", "--data-dir", node.dataDir, ...words])).output;
  renew();
  expect(await local("CONFIG", "SET", "tls-cert-file", both)).toBe("OK\n");
  expect(await local("PING")).toBe("PONG\n");
  const runFile = join(stateFolderOf(stateDir, node.dataDir), "node.json");
  expect(readFileSync(runFile, "utf8")).not.toContain("PRIVATE KEY");
  const remote = async (...flags: string[]) =>
    (await runProgram(["cli", `rediss://127.0.0.1:${port}`, ...flags, "PING"])).output;
  expect(await remote()).toMatch(/^\[CLIENT_CONNECT_FAILED.*UNABLE_TO_VERIFY/);
  expect(await remote("--tls-ca", authority.path("ca.pem"))).toBe("PONG\n");
});

test("cli: it finds a Unix socket, but does not connect to that of a killed node", async () => {
  const node = await startWithoutPort("--unixsocket", join(temporaryFolder(), "socket"));
  const ping = async () => (await runProgram(["cli", "--data-dir", node.dataDir, "PING"])).output;
  expect(await ping()).toBe("PONG\n");
  await node.kill();
  expect(await ping()).toMatch(/^\[ADMIN_NOT_RUNNING/);
});
