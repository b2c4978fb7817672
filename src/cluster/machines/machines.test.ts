// Goal: member files and tokens are accepted only intact, and only a successor stops a machine.
import { X509Certificate } from "node:crypto";
import { expect, test, vi } from "vitest";
import type { KeyId } from "../../base/brand.ts";
import { wrapBinding } from "../../control/deks.ts";
import { LocalKek } from "../../crypto/kek/local.ts";
import { nodePrimitives } from "../../platform/crypto/node.ts";
import { systemRandom } from "../../platform/crypto/random.ts";
import { issueCredentials } from "../../platform/crypto/x509.ts";
import { systemClock } from "../../platform/process/clock.ts";
import { systemScheduler } from "../../platform/process/scheduler.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import type { MemberFile } from "../../replica/api/machine-api.ts";
import { addressOf, endpointsOf, peerUrlOf } from "./addresses.ts";
import { findMachine, NodeMachines } from "./machines.ts";
import {
  memberFilePath,
  readMemberFile,
  verifyMemberFile,
  wrapSecret,
  writeMemberFile,
} from "./member-file.ts";
import { predecessorsAfter, successionProofs, supersedes } from "./successor.ts";
import { decodeToken, encodeToken } from "./token.ts";
import { positionExchange, positionReply, vacancyExchange, vacancyReply } from "./vacancy.ts";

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
  await expect(reopen(forged)).rejects.toThrow("its secret cannot be unwrapped");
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
  expect(addressOf({ id: "7", peerUrl: peerUrlOf("[fd00::1]:6382") })).toBe("[fd00::1]:6382");
  for (const peerUrl of ["", "https://\x1b[2J:6385", "https://a:99999", "https://a:00"])
    expect(addressOf({ id: "7", peerUrl })).toBe("member-7.invalid:1");
});

test.each(["fd00::2", "[fd00::2]", "[fd00::2]:6382"])("names: %s finds its machine", (name) => {
  const machines = [1, 2].map((n) => ({ address: `[fd00::${n}]:6382`, nodeId: `node-${n}` }));
  expect(findMachine(machines, name)).toBe(machines[1]);
});

function recovered(former: { file: MemberFile; secret: Buffer }, fill: number) {
  const next = Buffer.alloc(32, fill);
  return { file: { ...file, predecessors: predecessorsAfter(former, next) }, secret: next };
}

const certificateWith = (uris: (publicKey: Buffer) => string[]) =>
  new X509Certificate(issueCredentials(Buffer.alloc(32), "a", systemRandom, uris).cert);

test("successor: a certificate stops only the clusters that its own has replaced", () => {
  const first = { file, secret };
  const second = recovered(first, 2);
  const third = recovered(second, 3);
  const certificate = certificateWith((key) => successionProofs(third, key));
  const all = [first, second, third, recovered(third, 4), recovered(first, 5)];
  expect(all.filter((one) => supersedes(certificate, one))).toEqual([first, second]);
});

test("successor: neither a copied proof nor a stolen member file stops a cluster", () => {
  const second = recovered({ file, secret }, 2);
  const copied = certificateWith(() => successionProofs(second, Buffer.from("another key")));
  const stolen = { ...second, secret: Buffer.alloc(32) };
  expect(supersedes(copied, { file, secret })).toBe(false);
  expect(
    supersedes(
      certificateWith((key) => successionProofs(stolen, key)),
      { file, secret },
    ),
  ).toBe(false);
});

test("vacancy: a reply needs the secret, and holds only for one request and address", () => {
  const { request, reply } = vacancyExchange(secret, "a:6382", systemRandom);
  expect(vacancyReply(secret, "a:6382", request)).toBe(reply);
  expect(vacancyReply(secret, "b:6382", request)).toBe("");
  expect(vacancyReply(Buffer.alloc(32), "a:6382", request)).toBe("");
  expect(vacancyExchange(secret, "a:6382", systemRandom).reply).not.toBe(reply);
  expect(request).not.toContain(reply);
});

test("member file: the secret is bound to its etcd, and zeroed after a wrong MAC", async () => {
  await expect(reopen({ ...file, etcdId: "ef".repeat(16) })).rejects.toThrow(
    "its secret cannot be unwrapped",
  );
  using unwrap = vi.spyOn(kek, "unwrap");
  await expect(verifyMemberFile({ file, mac: "" }, [kek])).rejects.toThrow("its MAC is invalid");
  expect(await unwrap.mock.results[0].value).toEqual(Buffer.alloc(32));
});

