// Goal: this build opens the data directory, the backup and the cluster of every release, finds
// their data, and can continue them. If this fails, fix the code: users have such files.
// Method: the nodes were killed with writes in the store and in the log. Their clock continues from
// that moment, so the date of the test does not matter.

import { X509Certificate } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import manifest from "../../package.json" with { type: "json" };
import type { Target } from "../../src/backup/read/overview.ts";
import { missingAt } from "../../src/base/feature-level.ts";
import type { Clock } from "../../src/base/ports.ts";
import { credentialsOf } from "../../src/cluster/machines/authority.ts";
import { readMemberFile, verifyMemberFile } from "../../src/cluster/machines/member-file.ts";
import { decodeToken } from "../../src/cluster/machines/token.ts";
import { closeAll, hashOf, inStep, leaderOf } from "../../src/cluster/testing/nodes.ts";
import { checkCertificate } from "../../src/key-management/erasure/certificate.ts";
import { certified } from "../../src/key-management/testing/erasing.ts";
import { restore } from "../../src/node/restore/restore.ts";
import { atTime, BackupRig, replicaOf, shipped } from "../../src/node/restore/testing/rig.ts";
import { SecondSite } from "../../src/node/standby/testing/site.ts";
import { openTestNode, smallOptions, type TestNode } from "../../src/node/testing/harness.ts";
import { systemRandom } from "../../src/platform/crypto/random.ts";
import { MemoryDisk } from "../../src/platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../src/platform/testing/memory-objects.ts";
import { policiesOf } from "../../src/replica/policies.ts";
import { TestQueues } from "../../src/servers/sqs/testing/harness.ts";
import { EtcdCluster } from "../support/etcd.ts";
import { Server, writeKek } from "../support/server.ts";
import { connect } from "./connect.ts";
import { decodeFiles, diskWith } from "./files.ts";
import { FixtureCluster, loadEtcd } from "./fixtures/etcd.ts";
import {
  type BackupFixture,
  type ClusterFixture,
  clockFrom,
  type Database,
  fixtureDeps,
  fixtureFile,
  fixtureKek,
  fixtureOptions,
  keysOf,
  type NodeFixture,
  openFixtureKek,
} from "./fixtures/fixture.ts";
import { etcdDir, type MachineFixture } from "./fixtures/machine.ts";
import { addSample, answersTo, type Contents } from "./fixtures/sample.ts";
import { frozenFiles, readRecording } from "./frozen.ts";

const versions = [...new Set([...frozenFiles().keys()].map(dirname))].filter((one) => one !== ".");
const downtimeMs = 60_000;

/** Leaves the messages visible, so the check can be repeated. */
async function expectContents(node: TestNode, { answers, queues, accessKeys }: Contents) {
  await using client = await connect(node);
  // Search indexes are built in the background.
  await expect.poll(() => answersTo(client, answers)).toEqual(answers);
  const sqs = new TestQueues().serve(node);
  for (const [name, { counts, bodies }] of Object.entries(queues)) {
    expect(await sqs.counts(name), name).toEqual(counts);
    expect(await sqs.bodies(name, { VisibilityTimeout: 0 }), name).toEqual(bodies);
  }
  sqs.service.close();
  for (const [id, secret] of Object.entries(accessKeys))
    expect(node.node.engine.users.accessKeys.get(id)?.secret).toBe(secret);
}

async function expectDatabase(node: TestNode, { contents, keys, erasure }: Database) {
  await expectContents(node, contents);
  expect(new Set(keysOf(node))).toEqual(new Set(keys));
  expect(checkCertificate(erasure.text, [erasure.publicKey]).erasures).toEqual([erasure.id]);
  expect(await certified(node, erasure.id)).toBe(erasure.text);
}

async function open(disk: MemoryDisk, clock: Clock, destination?: MemoryObjects) {
  const deps = { ...fixtureDeps(clock), ...(destination === undefined ? {} : { destination }) };
  const opened = await openTestNode(disk, fixtureOptions, deps);
  onTestFinished(() => opened.node.close());
  return opened;
}

async function openRestored(objects: MemoryObjects, clock: Clock, target: Target) {
  const disk = new MemoryDisk();
  await new BackupRig(objects, openFixtureKek).planned({ target }, (cuts, deps) =>
    restore({ ...smallOptions, cluster: false, cuts }, { ...deps, disk, clock }),
  );
  return open(disk, clock);
}

test("fixtures: the current version has recorded its own", () => {
  expect(versions, "run `npm run fixtures:record`").toContain(manifest.version);
});

