// Goal: replicas with different resident data give the same replies and reach the same state, while
// time passes and keys expire.
// Method: random commands and clock steps on three keyspaces: plain Maps, a fully resident one, and
// one that flushes, evicts and reloads at random.

import { expect, test } from "vitest";
import { sameReply } from "../../../test/differential/compare.ts";
import { randomCommand } from "../../../test/differential/generator.ts";
import { Choices } from "../../../test/differential/random.ts";
import { sized } from "../../platform/testing/sized.ts";
import { RespWriter } from "../../resp/writer.ts";
import type { Keyspace } from "../keyspace/api.ts";
import { switchMode } from "../keyspace/testing/mode.ts";
import { Args } from "./args.ts";
import { runCommand } from "./dispatch.ts";
import { commandNamed } from "./table.ts";
import { elementsOf } from "./testing/contents.ts";
import { OracleKeyspace } from "./testing/oracle.ts";
import { ResidentSubject } from "./testing/resident.ts";

const commandCount = 5000;
/** Milliseconds before a command. */
const pauses = [0, 0, 0, 1, 500, 100_000, 10_000_000, 1_000_000_000];

function answer(keyspace: Keyspace, [name, ...rest]: readonly Buffer[]): Buffer {
  const spec = commandNamed((name as Buffer).toString("latin1"));
  if (spec === undefined) throw new Error(`no command ${name}`);
  const writer = new RespWriter();
  runCommand(spec, { keyspace, db: keyspace.database(0) }, Args.of(...rest), writer);
  return writer.take();
}

/** The order of large hashes and sets is the same on all replicas, but another in the oracle. */
type Order = "ordered" | "sorted";

/** Value, expiry and encoding of every key in every database. */
function contents(keyspace: Keyspace, order: Order): string[] {
  const rows: string[] = [];
  for (let number = 0; number < keyspace.databaseCount; number++) {
    const db = keyspace.database(number);
    for (const key of keyspace.directory.scan(number, 0n, 10_000).keys) {
      const elements = elementsOf(db, key);
      const encoding = db.encoding(key);
      if (order === "sorted" && encoding === "hashtable") elements.sort();
      rows.push([number, key, db.expireAt(key), encoding, ...elements].join("\0"));
    }
  }
  return rows;
}

/** Position of each key's last change. WATCH compares it, so it must not depend on residency. */
function stamps(keyspace: Keyspace): string[] {
  const db = keyspace.database(0);
  return keyspace.directory.scan(0, 0n, 10_000).keys.map((key) => JSON.stringify(db.modified(key)));
}

test.each(sized([1], [1, 2, 3]))(
  "commands: replicas agree whatever is resident, seed %i",
  { tags: "slow" },
  (seed) => {
    const choices = new Choices(seed);
    const oracle = new OracleKeyspace();
    const resident = new ResidentSubject(oracle.nowMs);
    const moving = new ResidentSubject(oracle.nowMs);
    for (let n = 0; n < commandCount; n++) {
      const args = randomCommand(choices);
      oracle.nowMs += choices.of(pauses);
      resident.nextEntry();
      moving.nextEntry();
      if (choices.once(3)) moving.unload();
      switchMode(resident.keyspace, "apply", oracle.nowMs);
      switchMode(moving.keyspace, "apply", oracle.nowMs);
      const expected = answer(oracle, args);
      for (const { keyspace } of [resident, moving]) {
        const actual = answer(keyspace, args);
        const text = `${n}: ${args.join(" ")}: ${expected} ${actual}`;
        expect(sameReply(args, expected, actual), text).toBe(true);
      }
    }
    expect(contents(resident.keyspace, "sorted")).toEqual(contents(oracle, "sorted"));
    expect(contents(moving.keyspace, "ordered")).toEqual(contents(resident.keyspace, "ordered"));
    expect(stamps(moving.keyspace)).toEqual(stamps(resident.keyspace));
  },
);
