// Goal: an answer says what it could not see, and trusts no line without a signature over it.
// Method: a real node in memory writes the log, which is then changed in each way.
// @module-tag virtual-time
import { gzipSync } from "node:zlib";
import { expect, test, vi } from "vitest";
import { AuditInquiry } from "../../../audit/access/answer.ts";
import { withoutChain } from "../../../audit/chain.ts";
import { fileBytesMax, oldFilesMax } from "../../../audit/volume.ts";
import { eventsOf } from "../../../backup/write/testing/rig.ts";
import { fresh } from "../../../node/testing/harness.ts";
import { pause } from "../../../platform/testing/wait.ts";
import { AuditedMachine, brief, kindsOf, path } from "./testing/machine.ts";

const key = "customer:ada";
const hourMs = 3_600_000;

/** A node on which eve has read the key, and the time from which everything is recorded. */
async function afterRead(machine = new AuditedMachine()) {
  await machine.start();
  await pause(1000);
  await machine.addRule("customer:*");
  const sinceMs = Date.now();
  await machine.run("eve", [`GET ${key}`]);
  await pause(6000);
  return { machine, sinceMs };
}

function rewrite(machine: AuditedMachine, change: (lines: string[]) => string[]): void {
  const lines = change(machine.text.trimEnd().split("\n"));
  machine.disk.replaceFile(path, Buffer.from(`${lines.join("\n")}\n`));
}

const isAccess = (line: string): boolean => line.includes('"event":"access"');

test("audit who: an untouched log under a full rule has no limit", async () => {
  const { machine, sinceMs } = await afterRead();
  const answer = await machine.who(key, sinceMs);
  expect([brief(answer.accesses), answer.limits]).toEqual([["eve read get ok"], []]);
  expect(kindsOf(await machine.who(key))).toEqual(["log-begins", "no-rule"]);
  expect((await machine.who(key, Date.now())).accesses).toEqual([]);
  expect(machine.lines).toContainEqual(expect.objectContaining({ what: "SearchAuditLog" }));
});

test("audit who: a rule that was away for an instant is reported", async () => {
  const { machine, sinceMs } = await afterRead();
  await machine.run("root", [
    "ACL DELUSER audit:*",
    `GET ${key}`,
    "ACL SETUSER audit:* ~customer:*",
  ]);
  const answer = await machine.who(key, sinceMs);
  expect([brief(answer.accesses), kindsOf(answer)]).toEqual([["eve read get ok"], ["no-rule"]]);
  expect(machine.warnings).toEqual([1]);
});

test("audit who: changes to the rules for other keys are no limit", async () => {
  const { machine, sinceMs } = await afterRead();
  await machine.addRule("order:*");
  await machine.addRule("order:*", { reads: false, writes: false });
  expect(kindsOf(await machine.who(key, sinceMs))).toEqual([]);
  expect(kindsOf(await machine.who("order:1", sinceMs))).toEqual(["no-rule", "no-rule"]);
});

test("audit who: a prefix that has been replaced still covers its time", async () => {
  const { machine, sinceMs } = await afterRead();
  await machine.addRule("cust*");
  await machine.addRule("customer:*", { reads: false, writes: false });
  expect(kindsOf(await machine.who(key, sinceMs))).toEqual([]);
});

test("audit who: changing a rule over and over does not flood the log", {
  tags: "slow",
}, async () => {
  const { machine } = await afterRead();
  const patterns = Array.from({ length: 100 }, (_, n) => `~p${n}`);
  await machine.run("root", [["ACL", "SETUSER", "audit:x", ...patterns]]);
  await pause(600);
  const count = () => machine.lines.filter(({ what }) => what === "audit-rules").length;
  const before = count();
  while (patterns.pop())
    await machine.run("root", [["ACL", "SETUSER", "audit:x", "resetkeys", ...patterns]]);
  for (let n = 0; n < 200; n++)
    await machine.run("root", ["ACL DELUSER audit:*", "ACL SETUSER audit:* ~customer:*"]);
  await machine.log.confirmRun();
  expect(count() - before).toBeLessThan(10);
});

test("audit who: stops are reported, and an unclean one as such", async () => {
  const { machine, sinceMs } = await afterRead();
  await machine.stop();
  await pause(1000);
  await machine.start();
  await pause(1000);
  await machine.kill();
  await pause(1000);
  await machine.start();
  const answer = await machine.who(key, sinceMs);
  expect([kindsOf(answer), answer.isComplete]).toEqual([["stopped", "unclean-stop"], true]);
});

test("audit who: stops without a rule are part of one period", async () => {
  const machine = await new AuditedMachine().start();
  await machine.stop();
  await (await machine.start()).addRule("customer:*");
  expect(kindsOf(await machine.who(key))).toEqual(["log-begins", "no-rule"]);
});

