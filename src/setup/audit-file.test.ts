// Goal: the audit log is never appended to another of the node's files.
import { symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { testDirectory } from "../platform/testing/system-calls.ts";
import { systemVolumes } from "../platform/volumes/volumes.ts";
import { checkAuditFile } from "./audit-file.ts";
import { resolveSettings } from "./resolve.ts";

function check(log: string, flags: Record<string, string>, environment = {}): Promise<void> {
  const file = { name: "/etc/node.conf", text: "include /etc/more.conf\n" };
  const include = (name: string) => [{ name, text: "port 7000\n" }];
  const sources = { flags: { ...flags, "audit-log": log }, environment: {}, file, include };
  return checkAuditFile({ volumes: systemVolumes, environment }, resolveSettings(sources).settings);
}

test.for([
  ["kek", "/a/b", { kek: "file:/a/../a/b" }, {}],
  ["kek", "/a/b", { kek: "vault:https://vault/transit/keys/k?token-file=/a/b" }, {}],
  ["kek", "/a/b", { kek: "pkcs11:object=k?module-path=/m&pin-source=file:/a/b" }, {}],
  ["kek", "/a/b", { kek: "env:KEY" }, { KEY_FILE: "/a/b" }],
  ["tls-key", "/a/b", { "tls-key": "/a/b" }, {}],
  ["aclfile", "/a/b", { aclfile: "/a/b" }, {}],
  ["VAULT_CLIENT_KEY", "/a/b", {}, { VAULT_CLIENT_KEY: "/a/b" }],
  ["config", "/etc/node.conf", {}, {}],
  ["config", "/etc/more.conf", {}, {}],
] as const)("audit log: the file of %s is refused", async ([option, log, flags, environment]) => {
  await expect(check(log, flags, environment)).rejects.toThrow(
    `audit-log and ${option} name the same`,
  );
  await check(`${log}.log`, flags, environment);
});

test("audit log: a link to a key is refused, but the operator's own variable is not", async () => {
  const [key, link] = ["key", "link"].map((name) => join(testDirectory(), name));
  writeFileSync(key, "");
  symlinkSync(key, link);
  await expect(check(link, { kek: `file:${key}` })).rejects.toThrow("name the same file");
  await check(link, {}, { AUDIT_FILE: link });
});

test("audit log: the folders of the nodes are refused, unlike the rest of the state", async () => {
  const flags = { "state-dir": "/a/state" };
  await expect(check("/a/state/nodes/x/data.json", flags)).rejects.toThrow("the node's own files");
  await check("/a/state/nodes.jsonl", flags);
});
