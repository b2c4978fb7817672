// Goal: every alarm of the table reaches `health` and the metric that the alert rules select, even
// if it is raised only once before anybody looks, and ends as its row says.
// Method: raise each alarm in a real node. A cause is either a job that really fails, or a change
// to the node's facts. `metrics/alerts.test.ts` continues from the metric to the alerts.
// @module-tag virtual-time
// @module-tag slow
import { expect, onTestFinished, test } from "vitest";
import { movableClock, replicaOf } from "../../../backup/write/testing/rig.ts";
import { type AlarmEvent, alarmEvents, alarmTable } from "../../../base/alarm.ts";
import { StrongroomError } from "../../../base/errors.ts";
import { closeAll, TestCluster } from "../../../cluster/testing/nodes.ts";
import { openTestNode } from "../../../node/testing/harness.ts";
import { MemoryDisk } from "../../../platform/testing/memory-disk.ts";
import { until } from "../../../platform/testing/wait.ts";
import type { NodeStatus } from "../../../replica/api/api.ts";
import type { KekInfo } from "../../../replica/api/key-api.ts";
import type { AdminBackend } from "../backend.ts";
import type { Snapshot } from "../metrics/family.ts";
import { families } from "../metrics/page.ts";
import { type Facts, nodeAlarms } from "./alarms.ts";
import { Overview } from "./overview.ts";

type Cause = (facts: Facts) => Facts;

const error = new StrongroomError("PEER_UNREACHABLE");
const node =
  (change: (node: Facts["node"]) => object): Cause =>
  (facts) => ({ ...facts, node: { ...facts.node, ...change(facts.node) } });
const status = (change: Partial<Record<keyof NodeStatus, unknown>>): Cause =>
  node((own) => ({ status: { ...own.status, ...change } }));
const keks =
  (change: (own: KekInfo) => KekInfo[]): Cause =>
  (facts) => ({ ...facts, keyring: { ...facts.keyring, keks: change(facts.keyring.keks[0]) } });
const directory =
  (code: "DIRECTORY_CONFLICT" | "DIRECTORY_UNREACHABLE"): Cause =>
  (facts) => {
    const groups = { own: 0, directory: { problem: new StrongroomError(code) } };
    return { ...facts, groups: groups as Facts["groups"] };
  };
const fails = { healthy: false, reason: error.message };
const incapable = status({ cluster: { incapable: "it waits" } });
const suspended = new StrongroomError("JOB_SUSPENDED").explain();

/** What the checks look for. Any other alarm that ends with its cause must belong to a job. */
const causes: Partial<Record<AlarmEvent, Cause>> = {
  "backup-failed": status({ backup: { state: "current", lagMs: 0, problem: error.message } }),
  "backup-missing": (facts) => ({
    ...facts,
    risks: [{ name: "no-backup", level: "serious", what: "no backup", todo: "add one" }],
  }),
  "directory-conflict": directory("DIRECTORY_CONFLICT"),
  "directory-unreachable": directory("DIRECTORY_UNREACHABLE"),
  "disk-full": node(() => ({ disk: { freeBytes: 0, reserveBytes: 1 } })),
  "erasure-blocked": status({ erasure: { late: false, problem: error.message } }),
  "erasure-late": status({ erasure: { late: true, problem: "" } }),
  halted: status({ state: "halted", haltReason: error.message }),
  "index-memory": node(() => ({ index: { records: 9, recordsMax: 10 } })),
  "job-suspended": node(() => ({ jobFailures: [{ name: "a", problem: suspended, alarm: null }] })),
  "kek-broken": keks((own) => [own, { ...own, ...fails, id: `${own.provider}:` }]),
  "kek-not-configured": keks(() => []),
  "kek-unavailable": incapable,
  "kek-unhealthy": keks((own) => [{ ...own, ...fails }]),
  "kek-wraps-missing": keks((own) => [own, { ...own, id: "test:new" }]),
  "machine-slow": status({ cluster: { speed: { address: "a:1", slowness: "its disk" } } }),
  "registration-waits": incapable,
  "search-document-incomplete": node(({ search }) => ({ search: { ...search, incomplete: 1 } })),
  "search-index-discarded": node(({ search }) => ({ search: { ...search, discarded: 1 } })),
  "search-index-suspended": node(({ search }) => ({ search: { ...search, suspended: 1 } })),
  "store-corrupted": node(() => ({ corruption: [error.message] })),
  "store-stalled": status({ isStoreStalled: true }),
  "volume-stalled": node(() => ({ stalledVolumes: ["/keys"] })),
};
const ofJobs: readonly AlarmEvent[] = [
  ...(["backup-not-shared", "clearing", "etcd-refuses", "group-setup-waits"] as const),
  ...(["kek-renewal-failed", "keyring-not-published", "member-file-failed"] as const),
  "users-differ",
];

function overviewOf(backend: AdminBackend): Overview {
  const overview = new Overview(backend, () => null);
  onTestFinished(() => overview.close());
  return overview;
}

