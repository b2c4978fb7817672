// Goal: a redis.conf means what it means to Redis. Each line works, is reported, or is refused.
import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { checkSettings } from "../cli/settings/check.ts";
import { rewritten } from "../cli/settings/rewrite.ts";
import { bytesOf, quoted, wordsIn } from "./file.ts";
import { resolveSettings } from "./resolve.ts";

function read(
  text: string,
  flags: Record<string, string> = {},
  files: Record<string, string> = {},
) {
  const include = (name: string) => [{ name, text: files[name] }];
  const file = { name: "f", text };
  const { settings } = resolveSettings({ flags, environment: {}, file, include });
  checkSettings(settings);
  return settings;
}

const parameters = (text: string) => Object.fromEntries(read(text).file.parameters);
const sha256 = (text: string) => createHash("sha256").update(text, "latin1").digest("hex");

test("file: quotes, units, case, old names and repeated lines are those of Redis", () => {
  const text = `MaxMemory 1GB\r\n\tmaxmemory-policy ALLKEYS-LRU\nport 1\nport 2
requirepass "a \\"b\\"\\xc3\\xa9"\ntls-ca-cert-file 'it\\'s'
tls-port 1\ntls-cert-file c\ntls-key-file k`;
  expect(read(text)).toMatchObject({
    maxmemory: 2 ** 30,
    "maxmemory-policy": "allkeys-lru",
    port: 2,
    requirepass: 'a "b"é',
    "tls-ca": "it's",
  });
  const repeated = `save 1 1\nsave ""\nsave 900 1\nsave 60 5\nmin-slaves-to-write 2\nhz 5\nhz 6
client-output-buffer-limit normal 0 0 0\nclient-output-buffer-limit pubsub 1mb 0 0
commandlog-execution-slower-than -1\nshutdown-on-sigint nosave now\nhash-max-ziplist-value 1kb`;
  expect(parameters(repeated)).toEqual({
    save: "900 1 60 5",
    "min-replicas-to-write": "2",
    hz: "6",
    "hash-max-listpack-value": "1024",
    "client-output-buffer-limit": "normal 0 0 0 pubsub 1mb 0 0",
    "slowlog-log-slower-than": "-1",
    "shutdown-on-sigint": "nosave now",
  });
});

test("file: an included file counts at the place of its line", () => {
  const files = { a: "port 2\ntimeout 2\ninclude b", b: "maxclients 3", c: "include c" };
  const found = read("port 1\ninclude a\ntimeout 1", {}, files);
  expect(found).toMatchObject({ port: 2, timeout: 1, maxclients: 3 });
  expect(() => read("include c", {}, files)).toThrow("c:1: the files include each other");
});

test("file: the data lies below dir, and relative paths begin there", () => {
  expect(read("aclfile u.acl\ndir /r")).toMatchObject({
    "data-dir": "/r/data",
    aclfile: "/r/u.acl",
  });
  expect(read("dir ./")["data-dir"]).toBe("data");
  expect(read("dir /r\ndata-dir /d")["data-dir"]).toBe("/d");
});

test("file: lines without effect are listed, also those that a flag overrides", () => {
  const text = "appendonly no\nappendfsync always\nhz 9\ndaemonize yes\nport 1\ndir /r\ntimeout 1";
  const { withoutEffect } = read(text, { port: "2", "data-dir": "/d" }).file;
  expect(withoutEffect.map(({ name, origin }) => `${origin} ${name}`)).toEqual([
    "f:1 appendonly",
    "f:3 hz",
    "f:4 daemonize",
    "f:5 port (--port overrides it)",
    "f:6 dir (--data-dir overrides it)",
  ]);
});

