// Goal: the simulation's model of etcd answers as a real etcd does.
// Method: send the same requests to both with the product's client, and compare the answers.
// @module-tag etcd
import { afterAll, beforeAll, expect, test } from "vitest";
import { GrpcConnection, type GrpcError } from "../../../src/platform/net/grpc.ts";
import { chooser } from "../../../src/platform/testing/chooser.ts";
import { runSeed, sized } from "../../../src/platform/testing/sized.ts";
import { until } from "../../../src/platform/testing/wait.ts";
import type { MessageWriter } from "../../../src/storage/log/etcd/client/protobuf.ts";
import {
  type Comparison,
  type EtcdTransaction,
  encodeCompaction,
  encodeDisarm,
  encodeTransaction,
  encodeWatch,
  method,
  type Operation,
} from "../../../src/storage/log/etcd/client/requests.ts";
import {
  decodeAlarms,
  decodeStatus,
  decodeTransaction,
  decodeWatch,
  type WatchResult,
} from "../../../src/storage/log/etcd/client/responses.ts";
import { EtcdCluster } from "../../support/etcd.ts";
import { answer, watch } from "./api.ts";
import { EtcdStore } from "./store.ts";

/** A real etcd begins at revision 1. */
const newStore = (): EtcdStore => Object.assign(new EtcdStore(), { revision: 1 });

const quotaBytes = 4 << 20;
let etcd: EtcdCluster;
let connection: GrpcConnection;
let store = newStore();

beforeAll(async () => {
  const flags = ["--heartbeat-interval=20", "--election-timeout=200", "--unsafe-no-fsync"];
  // etcd compares its file with the quota only after a commit.
  flags.push("--backend-batch-interval=100ms");
  etcd = await EtcdCluster.start({ flags: [...flags, `--quota-backend-bytes=${quotaBytes}`] });
  connection = new GrpcConnection(etcd.endpoints[0]);
});
afterAll(() => {
  connection.close();
  return etcd.stop();
});

type Call = (path: string, message: readonly Uint8Array[]) => Promise<Buffer>;
const real: Call = (path, message) => connection.unary({ path, message }, 60_000);
const model: Call = async (path, message) =>
  answer({ store, member: 0, quotaBytes }, path, Buffer.concat(message));
const refusal = ({ status, message }: GrpcError): string => `${status} ${message}`;

async function same(path: string, message: MessageWriter, decode = (_: Buffer): unknown => "ok") {
  const [expected, found] = await Promise.all(
    [real, model].map((call) => call(path, message.finish()).then(decode, refusal)),
  );
  expect(found).toEqual(expected);
  return found;
}

const transact = (transaction: EtcdTransaction) =>
  same(method.transaction, encodeTransaction(transaction), decodeTransaction);

const chance = chooser(runSeed());
const pick = <T>(choices: readonly T[]): T => choices[Math.floor(chance() * choices.length)];
const some = <T>(draw: () => T): T[] => Array.from({ length: pick([0, 1, 1, 2, 3]) }, draw);
const key = (): Buffer => Buffer.from(pick(["a", "a/", "b", "c", "d"]));
const value = (): Buffer => Buffer.from(pick(["", "x", "y"]));
const range = () => ({ key: key(), ...pick([{}, { end: Buffer.from(pick(["d0", "e"])) }]) });
const revision = (): number => Math.max(0, store.revision - pick([-1, 0, 0, 1, 2, 5, 1e9]));

function comparison(): Comparison {
  if (chance() < 0.2) return { key: key(), value: Buffer.from(pick(["x", "y"])) };
  const is = pick(["equal", "greater", "less"] as const);
  return { ...range(), revision: pick(["created", "modified"] as const), is, to: revision() };
}

function operation(): Operation {
  const get = {
    kind: "get",
    ...range(),
    limit: pick([0, 1, 2]),
    keysOnly: chance() < 0.3,
  } as const;
  const put = { kind: "put", key: key(), value: value() } as const;
  return pick([get, get, put, put, { kind: "delete", ...range() }]);
}

async function transactRandomly(times: number): Promise<void> {
  for (let n = 0; n < times; n++) {
    const success = [operation(), ...some(operation)];
    await transact({ compare: some(comparison), success, failure: some(operation) });
  }
}

