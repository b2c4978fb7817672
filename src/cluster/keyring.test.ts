// Goal: the leader repairs the keyring document in etcd, but never replaces a valid newer one.
// Method: a leader in memory, and a second publisher whose clock the test advances.
// @module-tag virtual-time
import { expect, onTestFinished, test } from "vitest";
import { movableClock, replicaOf } from "../backup/write/testing/rig.ts";
import { encodeDocument } from "./document.ts";
import { KeyringPublisher } from "./keyring.ts";
import { TestCluster } from "./testing/nodes.ts";

test("keyring: a missing, forged or old document is rewritten, and a newer one stays", async () => {
  const cluster = new TestCluster();
  const { storage } = cluster;
  const leader = await cluster.open("a");
  onTestFinished(() => leader.node.close());
  const { node } = replicaOf(leader);
  const root = storage.connect();
  const { clock, pass } = movableClock();
  const publisher = new KeyringPublisher(root, { ...node, clock });
  const afterCheck = async (planted: Buffer | null): Promise<Buffer | null> => {
    storage.document = planted;
    pass(1000);
    await publisher.publish();
    return storage.document;
  };
  const { document } = node.keeper;
  const at = (appliedIndex: number) =>
    encodeDocument({ ...document, appliedIndex }, root.place, node);
  const newer = at(1000);
  const forged = Buffer.from(newer.toString().replace("1000", "2000"));
  for (const planted of [null, forged, at(0)])
    expect(await afterCheck(planted)).toEqual(at(document.appliedIndex));
  expect(await afterCheck(newer)).toEqual(newer);
});