test.each([
  ['rename-command config|set "secret"', "ACL rule"],
  ['rename-command secret ""', "no such command"],
  ['rename-command SQS "secret"', "no such command"],
  ["rename-command secret", "its new name"],
  ['rename-command KEYS "a secret"', "without spaces"],
  ["rename-command KEYS GET", "already has the new name"],
  ["replicaof secret 6379", "strongroom import"],
  ["slaveof secret 6379", "strongroom import"],
  ["loadmodule /secret.so", "modules cannot be loaded"],
  ["tls-ca-cert-dir /secret", "tls-ca-cert-file"],
  ["tls-cluster yes", "Remove the setting"],
  ["maxmemory-clients 1gb", "client-output-buffer-limit"],
  ["socket-mark-id 1", "firewall"],
  ["cluster-enabled yes", "not part of a cluster"],
  [
    "tls-auth-clients yes\ntls-port 1\ntls-cert-file c\ntls-key-file k",
    "no certificate is checked",
  ],
  ["requirepass my secret", "takes one value"],
  ["masterauth my secret", "takes one value"],
  ["slowlog-max-len secret", "integer"],
  ["client-output-buffer-limit secret 0 0 0", "Invalid client class"],
  ['user a "~secret allkeys"', "spaces"],
  ["secret 1", "unknown setting"],
  ["constructor 1", "unknown setting"],
])("file: %j is refused with its place and advice, and without its value", (text, advice) => {
  expect(() => read(text)).toThrow(new RegExp(`^(?!.*secret).*f:1: .*${advice}`));
});

test("file: lines that ask for no more than the node gives are accepted", () => {
  const text = 'replicaof no one\ntls-protocols "TLSv1.2 TLSv1.3"\nappendonly yes';
  expect(read(text).file.withoutEffect).toEqual([]);
});

test.each([
  ['tls-protocols "TLSv1.1 TLSv1.2"', "Remove older versions"],
  ["tls-ciphers AES256-SHA:DHE-RSA-AES256-GCM-SHA384", "includes ECDHE"],
  ["tls-ciphers HIGH:@SECLEVEL=0", "remove @SECLEVEL"],
  ["tls-ciphersuites TLS_AES_128_CCM_8_SHA256", "must include one of TLS_AES_256_GCM_SHA384"],
])("file: %j would weaken TLS, and is refused with advice", (text, advice) => {
  expect(() => read(text)).toThrow(advice);
});

test("file: the TLS lines of a hardened server work, or are reported as having no effect", () => {
  const working = ["tls-protocols TLSv1.3", 'tls-ciphers ""', "tls-session-caching no"];
  const unused = ["tls-dh-params-file f", "tls-replication yes", "tls-client-key-file-pass p"];
  const { file } = read([...working, ...unused].join("\n"));
  expect(file.withoutEffect.map(({ name }) => name)).toEqual(unused.map((l) => l.split(" ")[0]));
});

test("file: user lines keep only the digests of their passwords, and exclude an ACL file", () => {
  const line = 'user app on ">a b" "(+get ~x)" ~*';
  expect(read(line).file.users).toBe(`user app on #${sha256("a b")} (+get ~x) ~*\n`);
  expect(() => read(`${line}\naclfile /a`)).toThrow("mutually exclusive");
});

test("file: the last password counts, in plaintext or as a digest, and a flag overrides it", () => {
  const plain = "requirepass a";
  const hashed = `requirepass-digest ${sha256("b")}`;
  const of = (text: string, flags = {}) => {
    const { requirepass, file } = read(text, flags);
    return [requirepass, file.passwordDigest];
  };
  expect(of(`${plain}\n${hashed}`)).toEqual([undefined, sha256("b")]);
  expect(of(`${hashed}\n${plain}`)).toEqual(["a", undefined]);
  expect(of(`${plain}\nuser default on >a >b`)).toEqual([undefined, undefined]);
  for (const rules of [">a", "nopass", ">b nopass"])
    expect(of(`${plain}\nuser default on ${rules}`)).toEqual(["a", undefined]);
  expect(of(`${hashed}\nuser default on >c`)).toEqual([undefined, undefined]);
  const included = read(`include u\n${hashed}`, {}, { u: "user default on >c" });
  expect(included.file.passwordDigest).toBe(sha256("b"));
  expect(of(hashed, { requirepass: "c" })).toEqual(["c", undefined]);
  expect(of('requirepass "\\xff"')).toEqual([undefined, sha256("\xff")]);
});