test("audit who: lines stay verified after their key has been retired", async () => {
  const { machine, sinceMs } = await afterRead();
  const { keys } = machine.node;
  const old = keys.keyring().keys.find(({ purpose }) => purpose === "peer");
  await machine.stop();
  await machine.start();
  await machine.node.keys.rotate(fresh(), "peer", 0);
  await machine.node.keys.retire(fresh(), old?.id ?? 0);
  await pause(1000);
  await machine.stop();
  const answer = await (await machine.start()).who(key, sinceMs);
  expect([answer.accesses, answer.isComplete]).toMatchObject([[{ isVerified: true }], true]);
  expect(new Set(machine.lines.map((line) => line.key)).size).toBe(2);
});

const forgeries: Readonly<Record<string, [(lines: string[]) => string[], string[]]>> = {
  "a removed line": [(lines) => lines.filter((line) => !isAccess(line)), ["missing"]],
  "a changed user": [
    (lines) => lines.map((line) => line.replace('"user":"eve"', '"user":"bob"')),
    ["missing", "unverified"],
  ],
  "a removed tag": [
    (lines) => lines.map((line) => line.replace(/"keyTags":\[.*?\]/, '"keyTags":[]')),
    ["missing", "unverified"],
  ],
  "an added line": [
    (lines) => [...lines, withoutChain(lines.find(isAccess) ?? "").replace('"eve"', '"bob"')],
    ["unverified"],
  ],
  "a removed line behind a copy of the first one": [
    (lines) => [...lines.filter((line) => !isAccess(line)), lines[0]],
    ["missing"],
  ],
  "a removed beginning behind a backdated line": [
    (lines) => {
      const { sig: _sig, ...rules } = JSON.parse(
        lines.find((one) => one.includes("ruleTags")) ?? "",
      );
      const time = "1999-01-01T00:00:00.000Z";
      return [JSON.stringify({ ...rules, time, since: time })];
    },
    ["log-begins"],
  ],
  "a repeated line, as after a failed write": [(lines) => [...lines, ...lines.slice(-2)], []],
  "lines that are not JSON objects": [(lines) => [...lines, "{", "null", "7", "[]"], []],
};

test.each(Object.keys(forgeries))("audit who: the signatures judge %s", async (name) => {
  const [forge, kinds] = forgeries[name];
  for (const isRestarted of [false, true]) {
    const { machine, sinceMs } = await afterRead();
    if (isRestarted) await machine.stop();
    rewrite(machine, forge);
    if (isRestarted) await machine.start();
    const answer = await machine.who(key, sinceMs);
    expect(
      kindsOf(answer)
        .filter((kind) => kind !== "stopped")
        .sort(),
    ).toEqual(kinds);
    expect(answer.isComplete).toBe(kinds.every((kind) => kind === "log-begins"));
    expect(answer.accesses.filter(({ user, isVerified }) => user !== "eve" && isVerified)).toEqual(
      [],
    );
  }
});

test("audit who: a removed run is missing", async () => {
  const { machine, sinceMs } = await afterRead();
  await machine.stop();
  await machine.start();
  await machine.run("mallory", [`GET ${key}`]);
  await machine.stop();
  const { run } = machine.lines.at(-1) ?? {};
  rewrite(machine, (lines) => lines.filter((line) => !line.includes(`"run":"${run}"`)));
  await pause(1000);
  expect(kindsOf(await (await machine.start()).who(key, sinceMs))).toContain("missing");
});

test("audit who: dropped events are a gap, and events in memory are reported", async () => {
  const { machine, sinceMs } = await afterRead();
  machine.disk.fail("write", "ENOSPC", 2);
  for (let n = 0; n < 20; n++) machine.log.note({ event: "admin", what: `${n}${"x".repeat(1e5)}` });
  await pause(100);
  expect(kindsOf(await machine.who(key, sinceMs))).toEqual(["unwritten"]);
  await pause(20_000);
  const answer = await machine.who(key, sinceMs);
  expect([kindsOf(answer), answer.isComplete]).toEqual([["gap"], true]);
});

