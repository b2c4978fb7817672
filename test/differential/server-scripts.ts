/**
 * Scripts with all connection and server commands, and their comparison on two servers.
 * @module
 */
import { connect } from "node:net";
import { expect } from "vitest";
import { caughtUp } from "./redis.ts";
import { withoutModuleCategories, withoutModules } from "./wire.ts";

const quietMs = 250;

/**
 * Everything that the server sends, and whether it closed the connection.
 * @param expected - With it, the wait for a server that has not sent this yet is much longer.
 */
function exchange(port: number, bytes: Buffer, expected?: string): Promise<string> {
  return new Promise((resolve) => {
    const socket = connect(port, "127.0.0.1");
    let received = "";
    const end = (how: string): void => {
      clearTimeout(timer);
      socket.destroy();
      resolve(`${received}${how}`);
    };
    const wait = () => {
      const isLate = expected !== undefined && mask(`${received}<open>`) !== mask(expected);
      return setTimeout(endIfQuiet, isLate ? 20_000 : quietMs);
    };
    const endIfQuiet = async (): Promise<void> => {
      const before = received;
      await caughtUp(port).catch(() => {});
      if (received === before) end("<open>");
    };
    let timer = wait();
    socket.on("data", (data) => {
      received += data.toString("latin1");
      clearTimeout(timer);
      timer = wait();
    });
    socket.on("error", () => end("<closed>"));
    socket.on("end", () => end("<closed>"));
    socket.write(bytes);
  });
}

function mask(text: string): string {
  return withoutModuleCategories(withoutModules(text))
    .replace(/(MODULE command not allowed\.).*/g, "$1")
    .replace(/\$2\r\nid\r\n:\d+/g, "$2\r\nid\r\n:N")
    .replace(/\+\d+\.\d{6} \[0 127\.0\.0\.1:\d+\]/g, "+TIME [0 ADDRESS]");
}

export async function compareScripts(
  redisPort: number,
  port: number,
  scripts: readonly (string | Buffer)[],
): Promise<void> {
  const bytes = scripts.map((script) => Buffer.from(script as string));
  const pairs = await Promise.all(
    bytes.map(async (script) => {
      const expected = await exchange(redisPort, script);
      return [expected, await exchange(port, script, expected)];
    }),
  );
  const differing = pairs.flatMap(([expected, found], i) =>
    mask(expected) === mask(found)
      ? []
      : [
          {
            script: bytes[i]?.toString("latin1", 0, 80),
            expected: mask(expected),
            found: mask(found),
          },
        ],
  );
  expect(differing).toEqual([]);
}

