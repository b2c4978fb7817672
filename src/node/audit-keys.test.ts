// Goal: someone who can rewrite the audit log, but has no KEK, cannot make a forgery pass, and an
// honest log passes after crashes.
// Method: real nodes write the log. Each forgery gets a recomputed chain and head file, and the
// node then restarts on it, which must not endorse it.
// @module-tag virtual-time
// @module-tag slow

import { expect, onTestFinished, test, vi } from "vitest";
import { AuditChain, readHead, sha256, withoutChain } from "../audit/chain.ts";
import { AuditLog } from "../audit/log.ts";
import { signedBytes } from "../audit/run.ts";
import { auditOptions } from "../audit/testing/options.ts";
import { verifyAudit } from "../audit/verify.ts";
import { isSigned } from "../crypto/signature.ts";
import { openSingle } from "../key-management/testing/group.ts";
import { systemScheduler as scheduler } from "../platform/process/scheduler.ts";
import { checkReplacement } from "../platform/testing/durability.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { NodeAuditKeys } from "./audit-keys.ts";
import { fresh, openTestNode } from "./testing/harness.ts";

const path = "/audit.jsonl";
const record = "/data/encryption/audit-run";

class Machine {
  data = new MemoryDisk();
  readonly disk = new MemoryDisk();
  readonly publicKeys: string[] = [];

  openLog(): AuditLog {
    return new AuditLog(auditOptions(this.disk, path));
  }

  /** Writes two lines: one before the keys are open, and `start`. */
  async start(whileStarting = (): void => {}) {
    const log = this.openLog();
    log.note({ event: "keys", what: "early" });
    const { node } = await openTestNode(this.data);
    this.publicKeys.push(String(node.status().auditKey));
    log.signWith(node.auditKeys());
    log.note({ event: "node", what: "start" });
    whileStarting();
    await log.confirmRun();
    return { log, node };
  }

  /** Writes four lines: those of `start`, `flushall` and `end`. */
  async run(whileStarting?: () => void): Promise<this> {
    const { log, node } = await this.start(whileStarting);
    log.note({ event: "command", what: "flushall", user: "mallory" });
    await node.close();
    await log.close();
    return this;
  }

  get lines(): string[] {
    return this.disk.readFile(path).toString().trimEnd().split("\n").map(withoutChain);
  }

  rewrite(lines: readonly string[]): void {
    for (const name of [path, `${path}.head`]) this.disk.unlink(name);
    const chain = new AuditChain(this.disk, path);
    this.disk.replaceFile(
      path,
      Buffer.from(
        chain
          .link(lines)
          .map((one) => `${one}\n`)
          .join(""),
      ),
    );
    if (lines.length > 0) chain.written();
  }

  /** All findings, each with its kind. The chain alone must find nothing. */
  findings(isPartial = false, currentKeys?: string[]): string {
    const files = [{ name: "log", text: this.disk.readFile(path).toString() }];
    const expected = { head: readHead(this.disk, path), hashes: [], hasOlder: true };
    expect(verifyAudit(files, expected).problems).toEqual([]);
    const signatures = { publicKeys: this.publicKeys, currentKeys, isSigned, isPartial };
    const report = verifyAudit(files, { ...expected, signatures });
    const kinds = ["problems", "unproven", "unchecked"] as const;
    return kinds.flatMap((kind) => report[kind].map((text) => `${kind} ${text}`)).join("\n");
  }
}

const afterTwoRuns = async (): Promise<Machine> => (await new Machine().run()).run();

/** Removes the signatures of a run, and repairs its `own` fields. */
function stripped(lines: readonly string[]): string[] {
  let own = "";
  return lines.map((line) => {
    const text = JSON.stringify({ ...JSON.parse(line), own, key: undefined, sig: undefined });
    own = sha256(text);
    return text;
  });
}

const forgeries: [string, (lines: string[]) => string[], RegExp][] = [
  [
    "an edit",
    (all) => all.with(6, all[6].replace("mallory", "alice")),
    /^problems log:7: .*signed/,
  ],
  [
    "an edit before the keys",
    (all) => all.with(4, all[4].replace("early", "x")),
    /^problems log:6/,
  ],
  [
    "a field after the signature",
    (all) => all.with(7, all[7].replace(/}$/, ',"user":"x"}')),
    /^problems log:8/,
  ],
  ["a deletion", (all) => all.toSpliced(6, 1), /^problems log:7: the previous line/],
  ["a run without its start", (all) => all.toSpliced(4, 2), /^problems log:5: the first lines/],
  ["a truncation", (all) => all.slice(0, 6), /^problems log:8: the previous run wrote 4/],
  ["a missing end", (all) => all.toSpliced(3, 1), /^problems log:5: the previous run wrote 4/],
  [
    "stripped signatures",
    (all) => [...all.slice(0, 4), ...stripped(all.slice(4))],
    /^unproven log:5: 4 lines/m,
  ],
  ["an inserted line", (all) => all.toSpliced(2, 0, '{"time":"1"}'), /^unproven log:3: 1 lines/],
  ["a missing run", (all) => all.slice(0, 4), /^problems log:6: the previous run/],
  ["a missing first run", (all) => all.slice(4), /^unproven log:2: the previous run/],
  ["an emptied log", () => [], /^unproven log:2: the previous run/],
  ["a repeated run", (all) => [...all, ...all.slice(4)], /^problems log:9/],
  ["exchanged runs", (all) => [...all.slice(4), ...all.slice(0, 4)], /^unproven log:2/],
];