test("rewrite: a value with any bytes stays one word of one line", () => {
  const all = String.fromCharCode(...Array.from({ length: 256 }, (_, byte) => byte));
  for (const word of [all, "", "a\nkek env:X", "\\", "'", ...all])
    expect(wordsIn(`name ${quoted(word)}`, "f")).toEqual(["name", word]);
});

test("rewrite: comments, other lines and their order stay", () => {
  const before = "# \xe9\nhz 1\n\nlua-time-limit 1\nkek env:A\nHZ 2\n# hz 3\nrequirepass old";
  const changes = new Map([
    ["hz", "7"],
    ["busy-reply-threshold", "8"],
    ["timeout", "9"],
    ["requirepass-digest", sha256("new")],
  ]);
  const after = rewritten(before, "f", changes);
  expect(after).toBe(`# \xe9\nhz 7\n\nbusy-reply-threshold 8\nkek env:A\n# hz 3
requirepass-digest ${sha256("new")}\n# Generated by CONFIG REWRITE\ntimeout 9\n`);
  expect(rewritten(after, "f", changes)).toBe(after);
});

test("rewrite: an included file does not override the new values", () => {
  const changes = new Map(Object.entries({ timeout: "9", save: "1 1", "requirepass-digest": "" }));
  const after = rewritten("timeout 1\ninclude a\n", "f", changes);
  const found = read(after, {}, { a: "timeout 2\nsave 5 5\nrequirepass old" });
  expect(found).toMatchObject({ timeout: 9, requirepass: undefined });
  expect(found.file.parameters.get("save")).toBe("1 1");
});

test("rewrite: a file in JSON stays JSON", () => {
  const before = bytesOf(
    '{"node-id":"é","timeout":1,"tls-ca":"a","tls-port":1,"tls-cert":"c","tls-key":"k"}',
  );
  const after = rewritten(
    before,
    "f",
    new Map([
      ["timeout", "9"],
      ["tls-ca-cert-file", "/b"],
    ]),
  );
  expect(read(after)).toMatchObject({ "node-id": "é", timeout: 9, "tls-ca": "/b" });
});

test("rewrite: users with any patterns replace the user lines, in both formats", () => {
  const users = `user a on #${sha256("a")} ~"\xff' (~b\\ +get)\nuser b off\n`;
  for (const before of ["user c on\nhz 5\nuser a off\n", '{"user":["c on"]}'])
    expect(read(rewritten(before, "f", new Map([["user", users]]))).file.users).toBe(users);
});

test("file: only the flag turns on appendfsync everysec, and only for a single node", () => {
  const outcome = (text: string, flags = {}) => {
    const { appendfsync, file } = read(text, flags);
    return [appendfsync, ...file.withoutEffect.map(({ name }) => name)].join(" ");
  };
  const flag = { appendfsync: "everysec" };
  expect(outcome("appendfsync everysec")).toBe("always appendfsync");
  expect(outcome("appendfsync no")).toBe("always appendfsync");
  expect(outcome("appendfsync always", flag)).toBe("everysec appendfsync");
  expect(outcome("appendfsync EverySec", flag)).toBe("everysec");
  expect(() => read("etcd http://127.0.0.1:1", flag)).toThrow("only for a single node");
  const environment = { STRONGROOM_APPENDFSYNC: "everysec" };
  expect(() => resolveSettings({ flags: {}, environment })).toThrow("only the flag");
});

test("file: rename-command lines apply in order", () => {
  const lines = ["GET tmp", "SET GET", "TMP set", 'KEYS ""', 'keys ""', "DEL x", "x del"];
  const { renames } = read(lines.map((line) => `rename-command ${line}`).join("\n")).file;
  const called = ["get", "set", "tmp", "keys", "del", "x"];
  const originals = ["set", "get", "tmp", "", "del", "x"];
  expect(called.map((name) => renames.originalOf(name))).toEqual(originals);
  expect(() => read('rename-command KEYS ""\nrename-command KEYS k')).toThrow("no such command");
});
