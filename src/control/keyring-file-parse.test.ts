// Goal: the parser alone enforces the type and range of each field, because it runs before the MAC
// can be verified.
import { expect, test } from "vitest";
import { keyringFileText } from "./keyring-file.ts";
import { keyringFileBytesMax, parseKeyringFile } from "./keyring-file-parse.ts";
import { add, clearCluster, clusterAfter, fence, fileOf, key, retire } from "./testing/cluster.ts";

const document = fileOf(clusterAfter(add(4, "log", 2), add(5, "log", 2), fence(5), retire(5)), {
  historyId: "1a".repeat(16),
  replaces: "2b".repeat(16),
  replacedPeerKey: 5001,
  givenUpSlots: "12 0-5,7",
  groups: 1000,
  durableIndex: 9,
  clear: fileOf(clearCluster()).clear,
});
const mac = { keyId: key(1), hmac: "3c".repeat(32) };
const text = keyringFileText(document, mac);
const spare = JSON.parse(text).keys[4];

function parseWith(path: string, change: (value: unknown) => unknown) {
  const json = JSON.parse(text);
  const names = path.split(".");
  const last = names.pop() as string;
  const parent = names.reduce((object, name) => object[name], json);
  parent[last] = change(parent[last]);
  return () => parseKeyringFile(Buffer.from(JSON.stringify(json)));
}

test("parser: every field is read back", () => {
  expect(parseKeyringFile(Buffer.from(keyringFileText(document, mac)))).toEqual({ document, mac });
});

test.each([
  "node_id",
  "cluster_id",
  "log_digest",
  "history_id",
  "replaces",
  "given_up_slots",
  "keys.4.purpose",
  "keys.4.state",
  "keys.4.wraps.0.kek",
  "keys.4.wraps.0.data",
  "clear_index_key.key",
  "mac.hmac",
])("parser: %s must be a string that matches as a whole", (path) => {
  expect(parseWith(path, (value) => [value])).toThrow("SIDECAR_UNREADABLE");
  expect(parseWith(path, (value) => `\0${value}`)).toThrow("SIDECAR_UNREADABLE");
  expect(parseWith(path, (value) => `${value}\0`)).toThrow("SIDECAR_UNREADABLE");
});

const base64 = (bytes: number): string => Buffer.alloc(bytes).toString("base64");
const wraps = (count: number) => Array(count).fill(spare.wraps[0]);

test.each<[string, unknown, unknown[]]>([
  ["keys", {}, [null, [], 7]],
  ["groups", 1, [0, 1001, 1.5, "1"]],
  ["keys.4.purpose", "peer", ["other"]],
  ["keys.4.state", "fenced", ["other", "retired", "active"]],
  ["keys.4.wraps", wraps(16), [wraps(17), {}]],
  ["keys.4.wraps.0.kek", "k".repeat(255), ["k".repeat(256)]],
  ["keys.4.wraps.0.data", base64(4096), [base64(4097)]],
])("parser: %s has limits", (path, valid, invalid) => {
  expect(parseWith(path, () => valid)).not.toThrow();
  for (const value of invalid) expect(parseWith(path, () => value)).toThrow("SIDECAR_UNREADABLE");
});

test("parser: the id of a key is a positive u32", () => {
  expect(parseWith("keys.4294967295", () => spare)).not.toThrow();
  for (const id of ["0", "07", "7x", "4294967296"])
    expect(parseWith(`keys.${id}`, () => spare)).toThrow("id of a key");
});

test("parser: the file is bounded, and is UTF-8 without a byte order mark", () => {
  for (const bytes of [
    Buffer.from(`\ufeff${text}`),
    Buffer.from(text.replace("test", "\xff"), "latin1"),
  ])
    expect(() => parseKeyringFile(bytes)).toThrow("no JSON");
  expect(() => parseKeyringFile(Buffer.alloc(keyringFileBytesMax + 1))).toThrow(/\d+ bytes/);
});
