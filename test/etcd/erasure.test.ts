// Goal: after a cycle and the replacement of the KEK, nothing in etcd's files opens a retired key.
// Method: a node on a real etcd. The test tries both KEKs on every wrapped key in etcd's files, as
// bytes and as base64. The old KEK must open the retired keys, or the search would prove nothing.
// @module-tag etcd
import { createDecipheriv } from "node:crypto";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { wrapBinding } from "../../src/control/deks.ts";
import { certified, erase } from "../../src/key-management/testing/erasing.ts";
import { fresh } from "../../src/node/testing/harness.ts";
import type { KeyInfo } from "../../src/replica/api/key-api.ts";
import { EtcdCluster } from "../support/etcd.ts";
import { EtcdNodes } from "../support/etcd-nodes.ts";
import { temporaryFolder, writeKek } from "../support/server.ts";

const wrapBytes = 60;

/**
 * Each wrapped key follows the id of its KEK: in a log entry after its length, in a document as
 * text.
 */
function wrappedKeysIn(folder: string): Buffer[] {
  const paths = readdirSync(folder, { recursive: true, encoding: "utf8" }).map((name) =>
    join(folder, name),
  );
  const wrappedKeys = new Map<string, Buffer>();
  for (const path of paths.filter((one) => statSync(one).isFile())) {
    const bytes = readFileSync(path);
    for (let at = bytes.indexOf("local:"); at >= 0; at = bytes.indexOf("local:", at + 1)) {
      const rest = bytes.subarray(at + 22, at + 200);
      const text = /[A-Za-z0-9+/]{80}/.exec(rest.toString("latin1"))?.[0] ?? "";
      for (const wrap of [rest.subarray(2, 2 + wrapBytes), Buffer.from(text, "base64")])
        if (wrap.length === wrapBytes) wrappedKeys.set(wrap.toString("hex"), Buffer.from(wrap));
    }
  }
  return [...wrappedKeys.values()];
}

function opens(kek: Buffer, wrap: Buffer, binding: Buffer): boolean {
  const decipher = createDecipheriv("aes-256-gcm", kek, wrap.subarray(0, 12));
  decipher.setAAD(binding).setAuthTag(wrap.subarray(44)).update(wrap.subarray(12, 44));
  try {
    return decipher.final().length === 0;
  } catch {
    return false;
  }
}

test("erasure: with the new KEK, etcd's files open no retired key", async () => {
  const etcd = await EtcdCluster.start();
  const [oldPath, newPath] = ["old", "new"].map((name) => join(temporaryFolder(), name));
  const oldKek = writeKek(oldPath);
  const newKek = writeKek(newPath);
  const node = await new EtcdNodes(etcd).open("a", { keks: [`file:${oldPath}`] });
  const { keys } = node.node;
  await node.node.rotate("log");
  await node.run("set", "tenant:1", "secret");
  const [statement] = JSON.parse(await certified(node, await erase(node, "tenant:"))).groups;
  expect(statement.unchecked.join()).toContain("etcd");
  await keys.configureKeks([`file:${oldPath}`, `file:${newPath}`]);
  expect(statement.keksToDestroy).toHaveLength(1);
  await keys.replaceKek(fresh(), statement.keksToDestroy[0], `file:${newPath}`);
  const { keys: all, clusterId } = keys.keyring();
  await node.node.close();
  await etcd.stop();
  const wrappedKeys = wrappedKeysIn(etcd.folder);
  const openedBy = (kek: Buffer, state: KeyInfo["state"]): number[] =>
    all
      .filter((key) => key.state === state)
      .filter(({ id, purpose }) =>
        wrappedKeys.some((wrap) =>
          opens(kek, wrap, wrapBinding(Buffer.from(clusterId, "hex"), purpose, id)),
        ),
      )
      .map(({ id }) => id);
  expect(openedBy(oldKek, "retired")).toEqual(statement.retiredKeys);
  expect(openedBy(newKek, "active")).toHaveLength(4);
  expect(openedBy(newKek, "retired")).toEqual([]);
});
