/**
 * Measures what a backup into a directory costs, and how fast it is restored. Two nodes, one of
 * them with a backup, take turns receiving the same writes. Each turn ends when the node has no
 * background work left, so that the upload of one does not slow down the other.
 * @module
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { benchmark, fill, type Load, loads, valueBytes } from "./load.ts";
import { makeOurs, memoryOf, programIn, type Server } from "./servers.ts";

const mib = 1024 * 1024;
/** The loads are sized for this many keys. */
const fullKeys = 1_000_000;

const print = (line: string): void => void process.stdout.write(`${line}\n`);
const middle = (all: readonly number[]): number => all.toSorted((a, b) => a - b)[all.length >> 1];
const size = (bytes: number): string => `${Math.round(bytes / mib)} MiB`;

function printRates(name: string, without: number, backed: number): void {
  const rates = [backed, without].map((rate) => `${Math.round(rate).toLocaleString("en")}/s`);
  print(`  ${name.padEnd(10)} ${(backed / without).toFixed(2)}: ${rates.join(" against ")}`);
}

/** Runs a command of the program in a node's folder. @throws if it fails. */
async function runIn(folder: string, args: readonly string[]) {
  const [program, ...rest] = programIn(folder);
  const begin = performance.now();
  const child = spawn(program, [...rest, ...args, "--json"], { stdio: ["ignore", "pipe", "pipe"] });
  let peakBytes = 0;
  const watch = setInterval(() => {
    peakBytes = Math.max(peakBytes, memoryOf(child.pid, "VmHWM"));
  }, 50);
  const ended = once(child, "exit").finally(() => clearInterval(watch));
  const [out, errors, [status]] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    ended,
  ]);
  if (status !== 0) throw new Error(`${args.join(" ")}: ${errors}`);
  return { answer: JSON.parse(out), seconds: (performance.now() - begin) / 1000, peakBytes };
}

/** Restores the newest state, and prints the speed for the size of the values. */
async function timeRestore(name: string, folder: string, keys: number): Promise<void> {
  const target = join(folder, "restored");
  const from = ["--backup", join(folder, "backup"), "--kek", `file:${join(folder, "kek")}`];
  const restore = ["backup", "restore", ...from, "--data-dir", target];
  const { answer, seconds, peakBytes } = await runIn(folder, restore);
  rmSync(target, { recursive: true });
  if (answer.groups[0].keys !== keys)
    throw new Error(`${answer.groups[0].keys} keys were restored`);
  const speed = `${Math.round((keys * valueBytes) / 1e6 / seconds)} MB/s`;
  print(`  restore ${name}: ${seconds.toFixed(1)} s, ${speed}, ${size(peakBytes)} of memory`);
}

async function compare(nodes: readonly Server[], load: Load, keys: number, rounds: number) {
  const requests = Math.ceil(load.requests * Math.min(1, keys / fullKeys));
  const rates = new Map(nodes.map((node) => [node, [] as number[]]));
  for (let round = 0; round < rounds; round++)
    for (const node of round % 2 === 0 ? nodes : nodes.toReversed()) {
      rates.get(node)?.push((await benchmark(node.port, { ...load, requests }, keys)).rate);
      await node.quiet();
    }
  const [without, backed] = [...rates.values()].map(middle);
  printRates(load.name, without, backed);
}

async function measure(nodes: readonly Server[], folder: string, keys: number, rounds: number) {
  const [plain, backed] = nodes;
  const filled: number[] = [];
  for (const node of nodes) {
    await node.start();
    filled.push(keys / (await fill(node.port, keys)));
    await node.quiet();
  }
  printRates("fill", filled[0], filled[1]);
  await timeRestore("after the fill, with its log", folder, keys);
  // This takes a base backup first.
  const now = new Date().toISOString();
  await runIn(folder, ["backup", "prune", "--before", now, "--data-dir", join(folder, "data")]);
  await backed.quiet();
  await timeRestore("of a base backup", folder, keys);
  for (const load of loads.filter(({ name }) => name.startsWith("SET")))
    await compare(nodes, load, keys, rounds);
  const more = (bytesOf: (node: Server) => number) => size(bytesOf(backed) - bytesOf(plain));
  const peak = more((node) => node.peakBytes());
  const last = more((node) => node.rssBytes());
  print(`  more memory: ${peak} at the peak, ${last} at the end`);
}

export async function run(megabytes: number, rounds: number): Promise<void> {
  const keys = Math.ceil((megabytes * 1e6) / valueBytes);
  const root = mkdtempSync(join(tmpdir(), "strongroom-bench-"));
  const [plain, backed] = ["plain", "backed"].map((name) => join(root, name));
  for (const folder of [plain, backed]) mkdirSync(folder, { mode: 0o700 });
  const nodes = [
    await makeOurs("without backup", plain),
    await makeOurs("with backup", backed, undefined, ["--backup", join(backed, "backup")]),
  ];
  print(`\n${megabytes} MB in values of 1 KiB, with a backup against without, ${rounds} rounds`);
  try {
    await measure(nodes, backed, keys, rounds);
  } finally {
    for (const node of nodes) await node.kill();
    rmSync(root, { recursive: true, force: true });
  }
}
