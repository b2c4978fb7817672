// Goal: a slow node never overwrites what another node has written to the directory since.
import { test, vi } from "vitest";
import type { LivenessKeys } from "../../cluster-log.ts";
import { ClusterKeys } from "../format/keys.ts";
import { encodeLiveness } from "../format/liveness.ts";
import { keys, other, own, self } from "../testing/group.ts";
import { changing, checkConditions, ModelEtcd, puts } from "../testing/model.ts";
import { EtcdDirectory } from "./directory.ts";

const cluster = new ClusterKeys("/test");
const copied = cluster.copyOf(0);
const livenessKeys: LivenessKeys = {
  sign: () => ({ keyId: 1, tag: Buffer.alloc(32) }),
  isValid: () => true,
  report: () => {},
};

/** The home has a leader and a document, and up-to-date copies of both. */
function directoryOn(home: ModelEtcd, separate?: ModelEtcd) {
  for (const place of [keys, copied]) {
    home.put(place.keyring, "old");
    home.put(place.leader, own);
  }
  const published = vi.fn();
  const directory = new EtcdDirectory(
    { ...home.ports, directory: separate?.servers, root: "/test", group: 0, count: 2 },
    { pauseMs: () => 60_000, missing: () => [], contestant: () => null, published },
  );
  directory.trust = {
    permit: async () => ({ document: true, leader: true }),
    supersedes: () => true,
    livenessKeys,
    conflict: null,
    foundingCount: 2,
    removed: [1],
    report: () => {},
  };
  return { directory, published };
}

const newerDocument = { "a newer document was copied": puts(copied.keyring, "newer") };

test("directory: slots are published only over the keys that were read", () =>
  checkConditions({
    async prepare(etcd) {
      const { directory, published } = directoryOn(etcd);
      return async () => {
        directory.publish("0-9", own);
        await directory.copy();
        return published.mock.calls.length;
      };
    },
    rivals: {
      ...newerDocument,
      "another leader was copied": puts(copied.leader, other),
      "other slots were published": puts(cluster.slotsOf(0)),
      "another home was published": puts(cluster.homeOf(0)),
      "the groups were counted": puts(cluster.count),
      "the removal was marked": puts(cluster.removalOf(1)),
    },
    won: 1,
    lost: 0,
  }));

test("directory: liveness records are copied and deleted only as they were read", () =>
  checkConditions({
    async prepare(etcd) {
      const { directory } = directoryOn(etcd);
      const renew = (key: Buffer, clockMs: number) =>
        etcd.put(key, encodeLiveness(key, { ...self, validMs: 2000, clockMs }, livenessKeys));
      for (const name of [own, other]) renew(keys.liveness(name), 1);
      await directory.copy();
      renew(keys.liveness(own), 2);
      etcd.put(keys.liveness(other), null);
      return () => directory.copy();
    },
    rivals: {
      ...newerDocument,
      "a later renewal was copied": puts(copied.liveness(own)),
      "the deleted record was renewed elsewhere": puts(copied.liveness(other)),
    },
  }));

test("directory: the document in a former directory never goes back", () =>
  checkConditions({
    async prepare(etcd) {
      const { directory } = directoryOn(etcd, new ModelEtcd());
      etcd.put(keys.keyring, "new");
      return () => directory.copy().then(() => etcd.get(copied.keyring));
    },
    target: changing(copied.keyring),
    rivals: newerDocument,
    won: "new",
    lost: "newer",
  }));

test("directory: the first number of groups wins", () =>
  checkConditions({
    prepare: async (etcd) => () => directoryOn(etcd).directory.recordCount(),
    rivals: { "another node was first": puts(cluster.count, "5") },
    won: 2,
    lost: 5,
  }));

test("directory: slots are claimed only if no claim has changed since the comparison", () =>
  checkConditions({
    async prepare(etcd) {
      const { directory } = directoryOn(etcd);
      etcd.put(cluster.slotsOf(1), "10-19");
      return () => directory.claimSlots(() => "0-9");
    },
    rivals: {
      "a group has changed its slots": puts(cluster.slotsOf(1), "0-19"),
      "a new group has claimed slots": puts(cluster.slotsOf(2), "0-9"),
    },
    won: true,
    lost: false,
  }));