test("member file: a MAC that was made without the secret is refused", async () => {
  const disk = new MemoryDisk();
  disk.makeDirectory("/etcd");
  writeMemberFile(disk, "/etcd", file, Buffer.alloc(32));
  await expect(verifyMemberFile(readMemberFile(disk, "/etcd")!, [kek])).rejects.toThrow("its MAC");
});

test("successor: no two predecessors are masked with the same pad", () => {
  const twice = recovered(recovered({ file, secret }, secret[0]), 2);
  expect(new Set(twice.file.predecessors).size).toBe(2);
});

test("names: a host with two machines, or an empty name, selects none", () => {
  const machines = ["", "node-1"].map((nodeId, n) => ({ address: `a:${6382 + n}`, nodeId }));
  for (const name of ["a", ""]) expect(findMachine(machines, name)).toBeUndefined();
});

/** The member of `m0` is the only one that may be down, and `m9` has no vote. */
function machinesWith(isFirstUp: boolean, ...stores: boolean[]) {
  const all = stores.map((hasStore, n) => {
    const isUp = n > 0 || isFirstUp;
    return { address: `m${n}:6382`, isVoter: true, isNodeUp: isUp, isMemberUp: isUp, hasStore };
  });
  const listed = [9, 0, 1, 2].map((n) => ({
    peerUrl: `https://m${n}:6385`,
    isLearner: n === 9,
    isUp: true,
  }));
  const members = { removeSpare: vi.fn(), moveLeader: vi.fn(), examine: async () => listed };
  const node = {
    cluster: { machine: { members } },
    clock: systemClock,
    scheduler: systemScheduler,
  };
  const cluster = { leader: { peerAddress: "m2:6382" } };
  const machines = NodeMachines.of({ node, cluster } as never) as NodeMachines;
  vi.spyOn(machines, "list").mockResolvedValue(all as never);
  return { machines, ...members };
}

test.each([
  ["MACHINE_IS_VOTER", true, [true, true, true]],
  ["MACHINE_IS_VOTER", true, [true, true, false, false]],
  ["CLUSTER_LAST_NODE", false, [false, false, false]],
])("removal: a machine that is needed stays, with %s", async (code, isUp, stores) => {
  const { machines, removeSpare } = machinesWith(isUp, ...stores);
  await expect(machines.remove("m0")).rejects.toThrow(code);
  expect(removeSpare).not.toHaveBeenCalled();
});

test("removal: a running fourth voter first hands over etcd's leadership", async () => {
  const { machines, removeSpare, moveLeader } = machinesWith(true, true, true, true, false);
  await machines.remove("m0");
  expect(moveLeader).toHaveBeenCalledWith("https://m2:6384", "https://m0:6384");
  expect(removeSpare).toHaveBeenCalledAfter(moveLeader);
});

test("etcd's leader: it moves to a voter instead of a read replica", async () => {
  const { machines, moveLeader } = machinesWith(true);
  await machines.moveEtcdLeader("m0:6382", "m9:6382");
  expect(moveLeader).toHaveBeenCalledWith("https://m1:6384", "https://m0:6384");
});

test("lockout: a member list without this machine is not believed", async () => {
  const replica = { node: { cluster: { machine: {} } }, cluster: { self: { nodeId: "own" } } };
  const machines = NodeMachines.of(replica as never) as NodeMachines;
  vi.spyOn(machines, "list").mockResolvedValue([{ nodeId: "other" }] as never);
  await expect(machines.replaceAuthority(1)).rejects.toThrow("does not list this machine");
});

test("a survivor's position cannot be forged, replayed or read without the secret", () => {
  const secret = Buffer.alloc(32, 1);
  const { request, read } = positionExchange(secret, "a:1", systemRandom);
  const reply = positionReply(secret, "a:1", request, [5, 7]);
  expect(read(reply)).toEqual([5, 7]);
  for (const forged of ["", `${reply}0`, vacancyReply(secret, "a:1", request)])
    expect(read(forged)).toBeNull();
  expect(positionExchange(secret, "a:1", systemRandom).read(reply)).toBeNull();
  expect(positionReply(Buffer.alloc(32), "a:1", request, [5, 7])).toBe("");
});
