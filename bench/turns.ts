/**
 * Compares servers in turns of 150 ms, for machines whose speed changes from second to second. One
 * redis-benchmark runs per server, and all but one of them are stopped. A disturbance usually
 * affects neighbouring turns alike, so each turn is compared with the other server's turn in the
 * same round. Hundreds of rounds then reveal differences of a few percent. Two processes of the
 * same program may differ as much throughout their lifetime, so restart the servers between
 * measurements.
 * @module
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { connect } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { benchmarkArgs, type Load } from "./load.ts";
import type { Server } from "./servers.ts";

const turnMs = 150;
/** Pause after a client was stopped, for replies in transit and the log's last write. */
const pauseMs = 15;
/** Time for a client to connect and for its server to warm up. */
const settleMs = 1500;
const endless = 2_000_000_000;

/** Returns the number of commands that the server has processed. */
async function performed(server: Server): Promise<number> {
  const socket = connect(server.port, "127.0.0.1");
  let text = "";
  try {
    socket.write("INFO stats\r\n");
    for (;;) {
      const [data] = (await once(socket, "data")) as [Buffer];
      text += data.toString("latin1");
      const found = /total_commands_processed:([0-9]+)\r\n/.exec(text);
      if (found !== null) return Number(found[1]);
    }
  } finally {
    socket.destroy();
  }
}

async function startStopped(server: Server, load: Load, keys: number): Promise<ChildProcess> {
  const args = benchmarkArgs(server.port, load, keys, endless);
  const client = spawn("redis-benchmark", ["-q", ...args], { stdio: "ignore" });
  await sleep(settleMs);
  client.kill("SIGSTOP");
  await sleep(pauseMs);
  return client;
}

/** Returns a random order, because the first of two neighbouring turns may be slower. */
function shuffled(count: number): number[] {
  const order = Array.from({ length: count }, (_, n) => n);
  for (let n = count - 1; n > 0; n--) {
    const other = Math.floor(Math.random() * (n + 1));
    [order[n], order[other]] = [order[other], order[n]];
  }
  return order;
}

interface Comparison {
  /** Requests per second during its turns. */
  readonly rate: number;
  /**
   * Median of the ratios between its turns and those of the other server, with the 95 % interval.
   */
  readonly ratio: number;
  readonly low: number;
  readonly high: number;
}

/**
 * Runs one load for `seconds` seconds. The servers must be filled. Does not wait for background
 * work.
 * @returns For each server, in the same order, the requests per second of each of its turns.
 */
export async function takeTurns(
  servers: readonly Server[],
  load: Load,
  keys: number,
  seconds: number,
): Promise<number[][]> {
  const clients: ChildProcess[] = [];
  const turns = servers.map((): number[] => []);
  try {
    for (const server of servers) clients.push(await startStopped(server, load, keys));
    for (const end = performance.now() + seconds * 1000; performance.now() < end;)
      for (const n of shuffled(servers.length)) {
        const server = servers[n];
        const before = await performed(server);
        clients[n]?.kill("SIGCONT");
        const begin = performance.now();
        await sleep(turnMs);
        clients[n]?.kill("SIGSTOP");
        const took = performance.now() - begin;
        await sleep(pauseMs);
        turns[n]?.push(((await performed(server)) - before) / (took / 1000));
      }
  } finally {
    for (const client of clients) client.kill("SIGKILL");
  }
  return turns;
}

/** @param others - Turns of the other server in the same rounds. */
export function comparison(turns: readonly number[], others: readonly number[]): Comparison {
  const ratios = turns.map((rate, n) => rate / others[n]).sort((a, b) => a - b);
  const count = ratios.length;
  // Ranks of the binomial distribution, with the normal approximation.
  const reach = (1.96 * Math.sqrt(count)) / 2;
  const at = (rank: number): number => ratios[Math.min(count - 1, Math.max(0, Math.round(rank)))];
  const middle = (count - 1) / 2;
  return {
    rate: turns.reduce((sum, rate) => sum + rate, 0) / count,
    ratio: at(middle),
    low: at(middle - reach),
    high: at(middle + reach),
  };
}
