// Messages of a relayed client. The first byte is the type. Integers are big-endian.
//
//   to the leader    commands  0 | complete commands, perhaps in several messages
//                    session   1 | a RelayedSession in JSON, for the commands that follow
//   to the follower  replies   0 | replies, or the end of one
//                    answered  1 | number of `commands` messages u32 | database u16
//                    part      2 | parts of replies; more follows
//                    changed   3 | names of changed keys in JSON, one character per byte; null: all
//
// The first message of the leader is `answered` for 0 messages: it accepts the client.
/**
 * The format in which a client's commands and replies travel between two nodes.
 * @module
 */

export const toLeader = { commands: 0, session: 1 } as const;
export const toFollower = { replies: 0, answered: 1, part: 2, changed: 3 } as const;

/** Larger commands and replies are divided, so that other clients need not wait for them. */
export const pieceBytesMax = 64 * 1024;

export const commandsHead = Uint8Array.of(toLeader.commands);
export const sessionHead = Uint8Array.of(toLeader.session);
export const repliesHead = Uint8Array.of(toFollower.replies);
export const partHead = Uint8Array.of(toFollower.part);
export const changedHead = Uint8Array.of(toFollower.changed);

export function encodeAnswered(count: number, db: number): Buffer {
  const bytes = Buffer.allocUnsafe(7);
  bytes[0] = toFollower.answered;
  bytes.writeUInt32BE(count >>> 0, 1);
  bytes.writeUInt16BE(db, 5);
  return bytes;
}
