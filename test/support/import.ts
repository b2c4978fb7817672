/**
 * Runs `strongroom import` from real servers into a node that the tests of one file share.
 * Importing this module registers the hooks that start and stop them.
 * @module
 */
import { afterAll, afterEach, beforeAll, expect } from "vitest";
import { until } from "../../src/platform/testing/wait.ts";
import { RawClient } from "../differential/client.ts";
import { randomCommand } from "../differential/generator.ts";
import { Choices } from "../differential/random.ts";
import { type Peer, startPeer } from "./peers.ts";
import { startProgram } from "./program.ts";
import { type Process, Server, temporaryFolder } from "./server.ts";

export let node: Server;
/** A connection to the node. */
export let target: RawClient;
let follower: Process | undefined;
/** Called in reverse order after each test. */
export const closers: (() => unknown)[] = [];

beforeAll(async () => {
  node = await new Server().start();
  target = await RawClient.open(node.port);
  // The tests look at the target, and disturb it, while an import is unfinished.
  await target.call("CLIENT", "SETNAME", "strongroom-import");
});
afterEach(async () => {
  for (const close of closers.splice(0).reverse()) await close();
});
afterAll(async () => {
  target?.close();
  await node?.kill();
});

export const say = async (client: RawClient, line: string): Promise<string> =>
  String(await client.call(...line.split(" "))).trim();

export async function startSource(peer: Peer, ...flags: string[]) {
  const folder = temporaryFolder();
  const always = ["--dir", folder, "--repl-diskless-sync-delay", "0", "--databases", "32"];
  const running = await startPeer(peer, [...always, ...flags]);
  const client = await RawClient.open(running.port);
  closers.push(running.stop, () => client.close());
  const run = (...lines: string[]) => Promise.all(lines.map((line) => say(client, line)));
  /** Sends a command periodically. Its last reply arrives before the connection is closed. */
  const repeat = (line: string, everyMs: number): NodeJS.Timeout => {
    let lastReply: Promise<unknown> | undefined;
    const timer = setInterval(() => {
      lastReply = run(line);
    }, everyMs);
    closers.push(() => {
      clearInterval(timer);
      return lastReply;
    });
    return timer;
  };
  return { ...running, folder, client, run, repeat, url: `redis://127.0.0.1:${running.port}` };
}

export type Source = Awaited<ReturnType<typeof startSource>>;

export function importer(...words: string[]): Process {
  const to = words.includes("--to") ? [] : ["--to", `redis://127.0.0.1:${node.port}`];
  const child = startProgram(["import", ...to, ...words]);
  closers.push(() => child.alive && child.signal("SIGKILL"));
  return child;
}

/** Runs an import that must end with this status. @returns its output. */
export async function ends(status: number, ...words: string[]): Promise<string> {
  const ended = await importer(...words).ended;
  expect(ended.status, `${ended.output}\n${follower?.output}`).toBe(status);
  return ended.output;
}

/** Starts an import, and waits until it has loaded all keys. */
export async function following(...words: string[]): Promise<Process> {
  const child = importer(...words);
  follower = child;
  // A large import may take any time on a busy machine, but it must keep reporting its progress.
  while (child.alive && !child.output.includes("follows the source")) {
    const { output } = child;
    await until(
      () => !child.alive || child.output !== output,
      () => output,
    );
  }
  expect(child.alive, child.output).toBe(true);
  return child;
}

/** Sends 2,000 random commands, except those whose name matches `omitted`. */
export async function write({ client }: Source, seed: number, omitted = /^$/): Promise<void> {
  const choices = new Choices(seed);
  for (const database of ["20", "0"]) {
    await client.call("SELECT", database);
    // Redis 8.8 replicates some approximate trims with ACKED incorrectly.
    const commands = choices
      .list(1000, () => randomCommand(choices))
      .filter((words) => !/^(?=.* ~ )(?=.* acked)/is.test(words.join(" ")))
      .filter(([name]) => !omitted.test(String(name)));
    await Promise.all(commands.map((words) => client.send(words)));
  }
}

export const library = "#!lua name=one\nredis.register_function('f', function() return 1 end)";

const hosted = "-psync -sync -replconf -config -debug -migrate -save -bgsave";
export const noTracking = "-client|tracking";
export const noStatistics = "-info +info|cluster +info|server";
export const noDump = "-dump -memory";

/** The test's own connection keeps all rights. @param rules - What the import may not use. */
export async function startHosted(peer: Peer, rules = "", ...flags: string[]): Promise<Source> {
  const source = await startSource(peer, ...flags);
  await source.run("ACL SETUSER admin on nopass ~* &* +@all", "AUTH admin any");
  expect(await source.run(`ACL SETUSER default ${hosted} ${rules}`.trim())).toEqual(["+OK"]);
  return source;
}

export const notifying = ["--notify-keyspace-events", "EAm"];
