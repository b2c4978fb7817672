/**
 * The image's `redis-cli` and `valkey-cli`: our client, with the options and the exit statuses that
 * health checks rely on. As with the original, an error reply is printed and counts as success
 * unless `-e` is given, and a command is still sent after a failed login. Many health checks pass
 * only for these reasons, such as `redis-cli ping` for a server with a password.
 * @module
 */

import { unescape as percentDecode } from "node:querystring";
import { isLoopback } from "../../base/address.ts";
import { StrongroomError } from "../../base/errors.ts";
import { withTimeout } from "../../base/timeout.ts";
import { keepAliveScheduler } from "../../platform/process/scheduler.ts";
import { ReplyError, type Value } from "../../resp/values.ts";
import { findClientPort, runningDataDirs } from "../../servers/admin/find.ts";
import { camelCase } from "../../settings/spec.ts";
import type { CliContext, Streams } from "../context.ts";
import { endpointOf } from "../import/endpoint.ts";
import { settingsOf } from "../settings/read.ts";
import { formatReply, printable, rawReply } from "./format.ts";
import { commandOf, type Job, jobOf, type Modes } from "./modes.ts";
import { askPassword } from "./prompt.ts";
import { runSession } from "./run.ts";
import { Session, type SessionOptions, titleOf } from "./session.ts";

const withValue = [
  ..."-h -p -s -t -a --pass --user -u -n --cacert --cert --key --sni".split(" "),
  ..."--eval --pattern --count -i --pipe-timeout".split(" "),
];
const switches = [
  ..."-e -x --pipe --scan --raw --no-raw --tls --askpass -v --version --help".split(" "),
  // The client never warns, always follows redirections, and always verifies certificates.
  ..."--no-auth-warning -c --insecure -2".split(" "),
];

const usage = `Usage: redis-cli [OPTION...] [COMMAND...]
This is Strongroom's client. It has these options of redis-cli:
  with a value: ${withValue.join(" ")}
  without one:  ${switches.join(" ")}`;

type Given = Record<string, string | undefined>;

const invalid = (detail: string) =>
  new StrongroomError("CONFIG_INVALID", detail, { todo: "see `redis-cli --help`" });

/** A URL stands for several options. Later options override earlier ones. */
function optionsIn(text: string): Given {
  const url = URL.parse(text);
  if (url === null || !/^(redis|valkey)s?:$/.test(url.protocol))
    throw invalid("-u must be redis://[USER:PASSWORD@]HOST[:PORT][/DB]");
  const [user, password] = url.password ? [url.username, url.password] : ["", url.username];
  const parts = {
    "-h": url.hostname.replace(/^\[|\]$/g, ""),
    "-p": url.port,
    "-n": url.pathname.slice(1),
    "--user": percentDecode(user),
    "-a": percentDecode(password),
    "--tls": ["rediss:", "valkeys:"].includes(url.protocol) ? "yes" : "",
  };
  return Object.fromEntries(Object.entries(parts).filter(([, value]) => value !== ""));
}

/** The options end at the first other word. */
function parse(argv: readonly string[]): { given: Given; command: string[] } {
  const given: Given = {};
  const words = [...argv];
  while (words[0]?.startsWith("-")) {
    const name = words.shift() as string;
    const value = switches.includes(name) ? "yes" : words.shift();
    if (value === undefined || ![...switches, ...withValue].includes(name))
      // The rest of an unknown option may be a password.
      throw invalid(`${/^(--[a-z-]*|-.?)/.exec(name)?.[0]} is not supported, or lacks its value`);
    if (name === "-u") Object.assign(given, optionsIn(value));
    else if (name === "--no-raw") given["--raw"] = "no";
    else given[name === "--pass" ? "-a" : name] = value;
  }
  if (words.some((word) => word.includes("\ufffd"))) throw invalid("an argument is not UTF-8");
  return { given, command: words };
}

/** A health check connects to the loopback address, which the node's certificate does not name. */
function ownCertificate(context: CliContext, port: number): string | undefined {
  const stateDir = settingsOf(context, {})["state-dir"];
  return runningDataDirs(context.disk, stateDir)
    .map((dataDir) => findClientPort(context.disk, stateDir, dataDir).tls)
    .find((tls) => tls?.port === port)?.certificate;
}

