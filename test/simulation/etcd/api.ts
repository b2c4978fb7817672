/**
 * The calls of etcd's API v3 on the model, in their wire format, with the quota and its alarm.
 * https://github.com/etcd-io/etcd/blob/main/api/etcdserverpb/rpc.proto.
 * @module
 */
import { crc32 } from "node:zlib";
import { BinaryReader, WireType } from "@bufbuild/protobuf/wire";
import { GrpcError, grpcStatus } from "../../../src/platform/net/grpc.ts";
import { MessageWriter } from "../../../src/storage/log/etcd/client/protobuf.ts";
import { method } from "../../../src/storage/log/etcd/client/requests.ts";
import {
  type Compare,
  type EtcdStore,
  isIn,
  type Request,
  type Transaction,
  type Version,
} from "./store.ts";

/** The member that answers. */
interface Answering {
  readonly store: EtcdStore;
  readonly member: number;
  readonly quotaBytes: number;
  readonly isDecayed?: boolean;
}

const nothing: Buffer = Buffer.alloc(0);
const unimplemented = 12;
const noSpace = 1;

const bytesOf = (message: MessageWriter): Buffer => Buffer.concat(message.finish());
const headerOf = ({ revision }: EtcdStore): MessageWriter =>
  new MessageWriter().message(1, new MessageWriter().integer(3, revision));

/** The id of a member as a varint. Like real ids, it does not fit into a double. */
const idOf = (member: number): Buffer => Buffer.of(0x81 + member, ...Array(8).fill(0xd5), 1);

interface Field {
  readonly field: number;
  /** 0 unless the field is an integer. */
  readonly value: number;
  /** Empty if the field is an integer. */
  readonly data: Buffer;
}

/** The fields of a request, in order. */
function fieldsOf(message: Buffer): Field[] {
  const fields: Field[] = [];
  for (const reader = new BinaryReader(message); reader.pos < reader.len;) {
    const [field, type] = reader.tag();
    if (type === WireType.Varint)
      fields.push({ field, value: Number(reader.uint64()), data: nothing });
    else fields.push({ field, value: 0, data: reader.bytes() as Buffer });
  }
  return fields;
}

function readCompare(message: Buffer): Compare {
  const compare = { key: "", end: "", result: 0, target: 0, revision: 0, value: nothing };
  for (const { field, value, data } of fieldsOf(message)) {
    if (field === 1) compare.result = value;
    else if (field === 2) compare.target = value;
    else if (field === 3) compare.key = data.toString("latin1");
    else if (field === 7) compare.value = data;
    else if (field === 64) compare.end = data.toString("latin1");
    else compare.revision = value;
  }
  return compare;
}

function readRequest(message: Buffer): Request {
  const [outer] = fieldsOf(message);
  const kind = (["get", "put", "delete"] as const)[outer.field - 1];
  const request = { kind, key: "", end: "", value: nothing, limit: 0, keysOnly: false };
  for (const { field, value, data } of fieldsOf(outer.data)) {
    if (field === 1) request.key = data.toString("latin1");
    else if (field === 2 && kind === "put") request.value = data;
    else if (field === 2) request.end = data.toString("latin1");
    else if (field === 3) request.limit = value;
    else if (field === 8) request.keysOnly = value === 1;
  }
  return request;
}

export function readTransaction(message: Buffer): Transaction {
  const found: Transaction = { compare: [], success: [], failure: [] };
  for (const { field, data } of fieldsOf(message)) {
    if (field === 1) found.compare.push(readCompare(data));
    else found[field === 2 ? "success" : "failure"].push(readRequest(data));
  }
  return found;
}

/** The integer in the first field of a request. */
const firstIntegerOf = (request: Buffer): number =>
  fieldsOf(request).find(({ field }) => field === 1)?.value ?? 0;

function writeVersion({ key, value, created, modified }: Version, keysOnly = false): MessageWriter {
  const message = new MessageWriter().data(1, Buffer.from(key, "latin1"));
  message.integer(2, created).integer(3, modified);
  return keysOnly ? message : message.data(5, value ?? nothing);
}

