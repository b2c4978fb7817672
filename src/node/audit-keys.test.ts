// Goal: someone who can rewrite the audit log, but has no KEK, cannot make a forgery pass, and an
// honest log passes after crashes.
// Method: real nodes write the log. Each forgery gets a recomputed chain and head file, and the
// node then restarts on it, which must not endorse it.
// @module-tag virtual-time
import { expect, test, vi } from "vitest";
import { AuditChain, readHead, sha256, withoutChain } from "../audit/chain.ts";
import { AuditLog } from "../audit/log.ts";
import { verifyAudit } from "../audit/verify.ts";
import { isSigned } from "../crypto/signature.ts";
import { openSingle } from "../key-management/testing/group.ts";
import { systemRandom as random } from "../platform/crypto/random.ts";
import { systemClock as clock } from "../platform/process/clock.ts";
import { systemScheduler as scheduler } from "../platform/process/scheduler.ts";
import { checkReplacement } from "../platform/testing/durability.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { auditKeysOf } from "./audit-keys.ts";
import { openTestNode } from "./testing/harness.ts";

const path = "/audit.jsonl";
const record = "/data/encryption/audit-run";

class Machine {
  data = new MemoryDisk();
  readonly disk = new MemoryDisk();
  readonly publicKeys: string[] = [];

  openLog(): AuditLog {
    return new AuditLog({ disk: this.disk, clock, random, scheduler, path, failed: () => {} });
  }

  /** Writes four lines: one before the keys are open, `start`, `flushall` and `end`. */
  async run(whileStarting = (): void => {}): Promise<this> {
    const log = this.openLog();
    log.note({ event: "keys", what: "early" });
    const { node } = await openTestNode(this.data);
    this.publicKeys.push(String(node.status().auditKey));
    log.signWith(node.auditKeys());
    log.note({ event: "node", what: "start" });
    whileStarting();
    await log.confirmRun();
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
  findings(isPartial = false): string {
    const files = [{ name: "log", text: this.disk.readFile(path).toString() }];
    const expected = { head: readHead(this.disk, path), hashes: [], hasOlder: true };
    expect(verifyAudit(files, expected).problems).toEqual([]);
    const signatures = { publicKeys: this.publicKeys, isSigned, isPartial };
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
  ["a truncation", (all) => all.slice(0, 6), /^unchecked log:6: the end of its run is unknown/],
  [
    "stripped signatures",
    (all) => [...all.slice(0, 4), ...stripped(all.slice(4))],
    /^unproven log:5: 4 lines/,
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
  expect(machine.findings()).toMatch(/^problems log:7: its run continues/);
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
    auditKeysOf(() => replica).writeRuns(["first", "second"]);
  });
});

test("signed audit log: the record's MAC key is zeroed after use", async () => {
  const { node, replica } = await openSingle();
  using derive = vi.spyOn(replica.node.keystore, "macKey");
  node.auditKeys().writeRuns(["0".repeat(32)]);
  expect(derive.mock.results.map(({ value }) => value)).toEqual([Buffer.alloc(32)]);
});
