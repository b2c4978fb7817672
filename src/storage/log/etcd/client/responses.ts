/**
 * Responses of etcd's API v3. Unknown fields are skipped, as newer servers may send more.
 * @module
 */
import { MessageReader } from "./protobuf.ts";

export interface KeyValue {
  key: Buffer;
  /** Empty if only keys were asked for. */
  value: Buffer;
  createRevision: number;
  modRevision: number;
}

export interface RangeResult {
  readonly found: KeyValue[];
  /** True if the limit left out keys. */
  more: boolean;
  /** Number of keys in the range, whatever the limit. */
  count: number;
}

export interface TransactionResult {
  revision: number;
  succeeded: boolean;
  /** One for each `get` that was executed. */
  readonly ranges: RangeResult[];
}

export interface WatchEvent {
  deleted: boolean;
  entry: KeyValue;
}

export interface WatchResult {
  /** Set if the watch ended, for example because its start revision was compacted. */
  canceled: boolean;
  readonly events: WatchEvent[];
}

export interface EtcdAlarm {
  member: bigint;
  kind: number;
}

export interface EtcdMember {
  id: bigint;
  /** Empty for a member that was added, and has not started yet. */
  name: string;
}

export interface StatusResult {
  /** Id of the member that answers. */
  member: bigint;
  /** Size of the database file, and the part of it that is not free. */
  fileBytes: number;
  usedBytes: number;
  /** 0 if the server does not say it (before etcd 3.6). */
  quotaBytes: number;
}

const nothing: Buffer = Buffer.alloc(0);

function readRevision(header: MessageReader): number {
  let revision = 0;
  while (header.next()) if (header.field === 3) revision = header.exact;
  return revision;
}

function readKeyValue(message: MessageReader): KeyValue {
  const found: KeyValue = { key: nothing, value: nothing, createRevision: 0, modRevision: 0 };
  while (message.next()) {
    if (message.field === 1) found.key = message.data;
    else if (message.field === 2) found.createRevision = message.exact;
    else if (message.field === 3) found.modRevision = message.exact;
    else if (message.field === 5) found.value = message.data;
  }
  return found;
}

function readRange(message: MessageReader): RangeResult {
  const result: RangeResult = { found: [], more: false, count: 0 };
  while (message.next()) {
    if (message.field === 2) result.found.push(readKeyValue(message.message));
    else if (message.field === 3) result.more = message.value === 1;
    else if (message.field === 4) result.count = message.exact;
  }
  return result;
}

/** @throws FORMAT_TRUNCATED, FORMAT_RANGE, as all functions below. */
export function decodeTransaction(response: Buffer): TransactionResult {
  const result: TransactionResult = { revision: 0, succeeded: false, ranges: [] };
  const message = new MessageReader(response);
  while (message.next()) {
    if (message.field === 1) result.revision = readRevision(message.message);
    else if (message.field === 2) result.succeeded = message.value === 1;
    else if (message.field === 3) {
      const operation = message.message;
      while (operation.next())
        if (operation.field === 1) result.ranges.push(readRange(operation.message));
    }
  }
  return result;
}

function readEvent(message: MessageReader): WatchEvent {
  const event: WatchEvent = { deleted: false, entry: readKeyValue(new MessageReader(nothing)) };
  while (message.next()) {
    if (message.field === 1) event.deleted = message.value === 1;
    else if (message.field === 2) event.entry = readKeyValue(message.message);
  }
  return event;
}

export function decodeWatch(response: Buffer): WatchResult {
  const result: WatchResult = { canceled: false, events: [] };
  const message = new MessageReader(response);
  while (message.next()) {
    if (message.field === 4) result.canceled = message.value === 1;
    else if (message.field === 11) result.events.push(readEvent(message.message));
  }
  return result;
}

export function decodeToken(response: Buffer): string {
  const message = new MessageReader(response);
  let token = "";
  while (message.next()) if (message.field === 2) token = message.text;
  return token;
}

export function decodeStatus(response: Buffer): StatusResult {
  const result: StatusResult = { member: 0n, fileBytes: 0, usedBytes: 0, quotaBytes: 0 };
  const message = new MessageReader(response);
  while (message.next()) {
    if (message.field === 1) {
      const header = message.message;
      while (header.next()) if (header.field === 2) result.member = header.wide;
    } else if (message.field === 3) result.fileBytes = message.exact;
    else if (message.field === 9) result.usedBytes = message.exact;
    else if (message.field === 12) result.quotaBytes = message.exact;
  }
  return result;
}

/** The messages in field 2, which follows the header of a response. */
function listIn(response: Buffer): MessageReader[] {
  const found: MessageReader[] = [];
  const message = new MessageReader(response);
  while (message.next()) if (message.field === 2) found.push(message.message);
  return found;
}

export function decodeAlarms(response: Buffer): EtcdAlarm[] {
  return listIn(response).map((message) => {
    const alarm: EtcdAlarm = { member: 0n, kind: 0 };
    while (message.next()) {
      if (message.field === 1) alarm.member = message.wide;
      else if (message.field === 2) alarm.kind = message.value;
    }
    return alarm;
  });
}

export function decodeMembers(response: Buffer): EtcdMember[] {
  return listIn(response).map((message) => {
    const member: EtcdMember = { id: 0n, name: "" };
    while (message.next()) {
      if (message.field === 1) member.id = message.wide;
      else if (message.field === 2) member.name = message.text;
    }
    return member;
  });
}
