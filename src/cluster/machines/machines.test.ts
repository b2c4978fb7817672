// Goal: member files and tokens are accepted only intact, and only a successor stops a machine.
import { expect, test } from "vitest";
import type { KeyId } from "../../base/brand.ts";
import { wrapBinding } from "../../control/deks.ts";
import { LocalKek } from "../../crypto/kek/local.ts";
import { nodePrimitives } from "../../platform/crypto/node.ts";
import { systemRandom } from "../../platform/crypto/random.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import type { MemberFile } from "../../replica/api/machine-api.ts";
import { addressOf, endpointsOf, peerUrlOf } from "./addresses.ts";
import {
  memberFilePath,
  readMemberFile,
  verifyMemberFile,
  wrapSecret,
  writeMemberFile,
} from "./member-file.ts";
import { supersedes } from "./successor.ts";
import { decodeToken, encodeToken } from "./token.ts";

const kekOf = (fill: number) => new LocalKek(Buffer.alloc(32, fill), nodePrimitives, systemRandom);
const kek = kekOf(1);
const secret = Buffer.alloc(32, 7);
const etcdId = "ab".repeat(16);
const file: MemberFile = {
  state: "member",
  etcdId,
  wrapped: { [kek.id]: await wrapSecret(secret, etcdId, kek) },
  alignedWith: "",
  clusterId: "cd".repeat(16),
  peerKeyMin: 5001,
  address: "b:6382",
  flags: {},
  folder: "member-00000000",
  memberId: "1",
  voters: ["a:6382", "b:6382"],
  learners: ["c:6382"],
  nodes: { "a:6382": "node-a" },
};

async function reopen(written: MemberFile, edit = (text: string) => text, keks = [kek]) {
  const disk = new MemoryDisk();
  const path = memberFilePath("/etcd");
  disk.makeDirectory("/etcd");
  writeMemberFile(disk, "/etcd", written, secret);
  disk.replaceFile(path, Buffer.from(edit(disk.readFile(path).toString())));
  return verifyMemberFile(readMemberFile(disk, "/etcd")!, keks);
}

test("member file: only its KEK opens it", async () => {
  expect(await reopen(file)).toEqual(secret);
  await expect(reopen(file, undefined, [kekOf(2)])).rejects.toThrow("KEK_WRONG");
});

test.each([
  ["a:6382", "x:6382"],
  ['"member"', '"init"'],
  ["5001", "0"],
  [etcdId, "ab"],
  ['"mac": "', '"mac": "0'],
  ['"file"', '"other"'],
  ['"version": 1', '"version": 2'],
  ["{", ""],
])("member file: changing %s is noticed", async (from, to) => {
  await expect(reopen(file, (text) => text.replace(from, to))).rejects.toThrow("MEMBER_FILE_INV");
});

test("member file: a leaked data key cannot pass for the authority's secret", async () => {
  const bytes = await kek.wrap(secret, wrapBinding(Buffer.from(etcdId, "hex"), "peer", 1));
  const forged = { ...file, wrapped: { [kek.id]: bytes.toString("base64") } };
  await expect(reopen(forged)).rejects.toThrow("KEY_WRAP_DAMAGED");
});

test("token: every truncation is refused", () => {
  const { clusterId, wrapped, nodes } = file;
  const token = { clusterId, etcdId, peerKeyId: 5001 as KeyId, wrapped, nodes };
  const text = encodeToken(token);
  expect(decodeToken(text)).toEqual(token);
  for (let length = 0; length < text.length; length++)
    expect(() => decodeToken(text.slice(0, length))).toThrow("copy the whole token");
});

test("addresses: a node prefers its own member, and never uses a learner", () => {
  expect(endpointsOf(file)).toEqual(["https://b:6384", "https://a:6384"]);
  expect(addressOf({ peerUrl: peerUrlOf("[fd00::1]:6382") })).toBe("[fd00::1]:6382");
  for (const peerUrl of ["", "https://\x1b[2J:6385", "https://a:99999", "https://a:00"])
    expect(addressOf({ peerUrl })).toBe("unknown.invalid:1");
});

test("successor: only a later recovery of the same history in another etcd counts", () => {
  const own = { historyId: "h", generation: 2, etcdId: "old" };
  const later = { ...own, generation: 3, etcdId: "new" };
  expect(supersedes(later, own)).toBe(true);
  for (const change of [{ historyId: "copy" }, { generation: 2 }, { etcdId: "old" }])
    expect(supersedes({ ...later, ...change }, own)).toBe(false);
});
