/**
 * The loads of the comparison: fill a key space in order, then run random commands with
 * redis-benchmark, without pipelining and with pipelines of 16.
 * @module
 */
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { connect } from "node:net";
import { promisify } from "node:util";
import { condaProgram } from "./servers.ts";

export const valueBytes = 1024;
export const clients = 50;
const fillBatch = 500;
const okBytes = "+OK\r\n".length;

export interface Load {
  readonly name: string;
  /** The last arguments of redis-benchmark, which replaces `__rand_int__` with random numbers. */
  readonly command: readonly string[];
  readonly pipeline: number;
  readonly requests: number;
}

/**
 * Each load is long enough to include flushes, compactions and rewrites of the append-only file.
 */
export const loads: readonly Load[] = [
  { name: "SET 1 KiB", command: ["-t", "set"], pipeline: 1, requests: 500_000 },
  { name: "GET 1 KiB", command: ["-t", "get"], pipeline: 1, requests: 500_000 },
  { name: "SET 1 KiB -P 16", command: ["-t", "set"], pipeline: 16, requests: 3_000_000 },
  { name: "GET 1 KiB -P 16", command: ["-t", "get"], pipeline: 16, requests: 4_000_000 },
];

export const keyName = (number: number): string => `key:${String(number).padStart(12, "0")}`;

/**
 * SETs key:000000000000 up to `keys` to random values, pipelined on one connection.
 * @param options - Further arguments of SET.
 * @returns Seconds.
 */
export function fill(
  port: number,
  keys: number,
  bytes = valueBytes,
  options: readonly string[] = [],
  database = 0,
): Promise<number> {
  const command = `*${3 + options.length}\r\n$3\r\nSET\r\n`;
  const tail = options.map((word) => `$${word.length}\r\n${word}\r\n`).join("");
  const begin = performance.now();
  return new Promise((resolve, reject) => {
    let sent = 0;
    let left = okBytes;
    const socket = connect(port, "127.0.0.1");
    const next = (): void => {
      if (sent === keys) {
        socket.destroy();
        resolve((performance.now() - begin) / 1000);
        return;
      }
      const values = randomBytes(fillBatch * bytes);
      let text = "";
      for (let n = 0; n < fillBatch && sent < keys; n++, sent++, left += okBytes) {
        const value = values.toString("latin1", n * bytes, (n + 1) * bytes);
        text += `${command}$16\r\n${keyName(sent)}\r\n$${bytes}\r\n${value}\r\n${tail}`;
      }
      socket.write(text, "latin1");
    };
    socket.write(`SELECT ${database}\r\n`);
    socket.on("close", () => reject(new Error("the server has closed the connection")));
    socket.on("error", reject);
    socket.on("data", (data) => {
      const refusal = /-.*/.exec(data.toString("latin1"));
      if (refusal !== null) return void socket.destroy(new Error(refusal[0]));
      left -= data.length;
      if (left === 0) next();
    });
  });
}

/** Returns the arguments for redis-benchmark. */
function benchmarkArgs(port: number, load: Load, keys: number, requests: number): string[] {
  const shape = ["-d", valueBytes, "-c", clients, "-r", keys, "-n", requests, "-P", load.pipeline];
  return ["-h", "127.0.0.1", "-p", String(port), ...shape.map(String), ...load.command];
}

export interface Measured {
  /** Requests per second. */
  readonly rate: number;
  readonly p99Ms: number;
}

/** Sends `load.requests` requests with redis-benchmark. */
export function benchmark(port: number, load: Load, keys: number): Promise<Measured> {
  return measure("redis-benchmark", benchmarkArgs(port, load, keys, load.requests));
}

/** Sends requests for whole seconds, with valkey-benchmark. */
export function benchmarkFor(port: number, load: Load, keys: number, seconds: number) {
  const args = benchmarkArgs(port, load, keys, seconds);
  const program = condaProgram("valkey-server", "valkey-benchmark");
  return measure(program, args.with(args.indexOf("-n"), "--duration"));
}

async function measure(program: string, args: readonly string[]): Promise<Measured> {
  const { stdout } = await promisify(execFile)(program, ["--csv", ...args]);
  // The last columns: rate, then the mean, minimum, p50, p95, p99 and maximum latency.
  const found = /,"([0-9.]+)"(?:,"[^"]*"){4},"([0-9.]+)","[0-9.]+"$/m.exec(stdout);
  if (found === null) throw new Error(`${program} said: ${stdout.slice(-300)}`);
  return { rate: Number(found[1]), p99Ms: Number(found[2]) };
}
