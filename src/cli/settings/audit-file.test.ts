// Goal: the audit log is never appended to another of the node's files.
import { symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { NodeDisk } from "../../platform/disk/disk.ts";
import { testDirectory } from "../../platform/testing/system-calls.ts";
import { checkAuditFile } from "./audit-file.ts";
import { resolveSettings } from "./resolve.ts";

function check(log: string, flags: Record<string, string>, environment = {}): void {
  const file = { name: "/etc/node.conf", text: "include /etc/more.conf\n" };
  const include = (name: string) => [{ name, text: "port 7000\n" }];
  const sources = { flags: { ...flags, "audit-log": log }, environment: {}, file, include };
  checkAuditFile({ disk: new NodeDisk(), environment }, resolveSettings(sources).settings);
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
] as const)("audit log: the file of %s is refused", ([option, log, flags, environment]) => {
  expect(() => check(log, flags, environment)).toThrow(`audit-log and ${option} name the same`);
  check(`${log}.log`, flags, environment);
});

test("audit log: a link to a key is refused, but the operator's own variable is not", () => {
  const [key, link] = ["key", "link"].map((name) => join(testDirectory(), name));
  writeFileSync(key, "");
  symlinkSync(key, link);
  expect(() => check(link, { kek: `file:${key}` })).toThrow("name the same file");
  check(link, {}, { AUDIT_FILE: link });
});