test.each(forgeries)("signed audit log: a restart does not hide %s", async (_, forge, finding) => {
  const machine = await afterTwoRuns();
  expect(machine.findings()).toBe("");
  machine.rewrite(forge(machine.lines));
  expect((await machine.run()).findings()).toMatch(finding);
});

test("signed audit log: a clone's run can neither replace nor join the original's", async () => {
  const machine = await new Machine().run();
  const clone = new Machine();
  clone.data = machine.data.fork({ kind: "kept" });
  const cloned = (await clone.run()).lines;
  const { lines } = await machine.run();
  machine.rewrite([...lines, ...cloned]);
  expect((await machine.run()).findings()).toMatch(/^problems log:10: two runs follow the same/);
  machine.rewrite(machine.lines.toSpliced(4, 4));
  expect((await machine.run()).findings()).toMatch(/^problems log:10: the previous run/);
  machine.rewrite([...lines.slice(0, 2), ...cloned, ...lines.slice(2, 4)]);
  expect(machine.findings()).toMatch(/^problems log:7: its run continues/m);
});

test("signed audit log: a key in the log is not trusted", async () => {
  const machine = await new Machine().run();
  machine.rewrite((await new Machine().run()).lines);
  expect(machine.findings()).toMatch(/^unproven log:1: 4 lines .* any of the given keys$/);
});

test("signed audit log: editing or deleting the record does not hide a missing run", async () => {
  const machine = await afterTwoRuns();
  const kept = machine.lines.slice(0, 4);
  machine.rewrite(kept);
  const edited = machine.data
    .readFile(record)
    .toString()
    .replace(/\w{32}/, JSON.parse(kept[0]).run);
  machine.data.replaceFile(record, Buffer.from(edited));
  expect((await machine.run()).findings()).toMatch(/^problems log:6: .* is invalid$/);
  machine.rewrite(kept);
  machine.data.unlink(record);
  expect((await machine.run()).findings()).toMatch(/^unproven log:6: .* was replaced/);
});

test.each([4, 6])(
  "signed audit log: a crash at startup that leaves %i lines is no forgery",
  async (kept) => {
    const machine = await new Machine().run();
    let crashed = machine.data;
    await machine.run(() => {
      crashed = machine.data.fork({ kind: "kept" });
    });
    machine.data = crashed;
    machine.rewrite(machine.lines.slice(0, kept));
    expect((await machine.run()).findings()).not.toMatch(/problems|unproven/);
  },
);

test("signed audit log: a kill excuses no line that was durable", async () => {
  const machine = new Machine();
  const { log } = await machine.start();
  log.note({ event: "command", what: "flushall" });
  await scheduler.delay(100);
  machine.data = machine.data.fork({ kind: "kept" });
  expect((await machine.run()).findings()).toMatch(/^unchecked log:3: the end of its run.*$/);
  machine.rewrite(machine.lines.toSpliced(2, 1));
  expect(machine.findings()).toMatch(/^problems log:4: the previous run wrote 3/);
  await log.close();
});

test("signed audit log: a closed node leaves its successor's record alone", async () => {
  const machine = new Machine();
  const { log, node } = await machine.start();
  await node.close();
  const recorded = (await machine.run()).data.readFile(record);
  await log.close();
  expect(machine.data.readFile(record)).toEqual(recorded);
});

/** Continues a run with a stolen key. @param previous - The line before the forged ones. */
type Sign = (lines: readonly string[], changes: object, previous?: string) => string[];

