// Goal: every change of the audit log's lines shows, and honest logs pass: across restarts, with
// several writers, and after a rotation.

import { expect, test } from "vitest";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { until } from "../platform/testing/wait.ts";
import { readHead } from "./chain.ts";
import { AuditLog } from "./log.ts";
import { auditOptions } from "./testing/options.ts";
import { verifyAudit } from "./verify.ts";

const path = "/state/audit.jsonl";

class World {
  readonly disk = new MemoryDisk();
  private ms = 1_700_000_000_000;

  constructor() {
    this.disk.makeDirectory("/state");
  }

  /** Starts a process. @returns a function that writes one line. */
  writer(): () => Promise<void> {
    const now = (): number => this.ms++;
    const clock = { nowMs: now, monotonicMs: now, sinceBootMs: now };
    const log = new AuditLog({ ...auditOptions(this.disk, path), clock });
    return async () => {
      const { written } = log.measures;
      log.note({ event: "admin", what: `call ${this.ms}` });
      await until(() => log.measures.written > written);
    };
  }

  get lines(): string[] {
    return this.disk.readFile(path).toString().trimEnd().split("\n");
  }

  problems(lines = this.lines, hasOlder = false, hashes: string[] = []): readonly string[] {
    const expected = { head: readHead(this.disk, path), hashes, hasOlder };
    return verifyAudit([{ name: "log", text: lines.join("\n") }], expected).problems;
  }
}

/** Two processes take turns, and a third one follows them. */
async function filled(): Promise<World> {
  const world = new World();
  const one = world.writer();
  const other = world.writer();
  for (const write of [one, one, other, one, other]) await write();
  await world.writer()();
  return world;
}

test("audit chain: each changed, removed, repeated or moved line shows", async () => {
  const world = await filled();
  const { lines } = world;
  expect(world.problems()).toEqual([]);
  for (const [n, line] of lines.entries()) {
    const changes = [
      lines.with(n, line.replace('"ok"', '"failed"')),
      lines.toSpliced(n, 1),
      lines.toSpliced(n, 0, line),
      lines.slice(0, n),
      ...(n === 0 ? [] : [lines.with(n, lines[n - 1]).with(n - 1, line), lines.slice(n)]),
    ];
    for (const changed of changes) expect(world.problems(changed)).not.toEqual([]);
  }
});

test("audit chain: removed last lines still show after more lines were written", async () => {
  for (const restarts of [false, true]) {
    const world = new World();
    const write = world.writer();
    for (let n = 0; n < 3; n++) await write();
    world.disk.replaceFile(path, Buffer.from(`${world.lines.slice(0, 2).join("\n")}\n`));
    await (restarts ? world.writer() : write)();
    expect(world.problems()).toEqual([expect.stringMatching(/^log:3: the line of .* is missing/)]);
  }
});

test("audit chain: it continues after a rotation", async () => {
  const world = await filled();
  const older = world.lines;
  const one = world.writer();
  const other = world.writer();
  world.disk.rename(path, `${path}.1`);
  for (const write of [one, other]) await write();
  expect(world.problems([...older, ...world.lines])).toEqual([]);
  expect(world.problems(world.lines, true)).toEqual([]);
});

test("audit chain: a kept hash reveals a whole new chain", async () => {
  const world = await filled();
  const forged = new World();
  await forged.writer()();
  const { hash } = JSON.parse(world.lines.at(-1) as string);
  expect(world.problems(world.lines, false, [hash])).toEqual([]);
  expect(forged.problems(forged.lines, false, [hash])).toHaveLength(1);
});

test("audit chain: the report names an end that it cannot check", async () => {
  const { disk, lines } = await filled();
  const unchecked = (from: number, head = readHead(disk, path)): readonly string[] => {
    const files = [{ name: "log", text: lines.slice(from).join("\n") }];
    return verifyAudit(files, { head, hashes: [], hasOlder: true }).unchecked;
  };
  expect(unchecked(0)).toEqual([]);
  expect(unchecked(2)).toEqual([expect.stringContaining("the lines before")]);
  expect(unchecked(0, null)).toEqual([expect.stringContaining("head file")]);
});