test("audit who: rotated and compressed files are searched", async () => {
  const { machine, sinceMs } = await afterRead();
  const { disk } = machine;
  disk.replaceFile(`${path}.2.gz`, gzipSync(disk.readFile(path)));
  disk.unlink(path);
  await machine.run("ada", [`DEL ${key}`]);
  await pause(6000);
  disk.rename(path, `${path}.1`);
  const answer = await machine.who(key, sinceMs);
  expect([brief(answer.accesses), answer.limits]).toEqual([
    ["ada write del ok", "eve read get ok"],
    [],
  ]);
  // The node's own rotation does not move the files of logrotate.
  disk.rename(`${path}.1`, `${path}.3`);
  disk.replaceFile(
    `${path}.0`,
    Buffer.from(`{"time":"1999-01-01T00:00:00Z","a":"${"x".repeat(99)}"}\n`),
  );
  expect((await machine.who(key, sinceMs)).limits).toEqual([]);
  for (const bytes of [Buffer.from("not gzip"), gzipSync(Buffer.alloc(2 ** 20, "\n"))]) {
    disk.replaceFile(`${path}.2.gz`, bytes);
    expect(kindsOf(await machine.who(key, sinceMs))).toEqual(["not-searched", "log-begins"]);
  }
  disk.rename(`${path}.2.gz`, `${path}.2.xz`);
  expect(kindsOf(await machine.who(key, sinceMs))).toEqual(["not-searched", "log-begins"]);
});

/** Makes the next line start a new file. */
async function rotate(machine: AuditedMachine): Promise<void> {
  const padding = Buffer.from(`${"x".repeat(2 ** 19 - 1)}\n`.repeat(fileBytesMax / 2 ** 19));
  machine.disk.replaceFile(path, Buffer.concat([padding, machine.disk.readFile(path)]));
  machine.log.note({ event: "admin", what: `${Date.now()}` });
  await pause(1000);
}

const oldFiles = ({ disk }: AuditedMachine) => disk.list("/").filter((name) => /\d$/.test(name));

test("audit log: young files are kept, and a start without the option spares most", {
  tags: "slow",
}, async () => {
  const { machine, sinceMs } = await afterRead(
    Object.assign(new AuditedMachine(), { keepMs: 60_000 }),
  );
  machine.disk.capacityBytes = 30 * fileBytesMax;
  for (let n = 0; n < oldFilesMax + 2; n++) await rotate(machine);
  expect(oldFiles(machine)).toHaveLength(oldFilesMax + 2);
  const answer = await machine.who(key, sinceMs);
  expect([brief(answer.accesses), answer.limits]).toEqual([["eve read get ok"], []]);
  await machine.stop();
  await rotate(await Object.assign(machine, { keepMs: undefined }).start());
  expect(oldFiles(machine)).toHaveLength(oldFilesMax + 2);
  await machine.stop();
  await Object.assign(machine, { keepMs: 60_000 }).start();
  await pause(60_000);
  await rotate(machine);
  expect(oldFiles(machine)).toHaveLength(oldFilesMax);
  expect(kindsOf(await machine.who(key, sinceMs))).toEqual(["log-begins", "stopped", "stopped"]);
});

test("audit log: with a rule it takes a tenth of its volume, and reports what it deletes", {
  tags: "slow",
}, async () => {
  const { machine, sinceMs } = await afterRead();
  const { disk } = machine;
  const deletions = () => eventsOf(machine.test).filter((one) => one === "audit-lines-deleted");
  disk.capacityBytes = 70 * fileBytesMax;
  for (let n = 0; n < 6; n++) await rotate(machine);
  expect(brief((await machine.who(key, sinceMs)).accesses)).toEqual(["eve read get ok"]);
  expect(deletions()).toEqual([]);
  await rotate(machine);
  expect([oldFiles(machine).length, deletions().length]).toEqual([6, 1]);
  // The data now needs the room.
  vi.spyOn(disk, "freeBytes").mockReturnValue(fileBytesMax);
  await pause(31_000);
  expect([oldFiles(machine).length, deletions().length]).toEqual([oldFilesMax, 2]);
  expect(machine.log.measures.problem).toBeNull();
});

test("audit log: without a rule it keeps its usual size, and reports nothing", {
  tags: "slow",
}, async () => {
  const machine = await new AuditedMachine().start();
  for (let n = 0; n <= oldFilesMax; n++) await rotate(machine);
  expect([oldFiles(machine).length, eventsOf(machine.test)]).toEqual([oldFilesMax, []]);
});

test("audit who: a node that has left is named, unless its log is given", async () => {
  const fact = { run: "", text: "", fromMs: hourMs, toMs: 2 * hourMs };
  const members = ["node-a", "node-b"].map((nodeId) => ({ ...fact, kind: "member", nodeId }));
  const inquiry = new AuditInquiry(0);
  await inquiry.readNode("node-a", async () => ({ findings: members, cursor: "" }), String);
  expect(inquiry.answer().limits).toMatchObject([{ kind: "former-node", nodeId: "node-b" }]);
  await inquiry.read(() => ({
    findings: [{ ...fact, kind: "run", nodeId: "node-b", text: "1-1" }],
    cursor: "",
  }));
  expect(kindsOf(inquiry.answer())).not.toContain("former-node");
});