export const isAppend = (transaction: Buffer): boolean =>
  readTransaction(transaction).success.some(
    ({ kind, key }) => kind === "put" && key.includes("/e/"),
  );

/** Flips one bit, always the same, in about every fourth value of a log entry or of its parts. */
function decayedValue(key: string, value: Buffer): Buffer {
  const hash = crc32(Buffer.from(key, "latin1"));
  if (!/\/(e|parts)\//.test(key) || hash % 4 !== 0 || value.length === 0) return value;
  const changed = Buffer.from(value);
  changed[(hash >>> 5) % value.length] ^= 1 << ((hash >>> 2) % 8);
  return changed;
}

/** A full etcd refuses each transaction that has a put, even in the branch that would not run. */
function requireSpace({ store, member, quotaBytes }: Answering, { success, failure }: Transaction) {
  const puts = [...success, ...failure].filter(({ kind }) => kind === "put");
  if (puts.length === 0) return;
  const bytes = puts.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
  if (store.fileBytes + bytes > quotaBytes) store.alarms.add(member);
  if (store.alarms.size > 0)
    throw new GrpcError(grpcStatus.resourceExhausted, "etcdserver: mvcc: database space exceeded");
}

function transact(at: Answering, bytes: Buffer): Buffer {
  const transaction = readTransaction(bytes);
  requireSpace(at, transaction);
  const { succeeded, found } = at.store.transact(transaction);
  const response = headerOf(at.store).integer(2, Number(succeeded));
  for (const { request, versions } of found) {
    const range = new MessageWriter();
    const shown = request.limit === 0 ? versions : versions.slice(0, request.limit);
    for (const version of shown) {
      const { key, value } = version;
      const read =
        at.isDecayed && value ? { ...version, value: decayedValue(key, value) } : version;
      range.message(2, writeVersion(read, request.keysOnly));
    }
    range.integer(3, Number(shown.length < versions.length)).integer(4, versions.length);
    response.message(3, new MessageWriter().message(1, range));
  }
  return bytesOf(response);
}

/** Lists the alarms, or ends that of the member which the request names. */
function alarm({ store }: Answering, request: Buffer): Buffer {
  const disarms = firstIntegerOf(request) === 2;
  const listed = [...store.alarms].filter((member) => !disarms || request.includes(idOf(member)));
  const response = headerOf(store);
  for (const member of listed) {
    if (disarms) store.alarms.delete(member);
    response.data(2, Buffer.of(1 << 3, ...idOf(member), 2 << 3, noSpace));
  }
  return bytesOf(response);
}

/** Executes a call. @throws GrpcError. */
export function answer(at: Answering, path: string, request: Buffer): Buffer {
  const { store } = at;
  if (path === method.transaction) return transact(at, request);
  if (path === method.alarm) return alarm(at, request);
  if (path === method.status) {
    const status = headerOf(store).integer(3, store.fileBytes).integer(9, store.usedBytes);
    return bytesOf(status.integer(12, at.quotaBytes));
  }
  if (path === method.compact) store.compact(firstIntegerOf(request));
  else if (path === method.defragment) store.fileBytes = store.usedBytes;
  else throw new GrpcError(unimplemented, `the model has no ${path}`);
  return bytesOf(headerOf(store));
}

/** Begins a watch. @returns a function that ends it. */
export function watch(store: EtcdStore, request: Buffer, send: (response: Buffer) => void) {
  // A request for a watch has the fields of a read, with the first revision in place of the limit.
  const { limit: from, ...range } = readRequest(request);
  const report = (changes: readonly Version[]): void => {
    const events = changes.filter(({ key, modified }) => modified >= from && isIn(key, range));
    if (events.length === 0) return;
    const response = headerOf(store);
    for (const version of events) {
      const event = new MessageWriter().integer(1, Number(version.value === null));
      response.message(11, event.message(2, writeVersion(version)));
    }
    send(bytesOf(response));
  };
  send(bytesOf(headerOf(store).integer(3, 1)));
  if (from < store.compacted) send(bytesOf(headerOf(store).integer(4, 1)));
  else {
    if (from <= store.revision) report(store.history);
    store.watchers.add(report);
  }
  return (): void => void store.watchers.delete(report);
}