function targetOf(context: CliContext, given: Given): SessionOptions {
  const { "-h": host = "127.0.0.1", "-p": portText = "6379", "--user": user } = given;
  const port = Number(portText);
  if (!/^\d+$/.test(portText) || port > 0xffff) throw invalid("-p must be a port number");
  const files = { tlsCa: given["--cacert"], tlsCert: given["--cert"], tlsKey: given["--key"] };
  const url = given["--tls"] ? "rediss://host" : "redis://host";
  const secrets = { disk: context.disk, environment: {} };
  const { tls } = endpointOf(secrets, files, url, { prefix: "tls", variable: "" });
  const pinned = tls !== null && isLoopback(host) ? ownCertificate(context, port) : undefined;
  const { VALKEYCLI_AUTH, REDISCLI_AUTH } = context.environment;
  const password = given["-a"] ?? VALKEYCLI_AUTH ?? REDISCLI_AUTH;
  return {
    address: { host, port, tls, pinned, path: given["-s"], serverName: given["--sni"] },
    login: password === undefined ? [] : [...(user === undefined ? [] : [user]), password],
    database: given["-n"] ?? "0",
  };
}

function modesOf(given: Given): Modes {
  const entries = Object.entries(given).map(([flag, text]) => [
    camelCase(flag.replace(/^-+/, "")),
    text,
  ]);
  return Object.fromEntries(entries);
}

function textOf(reply: Value, title: string, isRaw: boolean): Buffer | string {
  if (!isRaw) return `${formatReply(reply, title).join("\n")}\n`;
  const lines = rawReply(reply);
  if (lines.length === 0 || reply instanceof ReplyError) lines.push(Buffer.alloc(0));
  return Buffer.concat(lines.flatMap((line) => [line, Buffer.from("\n")]));
}

async function connect(session: Session, seconds: number): Promise<void> {
  if (!(seconds >= 0)) throw invalid("-t must be a number of seconds");
  if (seconds === 0) return void (await session.connect());
  await withTimeout(keepAliveScheduler, seconds * 1000, session.connect(), () => {
    throw new StrongroomError("CLIENT_CONNECT_FAILED", `no reply within ${seconds} s`);
  });
}

async function runCommand(
  target: SessionOptions,
  { output, error }: Streams,
  { given, work }: { readonly given: Given; readonly work: Job | readonly Buffer[] },
  isRaw: boolean,
): Promise<boolean> {
  const session = new Session({
    ...target,
    onRefusal: (reply) => void error.write(`${printable(reply.message)}\n`),
  });
  try {
    await connect(session, Number(given["-t"] ?? 0));
    if (typeof work === "function") return await work(session);
    for await (const reply of session.run(work)) {
      const fails = reply instanceof ReplyError && given["-e"] !== undefined;
      const text = fails ? `${printable(reply.message)}\n` : textOf(reply, titleOf(work), isRaw);
      await new Promise((written) => (fails ? error : output).write(text, written));
      if (fails) return false;
    }
    return true;
  } finally {
    session.close();
  }
}

/**
 * @returns false for the exit status 1.
 * @throws CONFIG_INVALID, CONFIG_UNREADABLE, CLIENT_CONNECT_FAILED, CLIENT_CONNECTION_LOST.
 */
export async function runRedisCli(
  context: CliContext,
  streams: Streams,
  argv: readonly string[],
  version: string,
): Promise<boolean> {
  const { given, command } = parse(argv);
  if (given["--help"] ?? given["--version"] ?? given["-v"]) {
    context.out(given["--help"] ? usage : `redis-cli (Strongroom ${version})`);
    return true;
  }
  if (given["--askpass"]) given["-a"] = (await askPassword(streams)) ?? undefined;
  const target = targetOf(context, given);
  const isRaw = given["--raw"] === undefined ? !streams.output.isTTY : given["--raw"] === "yes";
  const modes = modesOf(given);
  const job = jobOf(context, streams, modes, { command, isRaw });
  const work = job ?? (await commandOf(context, streams, modes, command));
  if (job === null && work.length === 0) return runSession(target, streams, isRaw, []);
  return runCommand(target, streams, { given, work }, isRaw);
}