/** Lines 1 to 6 have the stolen key. The node, which is still running, wrote line 7 by itself. */
async function afterLockout(): Promise<{ machine: Machine; sign: Sign }> {
  const machine = await new Machine().run();
  const { log, node } = await machine.start();
  onTestFinished(() => log.close());
  const stolen = node.auditKeys().signer() ?? expect.unreachable();
  await node.keys.rotate(fresh(), "peer", 0);
  machine.publicKeys.push(String(node.status().auditKey));
  await scheduler.delay(1000);
  const cluster = node.status().clusterId;
  const sign: Sign = (lines, changes, previous) => {
    let own = previous === undefined ? "" : sha256(previous);
    return lines.map((line) => {
      const { sig: old, ...fields } = { ...JSON.parse(line), ...changes, own };
      const all = { ...fields, key: stolen.publicKey };
      const sig = stolen.sign(signedBytes(cluster, JSON.stringify(all)));
      const text = JSON.stringify(old === undefined ? fields : { ...all, sig });
      own = sha256(text);
      return text;
    });
  };
  return { machine, sign };
}

const invented = { run: "0".repeat(32), node: "other" };
const replacedKey = /^unproven log:\d: \d lines are signed with a key that had been replaced/;

test.each<[string, (lines: string[], sign: Sign) => string[], RegExp]>([
  [
    "append a line",
    (all, sign) => [...all, ...sign([all[2]], { run: JSON.parse(all[6]).run, seq: 4 }, all[6])],
    replacedKey,
  ],
  ["append a run", (all, sign) => [...all, ...sign(all.slice(0, 4), invented)], replacedKey],
  [
    "insert later events further up",
    (all, sign) => [...sign(all.slice(0, 4), { ...invented, time: "2999-01-01" }), ...all],
    replacedKey,
  ],
  [
    "sign the later lines again",
    (all, sign) => [...all.slice(0, 4), ...sign(all.slice(4), {})],
    /^unproven the current key \w+ has signed no line/,
  ],
  [
    "edit an earlier run",
    (all, sign) => [...sign(all.slice(0, 4), { user: "alice" }), ...all.slice(4)],
    /^problems log:6: the previous run wrote 4/,
  ],
  [
    "extend an earlier run",
    (all, sign) => all.toSpliced(4, 0, ...sign([all[2]], { seq: 5 }, all[3])),
    /^problems log:5: its run had already ended/,
  ],
  [
    "insert an earlier run unremarked",
    (all, sign) => [...sign(all.slice(0, 4), invented), ...all],
    /^unchecked log:2: only a replaced key covers 3 lines/,
  ],
])("signed audit log: a key that was locked out cannot %s", async (_, forge, finding) => {
  const { machine, sign } = await afterLockout();
  expect(machine.findings()).toMatch(/^unchecked log:7: the end of its run.*$/);
  machine.rewrite(forge(machine.lines, sign));
  expect(machine.findings()).toMatch(finding);
});

test("signed audit log: a key that was locked out cannot hide a later run", async () => {
  const { machine, sign } = await afterLockout();
  machine.data = machine.data.fork({ kind: "kept" });
  const { lines } = await (await machine.run()).run();
  expect(machine.findings(true)).not.toMatch(/problems|unproven/);
  for (const node of ["other", undefined]) {
    // It poses as the end of the hidden run, whose beginning was rotated away.
    const rest = sign([lines[2]], { run: JSON.parse(lines[7]).run, seq: 99, node });
    machine.rewrite([...rest, ...lines.toSpliced(7, 4)]);
    expect(machine.findings(true)).toMatch(/^problems log:10: the previous run wrote 4/);
  }
});

test("signed audit log: databases that share a file each have a current key", async () => {
  const { machine } = await afterLockout();
  const other = await new Machine().run();
  machine.rewrite([...other.lines, ...machine.lines]);
  machine.publicKeys.push(...other.publicKeys);
  expect(machine.findings()).toMatch(replacedKey);
  expect(machine.findings(false, machine.publicKeys.slice(-2))).toMatch(/^unchecked log:11: .*$/);
});

test("signed audit log: only the oldest lines may be missing from a partial log", async () => {
  const machine = await (await afterTwoRuns()).run();
  machine.rewrite(machine.lines.slice(2));
  expect(machine.findings(true)).toMatch(/^unchecked log:1: .*$/);
  machine.rewrite(machine.lines.toSpliced(2, 4));
  expect(machine.findings(true)).toMatch(/^problems log:4: the previous run/);
});

test("signed audit log: the record of the runs is replaced atomically and durably", async () => {
  const { replica } = await openSingle();
  await checkReplacement(record, /^1 first,second \w{64}\n$/, (disk) => {
    using _ = vi.spyOn(replica.node, "disk", "get").mockReturnValue(disk);
    new NodeAuditKeys(() => replica).writeRuns(["first", "second"]);
  });
});

test("signed audit log: the record's MAC key is zeroed after use", async () => {
  const { node, replica } = await openSingle();
  const keys = node.auditKeys();
  keys.signer();
  using derive = vi.spyOn(replica.node.keystore, "macKey");
  keys.writeRuns(["0".repeat(32)]);
  keys.close();
  expect(derive.mock.results.map(({ value }) => value)).toEqual([Buffer.alloc(32)]);
});
