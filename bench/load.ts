/**
 * The loads of the comparison: fill a key space in order, then run random commands with
 * redis-benchmark, without pipelining and in pipelines of 16.
 * @module
 */
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { connect } from "node:net";

export const valueBytes = 1024;
const clients = 50;
const fillBatch = 500;

export interface Load {
  readonly name: string;
  /** The last arguments of redis-benchmark, which replaces `__rand_int__` by random numbers. */
  readonly command: readonly string[];
  readonly pipeline: number;
  readonly requests: number;
  /** A command that runs `times` times first. */
  readonly before?: { readonly command: readonly string[]; readonly times: number };
}

/**
 * Each load is long enough to include flushes, compactions and rewrites of the append-only file.
 */
export const loads: readonly Load[] = [
  { name: "SET", command: ["-t", "set"], pipeline: 1, requests: 500_000 },
  { name: "GET", command: ["-t", "get"], pipeline: 1, requests: 500_000 },
  { name: "SET -P 16", command: ["-t", "set"], pipeline: 16, requests: 3_000_000 },
  { name: "GET -P 16", command: ["-t", "get"], pipeline: 16, requests: 4_000_000 },
];

/** SETs key:000000000000 up to `keys`, pipelined on one connection. @returns Seconds. */
export function fill(port: number, keys: number, bytes = valueBytes): Promise<number> {
  const value = randomBytes(bytes);
  const begin = performance.now();
  return new Promise((resolve, reject) => {
    let sent = 0;
    let left = 0;
    const socket = connect(port, "127.0.0.1");
    const next = (): void => {
      if (sent === keys) {
        socket.destroy();
        resolve((performance.now() - begin) / 1000);
        return;
      }
      const parts: Buffer[] = [];
      for (; left < fillBatch * 5 && sent < keys; sent++, left += 5) {
        const key = `key:${String(sent).padStart(12, "0")}`;
        const head = `*3\r\n$3\r\nSET\r\n$16\r\n${key}\r\n$${value.length}\r\n`;
        parts.push(Buffer.from(head), value, Buffer.from("\r\n"));
      }
      socket.write(Buffer.concat(parts));
    };
    socket.on("connect", next);
    socket.on("error", reject);
    socket.on("data", (data) => {
      if (data[0] === 0x2d) reject(new Error(data.toString("latin1").trim()));
      left -= data.length;
      if (left === 0) next();
    });
  });
}

/** Returns the arguments for redis-benchmark. */
export function benchmarkArgs(port: number, load: Load, keys: number, requests: number): string[] {
  const shape = ["-d", valueBytes, "-c", clients, "-r", keys, "-n", requests, "-P", load.pipeline];
  return ["-h", "127.0.0.1", "-p", String(port), ...shape.map(String), ...load.command];
}

export interface Measured {
  /** Requests per second. */
  readonly rate: number;
  readonly p99Ms: number;
}

/** Runs redis-benchmark once. */
export function benchmark(port: number, load: Load, keys: number): Promise<Measured> {
  const args = ["--csv", ...benchmarkArgs(port, load, keys, load.requests)];
  return new Promise((resolve, reject) => {
    const child = spawn("redis-benchmark", args, { stdio: ["ignore", "pipe", "inherit"] });
    let output = "";
    child.stdout.on("data", (data: Buffer) => {
      output += data.toString("latin1");
    });
    child.on("error", reject);
    child.on("close", () => {
      // The columns: name, rate, then the latencies mean, least, p50, p95, p99 and greatest.
      const found = /^"[^"]*","([0-9.]+)"(?:,"[^"]*"){4},"([0-9.]+)"/m.exec(output);
      if (found === null) reject(new Error(`redis-benchmark said: ${output.slice(-300)}`));
      else resolve({ rate: Number(found[1]), p99Ms: Number(found[2]) });
    });
  });
}
