// Goal: a node never joins a running group of another protocol version, and nothing else stops it.
import { createHmac } from "node:crypto";
import { expect, test, vi } from "vitest";
import type { LogIndex } from "../../../../base/brand.ts";
import type { LivenessKeys } from "../../cluster-log.ts";
import { encodeLiveness } from "../format/liveness.ts";
import type { EtcdLog } from "../log.ts";
import { openEtcdRoot } from "../open.ts";
import { keys, other, own, self } from "../testing/group.ts";
import { ModelEtcd } from "../testing/model.ts";
import { GroupView } from "./view.ts";

const validMs = 2000;
const oldKey = keys.liveness(other);
const record = { ...self, nodeId: "old", validMs, clockMs: 0 };

function keysWith(secret: string): LivenessKeys {
  const tagOf = (text: Buffer) => createHmac("sha256", secret).update(text).digest();
  return {
    sign: (text) => ({ keyId: 1, tag: tagOf(text) }),
    isValid: (text, { tag }) => tag.equals(tagOf(text)),
    report: vi.fn(),
  };
}

const oldValue = (secret = "secret") =>
  encodeLiveness(oldKey, { ...record, protocol: undefined }, keysWith(secret));

function group() {
  const etcd = new ModelEtcd();
  etcd.put(keys.entry(1), "\0entry");
  const signer = keysWith("secret");
  const root = openEtcdRoot({ ...etcd.ports, root: "/test/0" });
  const open = () => etcd.outcomeOf(root.openLog(self, signer)) as Promise<EtcdLog>;
  const lead = (log: EtcdLog) => etcd.outcomeOf(Array.fromAsync(log.follow(2 as LogIndex)));
  const keepRenewing = async (key: Buffer, value: Buffer): Promise<void> => {
    for (; ; await etcd.time.scheduler.delay(validMs / 4)) etcd.put(key, value);
  };
  return { etcd, signer, open, lead, keepRenewing };
}

test.for([other, ""])(
  "protocol: a running old group with leader '%s' is left alone",
  async (id) => {
    const { etcd, open, keepRenewing } = group();
    void keepRenewing(oldKey, oldValue());
    etcd.put(keys.leader, id);
    const kinds = new Set<string>();
    etcd.before = ({ success }) => success.map(({ kind }) => kinds.add(kind));
    expect(await open()).toBe("CLUSTER_VERSIONS_MIXED");
    await etcd.time.advance(validMs);
    expect([...kinds]).toEqual(["get"]);
  },
);

test("protocol: a killed old leader delays the start by its lease, without an alarm", async () => {
  const { etcd, signer, open, lead } = group();
  etcd.put(oldKey, oldValue());
  etcd.put(keys.leader, other);
  const log = await open();
  await lead(log);
  expect(log.mayAppend).toBe(true);
  expect(Math.floor(etcd.time.clock.nowMs() / validMs)).toBe(1);
  expect(signer.report).not.toHaveBeenCalled();
});

test("protocol: a forged record does not prevent a start", async () => {
  const { open, keepRenewing } = group();
  void keepRenewing(oldKey, oldValue("guess"));
  expect((await open()).members).toHaveLength(1);
});

test("protocol: an old node beside a new leader is no member, and prevents no start", async () => {
  const { etcd, open, keepRenewing } = group();
  const leader = "cc".repeat(16);
  const key = keys.liveness(leader);
  void keepRenewing(key, encodeLiveness(key, { ...record, nodeId: "c" }, keysWith("secret")));
  void keepRenewing(oldKey, oldValue());
  etcd.put(keys.leader, leader);
  expect((await open()).members.map(({ nodeId }) => nodeId)).toEqual(["a", "c"]);
});

test("protocol: an old node that starts later is reported, and the leader stays", async () => {
  const { etcd, signer, open, lead, keepRenewing } = group();
  const log = await open();
  await lead(log);
  void keepRenewing(oldKey, oldValue());
  for (let n = 0; n < 3; n++) {
    await etcd.time.advance(validMs / 4);
    await etcd.outcomeOf(log.refresh());
  }
  expect(vi.mocked(signer.report).mock.lastCall).toMatchObject([
    { code: "CLUSTER_VERSIONS_MIXED" },
  ]);
  expect([etcd.get(keys.leader), log.mayAppend, log.members.length]).toEqual([own, true, 1]);
});

test("protocol: an old node of another group is reported while it runs, and gets redirects", () => {
  const { etcd, signer } = group();
  const view = new GroupView(etcd.time.clock, { incarnation: "" }, signer, { isOtherGroup: true });
  const read = (modRevision: number): void =>
    view.livenessChanged({ key: oldKey, value: oldValue(), createRevision: 1, modRevision }, false);
  for (const revision of [1, 2, 2]) read(revision);
  expect(signer.report).not.toHaveBeenCalled();
  read(3);
  expect(vi.mocked(signer.report).mock.calls).toMatchObject([[{ code: "CLUSTER_VERSIONS_MIXED" }]]);
  expect(view.members).toHaveLength(1);
});