/** Watches both from a revision, while further transactions run. */
async function compareWatches(from: number): Promise<void> {
  const message = encodeWatch({ key: Buffer.from("a/"), end: Buffer.from("d") }, from).finish();
  const expected: WatchResult[] = [];
  const found: WatchResult[] = [];
  const events = { message: (bytes: Buffer) => expected.push(decodeWatch(bytes)), ended() {} };
  const ends = [
    connection.stream({ path: method.watch, message }, false, events),
    watch(store, Buffer.concat(message), (bytes) => found.push(decodeWatch(bytes))),
  ];
  await transactRandomly(20);
  const flat = (all: WatchResult[]) =>
    all.flatMap((one): unknown[] => (one.canceled ? ["canceled"] : one.events));
  await until(() => flat(expected).length >= flat(found).length);
  expect(flat(found)).toEqual(flat(expected));
  for (const end of ends) end();
}

test("model of etcd: transactions, watches and compactions", async () => {
  for (let round = 0; round < sized(3, 100); round++) {
    await transactRandomly(100);
    await compareWatches(store.revision - 5);
    const compacted = store.revision - 3;
    for (const at of [compacted, compacted, compacted - 1, store.revision + 1])
      await same(method.compact, encodeCompaction(at));
    for (const from of [compacted - 1, compacted + 1, store.revision + 3])
      await compareWatches(from);
  }
  await transact({ success: Array.from({ length: 129 }, () => ({ kind: "get", key: key() })) });
});

test("model of etcd: a restore brings back old keys and old revisions", async () => {
  const interrupt = async (how: "save" | "restore" | "lose"): Promise<void> => {
    // A physical compaction commits all earlier changes to etcd's file.
    await transact({ success: [{ kind: "put", key: key(), value: value() }] });
    await same(method.compact, encodeCompaction(store.revision));
    connection.close();
    await etcd.interrupt(how);
    connection = new GrpcConnection(etcd.endpoints[0]);
  };
  await interrupt("save");
  const backup = store.copy();
  for (const how of ["restore", "lose"] as const) {
    await transactRandomly(30);
    await interrupt(how);
    store = how === "restore" ? backup : newStore();
  }
  await transactRandomly(30);
});

/** Fills etcd, and frees it in the wrong ways and then in the right one. @returns the answers. */
async function fillAndFree(call: Call): Promise<unknown[]> {
  const run = (transaction: EtcdTransaction) =>
    call(method.transaction, encodeTransaction(transaction).finish());
  const attempt = (transaction: EtcdTransaction) => run(transaction).then(() => "ok", refusal);
  const put = { kind: "put", key: Buffer.from("large"), value: Buffer.alloc(200_000) } as const;
  const get = { kind: "get", key: put.key, keysOnly: true } as const;
  const small = { success: [{ ...put, value: Buffer.of(1) }] };
  const isLarge = async () =>
    decodeStatus(await call(method.status, [])).fileBytes > quotaBytes / 2;
  const alarms = async () => decodeAlarms(await call(method.alarm, []));
  await until(async () => (await attempt({ success: [put] })) !== "ok");
  const answers: unknown[] = [await attempt(small), (await alarms()).length];
  answers.push(
    await attempt({ success: [get] }),
    await attempt({ success: [get], failure: [put] }),
  );
  const deleted = decodeTransaction(await run({ success: [{ kind: "delete", key: put.key }] }));
  await call(method.compact, encodeCompaction(deleted.revision).finish());
  answers.push(await isLarge());
  await call(method.defragment, []);
  answers.push(await isLarge(), await attempt(small));
  await call(method.alarm, encodeDisarm(0n).finish());
  answers.push(await attempt(small));
  for (const { member } of await alarms()) await call(method.alarm, encodeDisarm(member).finish());
  return [...answers, await attempt(small), (await alarms()).length];
}

test("model of etcd: the quota, and an alarm that ends only with its member's id", async () => {
  const full = "8 etcdserver: mvcc: database space exceeded";
  const expected = [full, 1, "ok", full, true, false, full, full, "ok", 0];
  expect(await fillAndFree(real)).toEqual(expected);
  expect(await fillAndFree(model)).toEqual(expected);
});