async function open(disk = new MemoryDisk()) {
  const { clock, pass } = movableClock();
  const opened = await openTestNode(disk, {}, { clock });
  onTestFinished(() => opened.node.close());
  const { keys } = opened.node;
  /** The severities with which `health` and the metric show an alarm, or "" if it is not active. */
  const shown = (event: AlarmEvent, cause: Cause = (facts) => facts): string => {
    const own = { node: opened.node.metrics(), keyring: keys.keyring(), risks: [] };
    const facts = cause({ ...own, capability: keys.capability(), audit: null, groups: null });
    const alarms = nodeAlarms(facts).filter((one) => one.event === event);
    for (const { what, todo } of alarms) expect([what, todo]).not.toContain("");
    const gauge = families.find(({ name }) => name === "strongroom_alarm_active");
    const samples = gauge?.collect(facts as Snapshot) ?? [];
    const active = samples.filter(({ labels, value }) => labels.event === event && value > 0);
    const severities = alarms.map(({ isCritical }) => (isCritical ? "critical" : "warning"));
    expect(active.map(({ labels }) => labels.severity)).toEqual(severities);
    return severities.join();
  };
  return { ...opened, disk, replica: replicaOf(opened), pass, shown };
}

test("alarms: each one that is raised once reaches health and the metric, and ends", async () => {
  const { node, replica, pass, shown } = await open();
  for (const event of alarmEvents) {
    const { severity, endedBy } = alarmTable[event];
    expect(shown(event), event).toBe("");
    replica.node.alarm(event, "once");
    const { alarms, inactiveEvents } = await overviewOf(node).health(null);
    expect([...alarms.map((one) => one.event), ...inactiveEvents]).toContain(event);
    const cause = endedBy === "wait" ? status({ state: "waiting" }) : causes[event];
    if (severity === "info") expect([shown(event), alarms], event).toEqual(["", []]);
    else if (!ofJobs.includes(event)) {
      // An operator cannot acknowledge a cause away.
      if (cause !== undefined) node.acknowledgeAlarm(event);
      expect(shown(event, cause), event).toBe(severity);
    }
    // Without its cause, the alarm has passed.
    const hasPassed = cause !== undefined && endedBy !== "time";
    if (hasPassed || ofJobs.includes(event)) expect(alarms, event).toEqual([]);
    pass(600_000);
    expect(shown(event), event).toBe(endedBy === "acknowledgement" ? severity : "");
    node.acknowledgeAlarm(event);
    expect(await overviewOf(node).health(null)).toMatchObject({ alarms: [], inactiveEvents: [] });
  }
});

test("alarms: that of a stuck job is active until the job succeeds", async () => {
  const { replica, pass, shown } = await open();
  let isFailing = true;
  const run = async (): Promise<void> => {
    if (isFailing) throw error;
  };
  const jobs = ofJobs.map((alarm) => replica.jobs.whileServing(alarm, { alarm }, run));
  await until(() => jobs.every((job) => job.failures > 0));
  pass(3_600_000);
  for (const event of ofJobs) expect(shown(event), event).toBe(alarmTable[event].severity);
  isFailing = false;
  await until(() => {
    pass(1000);
    return jobs.every((job) => job.problem === "");
  });
  for (const event of ofJobs) expect(shown(event), event).toBe("");
});

const ofLostData = alarmEvents.filter((one) => alarmTable[one].endedBy === "acknowledgement");

test("alarms: one about lost data survives a power failure until it is acknowledged", async () => {
  const first = await open();
  for (const event of ofLostData) first.replica.node.alarm(event, "a secret");
  const second = await open(first.disk.fork({ kind: "dropped" }));
  second.pass(86_400_000);
  for (const event of ofLostData) expect(second.shown(event)).toBe(alarmTable[event].severity);
  const [acknowledged, ...rest] = ofLostData;
  second.node.acknowledgeAlarm(acknowledged);
  const third = await open(second.disk.fork({ kind: "dropped" }));
  expect(ofLostData.filter((event) => third.shown(event) !== "")).toEqual(rest);
  expect([...third.disk.contents().values()].join()).not.toContain("a secret");
});

test("alarms: a corrupted file is reported once, and does not prevent the start", async () => {
  const first = await open();
  first.replica.node.alarm("entry-skipped", "entry 1");
  const disk = first.disk.fork({ kind: "kept" });
  disk.rot([...disk.contents().keys()].find((path) => path.endsWith("alarms.json")) ?? "", 0, 2);
  const second = await open(disk);
  expect(second.shown("alarms-unrecorded")).toBe("warning");
  await second.node.close();
  expect((await open(disk)).alarms).toEqual([]);
});

test("alarms: any node of a group shows and acknowledges those of the others", async () => {
  const cluster = new TestCluster();
  const nodes = [await cluster.open("a"), await cluster.open("b")];
  onTestFinished(() => closeAll(nodes));
  const [asked] = nodes.map((one) => overviewOf(one.node));
  await until(() => nodes[0].node.cluster?.members.filter(({ alive }) => alive).length === 2);
  replicaOf(nodes[1]).node.alarm("entry-skipped", "entry 1");
  const named = async () => (await asked.health(null)).alarms.filter(({ event }) => event !== "");
  expect(await named()).toMatchObject([{ what: expect.stringMatching(/^node b: skipped/) }]);
  await asked.acknowledge("entry-skipped");
  expect(await named()).toEqual([]);
});

test("alarms: joins, rotations, a failover and a restart leave none active", async () => {
  const cluster = new TestCluster();
  const a = await cluster.open("a");
  const b = await cluster.open("b");
  await a.run("set", "k", "v");
  for (const purpose of ["storage", "log"] as const) await a.node.rotate(purpose);
  const c = await cluster.open("c");
  await a.node.close();
  const nodes = [b, c, await cluster.open("a")];
  onTestFinished(() => closeAll(nodes));
  const [asked] = nodes.map((one) => overviewOf(one.node));
  await until(() => nodes.every(({ node }) => node.status().cluster?.incapable === null));
  expect((await asked.health(null)).alarms.filter(({ event }) => event !== "")).toEqual([]);
});
