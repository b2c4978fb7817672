// Goal: a late step of a recovery or a founding neither stops nor rewrites a log that is in use.
import { expect, test } from "vitest";
import { EtcdRecovery } from "./recovery.ts";
import { addMember, keys, other } from "./testing/group.ts";
import { changing, checkConditions, deletes, ModelEtcd, puts } from "./testing/model.ts";

const recoveryOn = ({ ports }: ModelEtcd) => new EtcdRecovery(ports.channel, keys, ports);
const document = Buffer.from("own");
const entry = Buffer.from("first");
const otherRecovery = {
  "the log was recovered": puts(keys.keyring),
  "another node has closed the log": puts(keys.lost, "closed foreign"),
};

test("recovery: a loss is reported only for the log that was inspected", () =>
  checkConditions({
    async prepare(etcd) {
      etcd.put(keys.keyring);
      etcd.put(keys.entry(4));
      const recovery = recoveryOn(etcd);
      const seen = await recovery.inspect();
      return () => recovery.reportLoss(seen, 5).then(() => etcd.get(keys.lost) === "5");
    },
    isDecidedEarlier: true,
    rivals: {
      ...otherRecovery,
      "the entry has arrived": puts(keys.entry(5)),
      "a later entry has arrived": puts(keys.entry(9)),
    },
    won: true,
    lost: false,
  }));

test("recovery: a closure starts over if the log has changed, and returns the id in etcd", () =>
  checkConditions({
    async prepare(etcd) {
      etcd.put(keys.keyring);
      etcd.put(keys.lost, "5");
      return async () => `closed ${await recoveryOn(etcd).close()}` === etcd.get(keys.lost);
    },
    rivals: otherRecovery,
    won: true,
    lost: true,
  }));

test("recovery: a closure ends the term and all leases", async () => {
  const etcd = new ModelEtcd();
  addMember(etcd);
  etcd.put(keys.leader, other);
  await recoveryOn(etcd).close();
  const left = [keys.leader, keys.liveness(other), keys.syncedOf(other)];
  expect(left.map((key) => etcd.get(key))).toEqual(["", undefined, undefined]);
});

async function adoption(etcd: ModelEtcd) {
  etcd.put(keys.entry(5), "old");
  const recovery = recoveryOn(etcd);
  const closure = await recovery.close();
  return () => recovery.adopt({ closure, index: 5, entry, document, keepsEarlier: false });
}

test("recovery: a log is adopted only under its own closure", () =>
  checkConditions({
    prepare: adoption,
    isDecidedEarlier: true,
    rivals: {
      "the log is open again": deletes(keys.lost),
      "the log was closed again": puts(keys.lost, "closed foreign"),
    },
    won: true,
    lost: false,
  }));

test("recovery: an adoption whose response is lost counts as done", async () => {
  const etcd = new ModelEtcd();
  const adopt = await adoption(etcd);
  etcd.losesResponse = changing(keys.keyring);
  expect(await etcd.outcomeOf(adopt())).toBe(true);
});

const signsOfUse = {
  "there is a keyring": puts(keys.keyring),
  "the log is marked as lost": puts(keys.lost),
  "there is an entry": puts(keys.entry(9)),
  "a node is running": puts(keys.liveness(other)),
};

test("founding: a node offers itself only to a blank group", () =>
  checkConditions({
    prepare: async (etcd) => () => recoveryOn(etcd).offer("a:1"),
    rivals: signsOfUse,
    won: new Map([["a:1", new ModelEtcd().store.revision + 1]]),
    lost: null,
  }));

test("founding: only a blank group gets a first entry", () =>
  checkConditions({
    prepare: async (etcd) => async () => {
      await recoveryOn(etcd).found(document, entry);
      return etcd.get(keys.entry(1));
    },
    rivals: signsOfUse,
    won: expect.stringContaining("first"),
  }));