const sessions = [
  "ping|ping a|ping a b|echo|echo x|echo x y",
  "multi|multi|exec|exec|discard",
  "multi|watch a|set s:a 1|exec",
  "multi|foo a b|exec|get s:b",
  "multi|get|exec",
  "multi|save|exec",
  "multi|shutdown|exec",
  "multi|select 3|set s:c 1|select 16|get s:c|exec|get s:c",
  "multi|quit|exec",
  "multi|reset|exec",
  "multi|hello 3|get s:none|exec|get s:none",
  "multi|ping|ping x|echo y|client getname|exec",
  "multi|client reply off|ping|exec|ping|client reply on",
  "watch s:w|multi|set s:w 1|exec|unwatch|watch|exec",
  "watch s:v|set s:v 1|multi|get s:v|exec",
  "discard|exec",
  "hello|hello 2|hello 3|hello 4|hello 1|hello x|hello 3 foo|hello 3 setname|hello 3 auth a",
  "hello 3 setname n|client getname|hello 2 setname 'a b'",
  // Redis sends no error for a wrong password while earlier replies wait to be sent.
  "auth a b|auth x|auth default b|auth a b c",
  "hello 3 auth a b",
  "select|select 1|select 15|select 16|select -1|select x|select 99999999999999999999",
  "select 99999999999|select -99999999999|select 2147483647",
  "slowlog reset|slowlog get 3000000000",
  "client pause 1 foo|client pause 99999999999999999999|client pause -1|client pause x write",
  "client|client foo|client setname|client setname 'a b'|client setname ab|client getname",
  "client setname ''|client getname|client id x|client getredir|client maint_notifications on",
  "client kill 1.2.3.4:5|client kill id x|client kill id 0|client kill foo bar|client kill id",
  "client kill type foo|client kill id 99999999|client kill skipme maybe|client kill user nobody",
  "client list type foo|client list id x|client list foo|client list type|client list id 999999",
  "client reply foo|client reply skip|ping|ping z|client reply off|ping|client reply on|ping",
  "client reply off|subscribe a|psubscribe b|unsubscribe|punsubscribe|client reply on|ping",
  "hello 3|client reply off|subscribe a|publish a x|unsubscribe|client reply on|ping",
  "hello 3|client reply skip|subscribe a|client reply skip|publish a x|client reply skip|reset",
  "hello 3|client reply off|multi|ping|subscribe a|publish a x|exec|client reply on|ping",
  "exec x|multi|exec x|exec",
  "watch s:q|exec x|set s:q 1|multi|ping|exec",
  "multi|monitor|ping|exec|get s:none",
  "pubsub channels a b|pubsub shardchannels a b|PUBSUB Channels a b",
  "hello 3|client reply off|debug protocol push|client reply on",
  "client no-evict x|client no-evict on|client no-evict off|client pause x|client pause 1 foo",
  "client unblock 99999|client unblock x|client caching yes|client trackinginfo|client unpause",
  "hello 3|client trackinginfo|client list id 99999999|acl getuser default|acl getuser nobody",
  "config|config foo|config get|config set a|config set foo bar|config get nothing-like-it",
  "config set maxclients abc|config set timeout -1|config set unixsocket x|config rewrite",
  "config set timeout 1 timeout 2|config set timeout 0 foo|config get databases",
  "config get proto-max-bulk-len|config get SLOWLOG-L*|config get maxmemory-policy",
  "hello 3|config get timeout",
  "slowlog|slowlog foo|slowlog get x|slowlog get -2|slowlog len x",
  "latency latest|latency history x|latency graph x|latency reset|latency foo",
  "memory|memory foo|memory usage|memory usage s:none|memory usage s:none samples x|memory purge",
  "wait x 0|wait 0 x|wait 0 0|wait 1 -1|wait",
  "shutdown foo|shutdown abort|bgsave foo|time x|lastsave x|shutdown save foo",
  "shutdown save nosave|shutdown nosave now save|shutdown abort now|shutdown save save abort",
  "shutdown abort abort|shutdown force abort|multi|shutdown save nosave|exec",
  "acl whoami|acl whoami x|acl cat|acl cat foo|acl users|acl list|acl deluser|acl foo",
  "command foo|command getkeys get|command getkeys set a b|command getkeys mset a b c d",
  "command list filterby foo bar|command info foo|command docs foo|command info get",
  "hello 3|command info get|command info foo|command docs foo",
  "cluster|cluster info|cluster nodes|cluster foo|asking",
  "pubsub|pubsub foo|pubsub numsub|pubsub numsub a b|pubsub channels zz*|pubsub shardnumsub a",
  "hello 3|pubsub numsub a b|pubsub shardnumsub a b|pubsub numsub|pubsub channels zz*",
  "subscribe a|get x|ping|ping x|echo x|subscribe b a|psubscribe p*|unsubscribe zz|quit",
  "hello 3|subscribe a|get s:none|ping|unsubscribe a|unsubscribe|punsubscribe|sunsubscribe",
  "unsubscribe|punsubscribe x|ssubscribe s|get x|sunsubscribe s|ping",
  "publish nobody x|spublish nobody x|publish x",
  "subscribe self1|reset|get s:none",
  "foo|foo a 'b c'|FOO|'\\x00a'|'a\\nb' 'c\\nd'|get|get a b|set a",
  "quit now|ping",
  "reset|reset x",
  "debug populate x|debug populate -1|debug populate|debug populate 1 a -1|debug populate 1 a b",
  "debug populate 1 a 2 3|debug populate 0|debug foo|debug foo bar|debug|debug object",
  "debug object a b|debug object s:none|debug protocol|debug protocol foo|debug sleep x",
  "debug error a b|debug error 'MY err'|debug replicate x|debug change-repl-id|debug reload foo",
  "debug quicklist-packed-threshold x|debug quicklist-packed-threshold 5gb|debug pause-cron 0",
  ...["", "hello 3|"].flatMap((hello) =>
    ["string", "integer", "double", "bignum", "null", "array", "set", "map", "attrib", "push"]
      .concat(["verbatim", "true", "false"])
      .map((type) => `${hello}debug protocol ${type}|ping`),
  ),
  "role x|readonly x|lolwut version 9999",
  "module|module list|module list x|module foo|module load|module load x|module unload x",
  "multi|module list|replicaof no one|failover|exec|multi|module load x|exec",
  "replicaof NO ONE|slaveof no one|replicaof no|replicaof a x|slaveof a 99999",
  "failover|failover abort|failover abort x|failover to a|failover to a x|failover to a 1 force",
  "failover timeout 0|failover timeout x|failover timeout 1 timeout 1|failover force|failover foo",
  "command list filterby pattern GE[T]|command list filterby pattern Config?Se*",
  "command list filterby aclcat FOO|command list filterby module X",
];

/** The scripts run at the same time, so each subscriber gets channels of its own. */
export const separateSessions = sessions
  .map((one, n) => (one.includes("subscribe a") ? one.replace(/\b[ab]\b/g, `$&${n}`) : one))
  .map((session) => `${session.split("|").join("\r\n")}\r\n`);
