/**
 * Writes for the stored log that only nodes propose: slot migration, erasure, expiry and eviction.
 * @module
 */
import assert from "node:assert/strict";
import { evictCode } from "../../../src/formats/codec/batch.ts";
import { replicaOf } from "../../../src/node/restore/testing/rig.ts";
import type { TestNode } from "../../../src/node/testing/harness.ts";
import { until } from "../../../src/platform/testing/wait.ts";
import { call, unlessError } from "../../../src/replica/api/call.ts";
import { Args } from "../../../src/state/commands/args.ts";
import type { CommandSpec } from "../../../src/state/commands/command.ts";
import { stringPayload } from "../../../src/state/commands/rdb/payload.ts";
import {
  erasedKeys,
  erasureRows,
  forgetEvaluated,
} from "../../../src/state/commands/server/erasure.ts";
import { movedKeys } from "../../../src/state/commands/server/moved-keys.ts";
import { slotRows } from "../../../src/state/commands/server/slot-rows.ts";
import { wakeKeys } from "../../../src/state/commands/server/wake-keys.ts";
import type { ValueType } from "../../../src/state/keyspace/api.ts";
import { type Edit, encodeEdits } from "../../../src/state/keyspace/slots/edits.ts";
import { bigEndian, bytesOf } from "../../fuzz/generate/values.ts";
import type { Client } from "../../support/resp.ts";
import { lines, sendLogged } from "./session.ts";

const propose = ({ node }: TestNode, spec: CommandSpec, ...words: (string | Buffer)[]) =>
  call(node.engine, spec, 0, Args.of(...words));

const edit = (change: Edit["change"], place: number, name: string, value: string): Edit => {
  return { change, place, name: bytesOf(name), value: bytesOf(value) };
};

/** What the target of a slot migration applies: whole values, and the edits of large ones. */
export async function receiveKeys(test: TestNode, client: Client): Promise<void> {
  const move = (key: string, payload: string | Buffer, expireAt = 2 ** 42, from = "1") =>
    propose(test, movedKeys, "test", from, "1", `moved:${key}`, `${expireAt}`, payload);
  const change = async (key: string, type: ValueType, ...edits: Edit[]) =>
    unlessError(await move(key, encodeEdits({ type, edits })));
  unlessError(await propose(test, slotRows, "test", "", "1"));
  for (const words of lines("RPUSH l 1; SADD s 1; ZADD z 1 m; HSET h f v; XADD x 1 f v")) {
    await client.call("DEL", words[1]);
    await client.call(...words);
    unlessError(await move(words[1], bytesOf(String(await client.call("DUMP", words[1])))));
  }
  for (const type of ["list", "set", "zset", "hash"] as const) {
    const inserts = [..."abc"].map((name, n) => edit("insert", n, name, `\0${name.repeat(7)}`));
    await change(type, type, ...inserts);
    await change(type, type, edit("replace", 1, "b", "\0another"), edit("remove", 0, "a", ""));
  }
  await change("x", "stream", edit("insert", 9, "n", "v"), edit("remove", 9, "n", ""));
  await change("string", "string", edit("insert", 0, "", "a"), edit("insert", 70_000, "", "b"));
  await change("json", "string", edit("insert", 0, "", '{"a":1}'));
  await change("json", "json");
  await move("list", encodeEdits({ type: "list", edits: [edit("remove", 9, "", "")] }));
  await move("invalid", "payload");
  await move("late", stringPayload(bytesOf("v")), 0, "0");
  await move("expired", stringPayload(bytesOf("v")), 1);
  await move("l", "");
  unlessError(await propose(test, slotRows, "test", "1", ""));
}

/** Evicts one key, but keeps another that was chosen in a different keyspace. */
async function evictByKeyspace(test: TestNode, client: Client): Promise<void> {
  const { machine, proposer, databases } = replicaOf(test);
  await sendLogged(client, lines("MSET swapped 1 chosen 1"));
  const { evictedKeys, appliedIndex } = machine;
  for (const [key, database] of Object.entries({ swapped: 1, chosen: 0 })) {
    const chosenIn = [bigEndian(appliedIndex, 8), bigEndian(databases.ids[database], 4)];
    proposer.expire(0, [Buffer.concat(chosenIn.map(bytesOf)), bytesOf(key)], evictCode);
  }
  await until(() => machine.evictedKeys > evictedKeys);
  assert.deepEqual(await client.call("MGET", "swapped", "chosen"), ["1", null]);
}

/** @param pass - Puts the node's clock forward. */
export async function removeKeys(test: TestNode, client: Client, pass: () => void) {
  const { machine, proposer, databases } = replicaOf(test);
  await client.call("CONFIG", "SET", "hash-max-listpack-entries", 2);
  const writes = lines(`MSET erased 1 evicted 1; SET expired 1 PX 5; HSET few a 1 b 2
    HSET many a 1 b 2 c 3; HPEXPIRE few 5 FIELDS 1 a; HPEXPIRE many 5 FIELDS 2 a b`);
  await sendLogged(client, writes);
  const { expiredKeys } = machine;
  pass();
  await sendLogged(client, lines("HGETALL few; HLEN many; HRANDFIELD many 2; HSET few a 3"));
  await until(() => machine.expiredKeys > expiredKeys);
  proposer.expire(0, [bigEndian(machine.appliedIndex, 8), "evicted"].map(bytesOf), evictCode);
  await until(() => machine.evictedKeys > 0);
  if (databases.has("evicted-keyspace")) await evictByKeyspace(test, client);
  let id = 0;
  while (databases.numberOf(id) !== 0) id++;
  const replies = await Promise.all([
    propose(test, erasureRows, "test", "", "1"),
    propose(test, erasedKeys, "test", "1", "", `${id}`, "erased", "absent"),
    propose(test, forgetEvaluated),
    propose(test, wakeKeys, "absent"),
  ]);
  replies.forEach(unlessError);
}
