// Messages of a relayed client. The first byte is the type. Integers are big-endian.
//
//   to the leader    commands  0 | complete commands, perhaps in several messages
//                    session   1 | a RelayedSession in JSON, for the commands that follow
//                    ended     2 | the client has closed its side: it expects no more replies
//                    watches   5 | a WatchMessage in JSON, with keys in base64
//   to the follower  replies   0 | replies, or the end of one
//                    answered  1 | number of `commands` messages u32 | database u16
//                    part      2 | parts of replies; more follows
//                    changed   3 | names of changed keys in JSON, one character per byte; null: all
//                    drain     4 | a command, if any: (length u32 | word)*
//                    watches   5 | as above
//                    scripts   6 | SentScripts in JSON
//
// The first message of the leader is `answered` for 0 messages: it accepts the client.
/**
 * The format in which a client's commands and replies travel between two nodes. Hazard: an invalid
 * value in a session would fail only later, perhaps inside the apply loop, so every value is
 * checked here.
 * @module
 */
import { StrongroomError } from "../../../base/errors.ts";
import type { SentScript } from "../../../replica/api/sent-scripts.ts";
import type { WatchMark } from "../../../replica/api/watch-api.ts";
import { databasesMax } from "../../../state/keyspace/encoding-limits.ts";
import type {
  FirstSession,
  RelayedSession,
  TrackedReads,
  WatchMessage,
} from "../../redis/cluster-api.ts";

export const toLeader = { commands: 0, session: 1, ended: 2, watches: 5 } as const;
export const toFollower = {
  replies: 0,
  answered: 1,
  part: 2,
  changed: 3,
  drain: 4,
  watches: 5,
  scripts: 6,
} as const;

/** Larger commands and replies are split, so that other clients need not wait for them. */
export const pieceBytesMax = 64 * 1024;

export const commandsHead = Uint8Array.of(toLeader.commands);
export const sessionHead = Uint8Array.of(toLeader.session);
export const endedHead = Uint8Array.of(toLeader.ended);
export const repliesHead = Uint8Array.of(toFollower.replies);
export const partHead = Uint8Array.of(toFollower.part);
export const changedHead = Uint8Array.of(toFollower.changed);
export const scriptsHead = Uint8Array.of(toFollower.scripts);

export function encodeAnswered(count: number, db: number): Buffer {
  const bytes = Buffer.allocUnsafe(7);
  bytes[0] = toFollower.answered;
  bytes.writeUInt32BE(count >>> 0, 1);
  bytes.writeUInt16BE(db, 5);
  return bytes;
}

const refused = (what: string): StrongroomError =>
  new StrongroomError("PEER_REFUSED", `it sent invalid ${what} for a client`);

const isTexts = (value: unknown): value is string[] =>
  Array.isArray(value) && value.every((item) => typeof item === "string");

const isDatabase = (db: number): boolean => Number.isInteger(db) && db >= 0 && db < databasesMax;

function isTracking(tracking: TrackedReads | undefined): boolean {
  return (
    tracking !== undefined &&
    ["all", "optin", "optout", "broadcast"].includes(tracking.mode) &&
    isTexts(tracking.prefixes) &&
    typeof tracking.ignoresOwn === "boolean" &&
    (tracking.caching === null || typeof tracking.caching === "boolean")
  );
}

const isScript = (script: SentScript | null): boolean =>
  isTexts([script?.name, script?.source]) && Number.isFinite(script?.position);

const isScripts = (value: unknown): value is SentScript[] =>
  Array.isArray(value) && value.every(isScript);

/** @throws PEER_REFUSED; SyntaxError if it is not JSON. */
export function decodeScripts(message: Buffer): SentScript[] {
  const scripts: unknown = JSON.parse(message.toString("utf8", 1));
  if (!isScripts(scripts)) throw refused("scripts");
  return scripts;
}

