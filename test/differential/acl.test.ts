// Goal: ACL rules mean the same as in Redis 8.8: which are valid, how ACL LIST shows
// them, and what they allow. Refused commands have the same errors.
// Method: documented examples, and random rules and commands, on both servers.
// @module-tag redis8
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Listening, serveRedis } from "../../src/servers/net/listen.ts";
import { QuickEngine } from "../../src/servers/net/testing/quick.ts";
import { listedCommands } from "../../src/state/acl/catalog.ts";
import { queueContainer } from "../../src/state/acl/queue-actions.ts";
import { categories } from "../../src/state/commands/command.ts";
import { commands } from "../../src/state/commands/table.ts";
import { RawClient } from "./client.ts";
import { randomCommand } from "./generator.ts";
import { notInRedis } from "./known.ts";
import { Choices } from "./random.ts";
import { redisOfTests } from "./redis.ts";
import { withoutModuleCategories } from "./wire.ts";

const redis = redisOfTests();
let listening: Listening;

beforeAll(async () => {
  const engine = new QuickEngine();
  listening = await serveRedis({ port: 0, engine, commands, report: console.error });
});

afterAll(() => listening?.close());

/** Connections to both servers, which get the same commands. */
class Pair {
  private readonly clients: readonly RawClient[];

  private constructor(clients: readonly RawClient[]) {
    this.clients = clients;
  }

  static async open(): Promise<Pair> {
    return new Pair([await RawClient.open(redis.port), await RawClient.open(listening.port)]);
  }

  send(args: readonly Buffer[]): Promise<Buffer[]> {
    return Promise.all(this.clients.map((client) => client.send(args)));
  }

  /** Compares the replies to a line of words. @returns the reply. */
  async same(line: string): Promise<string> {
    const words = line.split(" ").map((word) => Buffer.from(word.replaceAll("_", " ")));
    const [expected, found] = await this.send(words);
    const [own, theirs] = [found, expected].map((reply) => withoutModuleCategories(String(reply)));
    expect(own, line).toBe(theirs);
    return String(found);
  }

  close(): void {
    for (const client of this.clients) client.close();
  }
}

/** Examples of redis.io (ACL rules, ACL SETUSER, ACL GETUSER), and common mistakes. */
const documented = `acl setuser alice; acl getuser alice; acl list; acl users; auth alice x;
acl setuser alice on >p1pp0 ~cached:* +get; auth alice p1pp0; acl whoami; get foo;
get cached:1234; set cached:1234 zap; auth default x; acl list;
acl setuser alice +@set -sadd >alicepassword; acl getuser alice;
acl setuser alice ~objects:* ~items:* ~public:*; acl list;
acl setuser alice +select|0 -config +config|get; acl setuser virginia on nopass +get allkeys &*;
acl setuser virginia +GET allkeys (+SET_~app1*); acl getuser virginia; auth virginia x;
set app1 1; set app2 1; get app2; mget app2; auth default x; acl dryrun virginia set foo bar;
acl dryrun virginia set app1 bar; acl dryrun virginia publish a b; acl dryrun nobody get a;
acl dryrun virginia foo a; acl dryrun virginia get; acl dryrun virginia config;
acl dryrun virginia config foo a; acl dryrun virginia subscribe a; acl dryrun virginia ping;
acl setuser v on nopass +@all %R~r* %W~w* %RW~b* resetchannels &news.*; auth v x; get r1;
set r1 1; set w1 1; get w1; set w1 1 get; getdel r1; copy r1 w1; copy w1 r1; rename b1 b2;
append w1 x; strlen x; exists x; type r1; sort b1; sort b1 by w*; sort b1 by nosort;
sort b1 get #; sort b1 store r1; bitfield r1 get u8 0; bitfield w1 get u8 0; publish news.a x;
publish other x; psubscribe news.*; unsubscribe; punsubscribe; reset; auth v x;
psubscribe news.a*; multi; get r1; get x; exec; multi; set r1 1; set w1 1; exec; watch x;
georadius b1 1 1 1 m store x; auth default x; acl deluser default; acl deluser virginia nobody;
acl setuser a_b on; acl setuser x foo; acl setuser x +foo; acl setuser x +@foo;
acl setuser x -select|0; acl setuser x +config|get|x; acl setuser x ~* ~a;
acl setuser x &* &a; acl setuser x (+get; acl setuser x %x~a; acl setuser x %~a;
acl setuser x %RR~a; acl setuser x +|; acl setuser x reset +@all -@dangerous; acl getuser x;
acl setuser x (~a) clearselectors; acl getuser x; acl setuser x on skip-sanitize-payload;
acl getuser x; acl setuser x sanitize-payload; acl getuser x; acl cat; acl cat foo; acl genpass 0;
acl genpass x; acl genpass 5 x; acl genpass 5000; acl log 1 2; acl log reset; acl log;
acl log x; acl getuser nobody;
client kill user nobody; client kill user x; auth x; hello 2 auth x x; auth alice p1pp0;
acl whoami`;

const lines = documented.split(/;\s/);

test("acl: the documented examples", async () => {
  const pair = await Pair.open();
  for (const line of lines) await pair.same(line);
  pair.close();
});

const names = ["alpha", "beta", "a:1", "k1", "k2", "r1", "w1"];
const fixed =
  "allkeys resetkeys allchannels resetchannels allcommands nocommands +@all -@all on off nopass " +
  "resetpass >a reset clearselectors +select|0 -client|kill +config|get +foo ~a* %R~r* %W~w* " +
  "%RW~b* ~k? ~[ab]* &a* &a (+get_~a*) (+@read_%R~*) (+foo)";

const inBoth = listedCommands.filter(
  ({ name }) => !notInRedis.includes(name) && !name.startsWith(queueContainer),
);

function randomRule(choices: Choices): string {
  if (choices.once(3)) return choices.of(fixed.split(" "));
  const sign = choices.of(["+", "-"]);
  if (choices.once(2))
    return `${sign}@${choices.of(categories.slice(0, categories.indexOf("json")))}`;
  return sign + choices.of(inBoth).name;
}

test("acl: random rules allow the same commands", async () => {
  const pair = await Pair.open();
  const choices = new Choices(21);
  const known = commands.flatMap(({ name, subcommands }) => (subcommands ? [] : [name]));
  let allowed = 0;
  for (let n = 0; n < 300; n++) {
    const rules = choices.list(1 + choices.below(6), () => randomRule(choices));
    await pair.same("acl deluser u");
    await pair.same(`acl setuser u ${rules.join(" ")}`);
    await pair.same("acl getuser u");
    await pair.same("acl list");
    for (let call = 0; call < 10; call++) {
      const [name, ...args] = randomCommand(choices) as [Buffer, ...Buffer[]];
      const lower = name.toString("latin1").toLowerCase();
      if (!known.includes(lower)) continue;
      const words = args.map((arg) => (choices.once(3) ? Buffer.from(choices.of(names)) : arg));
      const dry = ["acl", "dryrun", "u"].map((word) => Buffer.from(word));
      const [expected, found] = await pair.send([...dry, name, ...words]);
      const line = `${rules.join(" ")}: ${[name, ...words].join(" ")}`;
      expect(String(found), line).toBe(String(expected));
      if (String(found) === "+OK\r\n") allowed++;
    }
  }
  expect(allowed).toBeGreaterThan(50);
  pair.close();
});