describe.each(versions)("fixtures of %s", (version) => {
  const single = readRecording<NodeFixture>(fixtureFile(version, "node"));
  const backup = readRecording<BackupFixture>(fixtureFile(version, "backup"));

  test("the data directory and its backup continue, across a restart", async () => {
    const clock = clockFrom(single.killedMs + downtimeMs);
    const disk = diskWith(single.files);
    const objects = new MemoryObjects(decodeFiles(backup.objects));
    const first = await open(disk, clock, objects);
    await expectDatabase(first, single);
    await first.node.rotate("storage");
    const contents = await addSample(first, "added", single.contents);
    await shipped(first);
    await first.node.close();
    expect(first.alarms.filter((alarm) => alarm.startsWith("backup"))).toEqual([]);
    await expectContents(await open(disk, clock), contents);
    await expectContents(await openRestored(objects, clock, { by: "newest" }), contents);
  });

  test("the backup restores an earlier time and the newest state", async () => {
    const clock = clockFrom(single.killedMs + downtimeMs);
    const objects = new MemoryObjects(decodeFiles(backup.objects));
    const { timeMs, contents } = backup.earlier;
    await expectContents(await openRestored(objects, clock, atTime(timeMs)), contents);
    const newest = await openRestored(objects, clock, { by: "newest" });
    await expectContents(newest, single.contents);
    expect(policiesOf(replicaOf(newest))).toMatchObject(backup.policies ?? {});
  });

  // This node has the real clock, by which the messages in the queues have expired.
  test("the program serves the data directory on a real disk", async () => {
    const server = new Server({ flags: ["--clock", "trusted"] });
    writeKek(server.kek, fixtureKek());
    for (const [path, bytes] of decodeFiles(single.files)) {
      const target = join(server.folder, path);
      mkdirSync(dirname(target), { recursive: true, mode: 0o700 });
      writeFileSync(target, bytes, { mode: 0o600 });
    }
    expect(await server.run("verify")).toMatchObject({ status: 0 });
    const client = await (await server.start()).client();
    const { answers } = single.contents;
    await expect.poll(() => answersTo(client, answers)).toEqual(answers);
    expect(await client.call("INCR", "stored:counter")).toBe(43);
    const isOld = missingAt(single.level ?? 1).length > 0;
    expect((await server.run("health")).output.includes("[old-feature-level]")).toBe(isOld);
    client.close();
    expect(await server.stop()).toMatchObject({ status: 0 });
  });

  test("the cluster continues, and a new node can join it", { tags: "etcd" }, async () => {
    const fixture = readRecording<ClusterFixture>(fixtureFile(version, "cluster"));
    const etcd = await EtcdCluster.start({ flags: ["--unsafe-no-fsync"] });
    await loadEtcd(etcd.endpoints, fixture.etcd);
    const clock = clockFrom(fixture.killedMs + downtimeMs);
    const cluster = new FixtureCluster(etcd.endpoints, clock);
    const names = Object.keys(fixture.nodes);
    for (const name of names) cluster.disks.set(name, diskWith(fixture.nodes[name]));
    const openAll = (all: string[]): Promise<TestNode[]> =>
      Promise.all(all.map((name) => cluster.open(name, fixtureOptions, fixtureDeps(clock))));

    let nodes = await openAll(names);
    onTestFinished(() => closeAll(nodes).finally(() => etcd.stop()));
    const leader = await leaderOf(nodes);
    await expectDatabase(leader, fixture);
    const contents = await addSample(leader, "added", fixture.contents);
    await closeAll(nodes);

    nodes = await openAll([...names, "new"]);
    await expectContents(await leaderOf(nodes), contents);
    await inStep(nodes);
    expect(new Set(nodes.map(hashOf)).size).toBe(1);
    for (const { node } of nodes)
      expect(node.status().clientMode).toBe(fixture.clientMode ?? "cluster");
  });
});

test.each(versions.filter((version) => !/^1\.0\.0-rc\.[123]$/.test(version)))(
  "fixtures: the standby of %s can be promoted, with or without its backup",
  async (version) => {
    const { killedMs, contents } = readRecording<NodeFixture>(fixtureFile(version, "node"));
    const { objects, standby = [] } = readRecording<BackupFixture>(fixtureFile(version, "backup"));
    for (const hasBackup of [true, false]) {
      const clock = clockFrom(killedMs + 10 * downtimeMs);
      const site = new SecondSite(decodeFiles(hasBackup ? objects : []), openFixtureKek);
      site.disk = diskWith(standby);
      site.deps = { clock };
      await site.promote(hasBackup ? "live-primary" : "no-backup");
      await expectContents(await open(site.disk, clock), contents);
    }
  },
);

test.each(versions.filter((version) => version !== "1.0.0-rc.1"))(
  "fixtures: the member file, the certificate and the join token of %s stay valid",
  async (version) => {
    const fixture = readRecording<MachineFixture>(fixtureFile(version, "machine"));
    const found = readMemberFile(diskWith(fixture.files), etcdDir)!;
    expect(found.file).toEqual(fixture.file);
    const secret = await verifyMemberFile(found, [await openFixtureKek()]);
    const { ca } = credentialsOf({ file: found.file, secret }, systemRandom);
    const trusted = ca.split(/(?=-----BEGIN)/).map((pem) => new X509Certificate(pem));
    for (const [n, pem] of [fixture.certificate, fixture.formerCertificate ?? []]
      .flat()
      .entries()) {
      const certificate = new X509Certificate(pem);
      expect(certificate.checkIssued(trusted[n])).toBe(true);
      expect(certificate.verify(trusted[n].publicKey)).toBe(true);
    }
    expect(decodeToken(fixture.token.text)).toEqual(fixture.token.decoded);
  },
);
