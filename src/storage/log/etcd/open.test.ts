// Goal: a node overwrites no keyring document that it has not seen, and deletes no foreign record.
import { expect, test } from "vitest";
import { openEtcdRoot } from "./open.ts";
import { keys, own, self } from "./testing/group.ts";
import { changing, checkConditions, deletes, ModelEtcd, puts, recreates } from "./testing/model.ts";

const rootOn = (etcd: ModelEtcd) => openEtcdRoot({ ...etcd.ports, root: "/test/0" });
const document = Buffer.from("own");

async function replacement(etcd: ModelEtcd) {
  etcd.put(keys.keyring, "seen");
  return () => rootOn(etcd).replaceKeyring(Buffer.from("seen"), document);
}

test("keyring: the first document wins, and the loser gets it", () =>
  checkConditions({
    prepare: async (etcd) => () => rootOn(etcd).createKeyring(document),
    rivals: { "another node was first": puts(keys.keyring, "foreign") },
    won: document,
    lost: Buffer.from("foreign"),
  }));

test("keyring: only the document that was seen is replaced", () =>
  checkConditions({
    prepare: replacement,
    isDecidedEarlier: true,
    rivals: {
      "it has changed": puts(keys.keyring, "foreign"),
      "it is gone": deletes(keys.keyring),
    },
    won: true,
    lost: false,
  }));

test("keyring: a replacement whose response is lost counts as done", async () => {
  const etcd = new ModelEtcd();
  const replace = await replacement(etcd);
  etcd.losesResponse = changing(keys.keyring);
  expect(await etcd.outcomeOf(replace())).toBe(true);
});

test("keyring: a replacement sends only the new document, to fit into a request", async () => {
  const etcd = new ModelEtcd();
  const replace = await replacement(etcd);
  const sent: string[] = [];
  etcd.before = ({ compare }) => sent.push(...compare.map(({ value }) => String(value)));
  expect(await etcd.outcomeOf(replace())).toBe(true);
  expect(sent).toHaveLength(1);
  expect(sent).not.toContain("seen");
});

test("log: a node that stops deletes only the liveness record that it created", () =>
  checkConditions({
    async prepare(etcd) {
      const log = await rootOn(etcd).openLog(self, null);
      await etcd.time.advance(0);
      return () => log.close().then(() => etcd.get(keys.liveness(own)));
    },
    rivals: { "the record was created again": recreates(keys.liveness(own)) },
    lost: expect.any(String),
  }));
