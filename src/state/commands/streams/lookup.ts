/**
 * Finds the consumer group of a command.
 * @module
 */

import type { Database } from "../../keyspace/api.ts";
import { CommandError } from "../../keyspace/errors.ts";
import { type Group, groupOf } from "../../keyspace/streams/groups.ts";
import { openStream, type Stream } from "../../keyspace/streams/stream.ts";
import { ByteNames } from "../distinct.ts";
import { nameInError, noSuchKey } from "../errors.ts";

/** Opens each key of a command once, because a second view of a key invalidates the first one. */
export function openedOnce<Opened>(open: (key: Buffer) => Opened): (key: Buffer) => Opened {
  const names = new ByteNames();
  const opened = new Map<string, Opened>();
  return (key) => {
    const name = names.of(key);
    const found = opened.get(name) ?? open(key);
    opened.set(name, found);
    return found;
  };
}

/** @throws CommandError if the key is absent. */
export function existingStream(db: Database, key: Buffer): Stream {
  const stream = openStream(db.stream(key));
  if (stream === null) throw noSuchKey();
  return stream;
}

/** @returns null if the key or the group is absent. */
export function findGroup(db: Database, key: Buffer, name: Buffer): Group | null {
  const stream = openStream(db.stream(key));
  return stream === null ? null : groupOf(stream, name);
}

/** @throws CommandError NOGROUP if the key or the group is absent. */
export function groupOrError(db: Database, key: Buffer, name: Buffer): Group {
  const group = findGroup(db, key, name);
  if (group !== null) return group;
  const [keyText, groupText] = [key, name].map(nameInError);
  throw new CommandError(`NOGROUP No such key '${keyText}' or consumer group '${groupText}'`);
}

/** @throws CommandError NOGROUP, as the subcommands of XGROUP and XINFO reply it. */
export const noSuchGroup = (key: Buffer, name: Buffer): CommandError =>
  new CommandError(
    `NOGROUP No such consumer group '${nameInError(name)}' for key name '${nameInError(key)}'`,
  );
