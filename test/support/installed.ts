/**
 * A program that uses Strongroom as a dependency: `installed.ts DATA-DIR KEK-FILE`. The test copies
 * it to a separate project, type-checks it with the declarations of the package, and runs it.
 * @module
 */
import { type OpenOptions, open, ReplyError, StrongroomError } from "strongroom";

const [dataDir = "", kek = ""] = process.argv.slice(2);
const where: OpenOptions = { dataDir, stateDir: `${dataDir}-state`, kek: `file:${kek}` };

const db = await open(where);
const done: string | null = await db.execute("SET", "greeting", "hello");
const greeting: string | null = await db.execute("GET", "greeting");
const count: number | bigint = await db.execute("INCRBY", "visits", 41);
const bytes = await db.executeBytes("GET", "greeting");
// @ts-expect-error The types are there: GET is answered with text, not with a number.
const wrong: number = await db.execute("GET", "visits");
const refused = await db.execute("INCR", "greeting").catch((error: unknown) => error);
const script = await db.execute("EVAL", "return redis.call('incrby', KEYS[1], 2)", 1, "scripted");
const { primitives } = db.status();
await db.close();
const closed = await db.execute("GET", "greeting").catch((error: unknown) => error);

const again = await open(where);
const kept: string | null = await again.execute("GET", "greeting");
const next: number | bigint = await again.execute("INCR", "visits");
await again.close();

const heard: string[] = [];
let scores: [string, number][];
{
  await using temporary = await open({ temporary: true });
  await using listener = await temporary.listen({ port: 0 });
  using _subscription = await temporary.subscribe("news", ({ text }) => heard.push(text));
  await temporary.publish("news", listener.host);
  await temporary.execute("ZADD", "z", 1.5, "a");
  scores = await temporary.execute("ZRANGE", "z", 0, -1, "WITHSCORES");
}

console.log(
  JSON.stringify({
    done,
    greeting,
    script,
    count,
    wrong,
    kept,
    next,
    primitives,
    heard,
    scores,
    bytes: Buffer.isBuffer(bytes),
    refused: refused instanceof ReplyError,
    closed: closed instanceof StrongroomError && closed.code,
  }),
);
