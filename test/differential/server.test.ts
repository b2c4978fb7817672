// Goal: connection and server commands, and the protocol itself, reply exactly as Redis 8.8
// does, with RESP2 and RESP3.
// Method: send each script to both servers over new connections, and compare everything that they
// send until silence or a close. Values that belong to the process (ids, versions) are masked.
// @module-tag redis8

import { afterAll, beforeAll, test } from "vitest";
import { type Listening, serveRedis } from "../../src/servers/net/listen.ts";
import { QuickEngine } from "../../src/servers/net/testing/quick.ts";
import { commands } from "../../src/state/commands/table.ts";
import type { Running } from "../support/peers.ts";
import { startRedis } from "./redis.ts";
import { compareScripts, separateSessions } from "./server-scripts.ts";

let redis: Running;
let ours: Listening;

beforeAll(async () => {
  redis = await startRedis();
  const engine = new QuickEngine();
  const settings = { "enable-debug-command": "local" } as const;
  ours = await serveRedis({ port: 0, engine, commands, settings, report: console.error });
});

afterAll(async () => {
  await redis?.stop();
  await ours?.close();
});

const compare = (scripts: readonly (string | Buffer)[]) =>
  compareScripts(redis.port, ours.port, scripts);

test("server: scripts with all connection and server commands", async () => {
  await compare(separateSessions);
});

/** Each script starts with an empty database. */
const wholeData = [
  // Without ASYNC, Redis replies when another thread has freed the keys.
  "flushall async|debug digest|set k v|debug digest|set k 12345|expire k 1000|debug digest" +
    "|flushall async",
  "select 3|set a x|debug digest|debug digest-value a b a|debug digest-value|debug digest x",
  "config set min-replicas-to-write 1|set a b|set a|multi|set a b|exec|multi|get a|exec" +
    "|publish a b|flushall|subscribe x|set a b|reset|multi|config set min-replicas-to-write 0" +
    "|exec|set a b",
  "multi|set a 1|config set min-replicas-to-write 1|exec|set a 2" +
    "|config set min-replicas-max-lag 0|set a 3" +
    "|config set min-replicas-to-write 0 min-replicas-max-lag 10|get a",
  "flushall async|debug populate 3|debug populate 3 foo|set bar:1 x|debug populate 2 bar 20" +
    "|debug digest",
];

test("server: scripts that read the whole database", async () => {
  for (const session of wholeData) await compare([`${session.split("|").join("\r\n")}\r\n`]);
});

test("server: inline commands, quotes and broken protocol", async () => {
  await compare([
    "PING\r\n\r\n  \r\nping\n",
    "SET i:1 \"a b\"\r\nGET i:1\r\nSET i:1 'x\\'y'\r\nGET i:1\r\n" +
      'set i:1 "\\x41\\n\\q\\""\nget i:1\n',
    'SET a "open\r\n',
    'SET a "x"y\r\n',
    "foo 'a\nb' c\r\n",
    "*1\r\n$4\r\nPINGxxPING\r\n",
    "*-1\r\n*0\r\n*1\r\n$4\r\nPING\r\n",
    "*-99999999999999\r\nPING\r\n",
    "*01\r\n",
    "*\r\n",
    "*x\r\n",
    "*2147483648\r\n",
    "*99999999999999999999\r\n",
    "*1\r\n$x\r\n",
    "*1\r\n$-1\r\n",
    "*1\r\n$\r\n",
    "*1\r\n$536870913\r\n",
    "*2\r\n$3\r\nGET\r\n$99999999999999999999\r\n",
    "*1\r\n:5\r\n",
    "*1\r\n\u0001\r\n",
    "*1\r\n\n4\r\n",
    "*1\r\n".repeat(1000),
    `*${"1".repeat(70_000)}`,
    "*1\r\n$4\r\nPING\r\n*1\r\n$x\r\n",
    "GET / HTTP/1.1\r\nHost: example.org\r\n\r\n",
    "POST / HTTP/1.1\r\n\r\nPING\r\n",
    Buffer.concat([
      Buffer.from("*2\r\n$4\r\nECHO\r\n$256\r\n"),
      Buffer.from(Array.from({ length: 256 }, (_, i) => i)),
      Buffer.from("\r\n"),
    ]),
    "*2\r\n$5\r\na\r\nbc\r\n$4\r\nd\r\ne\r\n",
  ]);
});