/** @throws PEER_REFUSED; SyntaxError if it is not JSON. */
export function decodeSession(json: Buffer): RelayedSession {
  const session: RelayedSession = JSON.parse(json.toString()) ?? {};
  const { user, generation, address, localAddress, name, db, protocol, tracking, origin, noTouch } =
    session;
  const isValid =
    typeof origin?.nodeId === "string" &&
    Number.isSafeInteger(origin.id) &&
    typeof noTouch === "boolean" &&
    isTexts([user, generation, address, localAddress, name]) &&
    isDatabase(db) &&
    (session.passwordDigest === null || typeof session.passwordDigest === "string") &&
    typeof session.usesCertificate === "boolean" &&
    (protocol === 2 || protocol === 3) &&
    (tracking === null || isTracking(tracking));
  if (!isValid) throw refused("settings");
  return session;
}

/** @throws PEER_REFUSED; SyntaxError if it is not JSON. */
export function decodeFirstSession(json: Buffer): FirstSession {
  const session = decodeSession(json) as FirstSession;
  if (!isScripts(session.scripts)) throw refused("scripts");
  return session;
}

/** The keys in a `changed` message. @throws PEER_REFUSED; SyntaxError if it is not JSON. */
export function decodeChanged(message: Buffer): string[] | null {
  const keys: unknown = JSON.parse(message.toString("utf8", 1));
  if (keys !== null && !isTexts(keys)) throw refused("keys");
  return keys;
}

export function encodeWatches(message: WatchMessage): Buffer {
  const marks =
    message.kind === "keys"
      ? message.marks.map((mark) => ({ ...mark, key: mark.key.toString("base64") }))
      : undefined;
  return Buffer.from(String.fromCharCode(toLeader.watches) + JSON.stringify({ ...message, marks }));
}

const isPosition = (value: number): boolean => Number.isSafeInteger(value) && value >= 0;

const isWatchState = (state: string): boolean =>
  state === "unchanged" || state === "changed" || state === "unknown";

function decodeMark(mark: (Omit<WatchMark, "key"> & { key: unknown }) | null): WatchMark {
  if (typeof mark?.key !== "string") throw refused("watches");
  const { db, key, existed, state, index } = mark;
  if (!isDatabase(db) || typeof existed !== "boolean" || !isWatchState(state) || !isPosition(index))
    throw refused("watches");
  return { db, key: Buffer.from(key, "base64"), existed, state, index };
}

/** @throws PEER_REFUSED; SyntaxError if it is not JSON. */
export function decodeWatches(message: Buffer): WatchMessage {
  const { kind, from, marks, index, state } = JSON.parse(message.toString("utf8", 1)) ?? {};
  if (kind === "keys" && isPosition(from) && Array.isArray(marks))
    return { kind, from, marks: marks.map(decodeMark) };
  if (kind === "question" && isPosition(from) && isPosition(index)) return { kind, from, index };
  if (kind === "reply" && isPosition(index) && isWatchState(state)) return { kind, index, state };
  throw refused("watches");
}

export function encodeDrain(unfinished: readonly Buffer[] | null): Buffer {
  const words = unfinished ?? [];
  const message = Buffer.allocUnsafe(words.reduce((sum, { length }) => sum + 4 + length, 1));
  let at = message.writeUInt8(toFollower.drain);
  for (const word of words) {
    at = message.writeUInt32BE(word.length, at);
    at += word.copy(message, at);
  }
  return message;
}

/** @returns views into the message. @throws PEER_REFUSED; RangeError if it is too short. */
export function decodeDrain(message: Buffer): Buffer[] | null {
  const words: Buffer[] = [];
  for (let at = 1; at < message.length;) {
    const end = at + 4 + message.readUInt32BE(at);
    if (end > message.length) throw refused("commands");
    words.push(message.subarray(at + 4, end));
    at = end;
  }
  return words.length > 0 ? words : null;
}

/** @throws PEER_REFUSED; RangeError if the message is too short. */
export function decodeAnswered(message: Buffer): { count: number; db: number } {
  const db = message.readUInt16BE(5);
  if (!isDatabase(db)) throw refused("settings");
  return { count: message.readUInt32BE(1), db };
}
