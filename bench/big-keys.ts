/**
 * Measures single commands on keys with 100,000 elements, compared with Valkey. All other clients
 * wait while the main thread runs such a command, so the results are ranked by its CPU time. The
 * first run of a command includes JIT compilation, so the best round counts.
 * @module
 */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { argumentsOf, type Family, families } from "./big-commands.ts";
import { makeBeside, type Server } from "./servers.ts";

/** Shorter Valkey times are rounded up to this, because no client would notice the difference. */
const noticedMs = 1;
/**
 * A command that takes longer than this runs only once, because JIT compilation is negligible for
 * it.
 */
const repeatedMsMax = 500;
const lastWord = "end-of-replies";

interface Times {
  readonly wallMs: number;
  readonly cpuMs: number;
}

interface Row {
  readonly name: string;
  readonly ours: Times;
  readonly theirs: Times;
}

/** @param payload - Replaces the argument `@key`. In latin1. */
function encode(commands: readonly string[], payload = ""): Buffer {
  const parts = [...commands, `ECHO ${lastWord}`].map((command) => {
    const words = argumentsOf(command).map((word) => (word[0] === "@" ? payload : word));
    return `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join("")}`;
  });
  return Buffer.from(parts.join(""), "latin1");
}

/** Sends a request and drops the replies unparsed. @throws Error if the first one is an error. */
function exchange(socket: Socket, request: Buffer): Promise<void> {
  return new Promise((resolve, reject) => {
    let tail = "";
    socket.on("data", (data: Buffer) => {
      if (tail === "" && data[0] === 0x2d) reject(new Error(data.toString("latin1", 0, 200)));
      tail = tail.slice(-32) + data.toString("latin1", Math.max(0, data.length - 32));
      if (!tail.endsWith(`${lastWord}\r\n`)) return;
      socket.removeAllListeners("data");
      resolve();
    });
    socket.write(request);
  });
}

/** The DUMP payload of a key, in latin1. */
async function dump(socket: Socket, key: string): Promise<string> {
  const chunks: Buffer[] = [];
  socket.on("data", (data: Buffer) => chunks.push(data));
  await exchange(socket, encode([`DUMP ${key}`]));
  const replies = Buffer.concat(chunks).toString("latin1");
  const start = replies.indexOf("\n") + 1;
  return replies.slice(start, start + Number.parseInt(replies.slice(1, start), 10));
}

/** Waits up to a second until the main thread has finished the work that earlier commands left. */
async function settle(server: Server): Promise<void> {
  for (let looks = 0; looks < 200; looks++) {
    const before = server.mainThreadMs();
    await sleep(5);
    if (server.mainThreadMs() - before < 0.5) return;
  }
}

async function best(server: Server, socket: Socket, steps: Buffer[], rounds: number) {
  const [before, request, after] = steps;
  let wallMs = Infinity;
  let cpuMs = Infinity;
  for (let round = 0; round < rounds; round++) {
    await exchange(socket, before);
    await settle(server);
    const begin = performance.now();
    const used = server.mainThreadMs();
    await exchange(socket, request);
    wallMs = Math.min(wallMs, performance.now() - begin);
    // The kernel updates a thread's CPU time when the thread stops running.
    await sleep(1);
    cpuMs = Math.min(cpuMs, server.mainThreadMs() - used);
    await exchange(socket, after);
    if (cpuMs > repeatedMsMax) break;
  }
  return { wallMs, cpuMs };
}

async function measure(servers: readonly Server[], family: Family, rounds: number) {
  const sockets = servers.map(({ port }) => connect({ port, host: "127.0.0.1", noDelay: true }));
  await Promise.all(sockets.map((socket) => once(socket, "connect")));
  const data = encode(["FLUSHALL", ...family.data]);
  for (const socket of sockets) await exchange(socket, data);
  const rows: Row[] = [];
  for (const name of family.commands) {
    const commands = name.split("; ");
    const dumped = /@(\w+)/.exec(name)?.[1];
    const payload = dumped === undefined ? "" : await dump(sockets[1], dumped);
    const parts = [commands.slice(0, -1), commands.slice(-1), ["DEL new"]];
    const steps = parts.map((part) => encode(part, payload));
    const ours = await best(servers[0], sockets[0], steps, rounds);
    rows.push({ name, ours, theirs: await best(servers[1], sockets[1], steps, rounds) });
  }
  for (const socket of sockets) socket.destroy();
  return rows;
}

const ratioOf = ({ ours, theirs }: Row): number => ours.cpuMs / Math.max(theirs.cpuMs, noticedMs);

function print(rows: readonly Row[]): void {
  const lines = ["         CPU, ms       wall, ms", "  ratio    ours  Valkey    ours  Valkey"];
  for (const row of rows.toSorted((a, b) => ratioOf(b) - ratioOf(a))) {
    const { ours, theirs, name } = row;
    const numbers = [ratioOf(row), ours.cpuMs, theirs.cpuMs, ours.wallMs, theirs.wallMs];
    lines.push(`${numbers.map((n) => n.toFixed(1).padStart(7)).join(" ")}  ${name}`);
  }
  process.stdout.write(`${lines.join("\n")}\n`);
}

/** @param names - The families to measure. Empty means all. */
export async function run(rounds: number, names: readonly string[]): Promise<void> {
  const rivals = { fsync: "always", cacheBytes: undefined };
  const { servers, close } = await makeBeside(rivals, [], false);
  try {
    for (const server of servers) await server.start();
    const rows: Row[] = [];
    for (const [name, family] of Object.entries(families))
      if (names.length === 0 || names.includes(name))
        rows.push(...(await measure(servers, family, rounds)));
    print(rows);
  } finally {
    await close();
  }
}
