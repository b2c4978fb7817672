// Goal: a key is read with ordinary commands only if they show all of it. Any other key is named.
// Method: a scripted source with the single key "k", whose replies each test sets.
import { expect, test, vi } from "vitest";
import { ReplyError, type Value } from "../../resp/values.ts";
import { sealParts } from "../../state/commands/rdb/payload.ts";
import { encodeLong } from "../../state/commands/rdb/strings.ts";
import { type Endpoint, RedisClient } from "../client.ts";
import { Findings } from "../findings.ts";
import { RdbLoader } from "../rdb/loader.ts";
import { ScanSource } from "./source.ts";
import { ValueSource } from "./values.ts";

const text = (value: string): Buffer => Buffer.from(value);
const page = (...words: string[]): Value => [text("0"), words.map(text)];
const dumpOf = (type: number, version: number): Buffer => sealParts([Buffer.of(type, 0)], version);

const values: Readonly<Record<string, Value>> = {
  MEMORY: 100,
  PEXPIRETIME: -1,
  SSCAN: page("first", "second"),
  HSCAN: page("field", "value"),
  ZSCAN: page("first", "1"),
  "JSON.GET": text("[1]"),
  INFO: text("redis_version:8.8.0\r\ndb0:keys=1,subexpiry=0"),
};

/** @returns the lines of the report, and the commands that the target would receive. */
async function read(replies: Readonly<Record<string, Value>>) {
  const all = { ...values, ...replies };
  const answer = ([name]: string[]) => all[name] ?? new ReplyError("ERR unknown command");
  const exchange = async (commands: string[][]) => commands.map(answer);
  const call = async (...words: string[]) => answer(words);
  const client = { exchange, call, keepAlive: () => {} } as unknown as RedisClient;
  vi.spyOn(RedisClient, "open").mockResolvedValueOnce(client);
  const listed: string[] = [];
  const sent: string[] = [];
  const list = (line: string): void => void listed.push(line.replace(/^.*database 0: /, ""));
  const findings = new Findings(
    { list, note: () => {}, progress: () => {}, stopping: false },
    true,
  );
  const source = new ValueSource(await ScanSource.open({} as Endpoint), findings);
  for await (const { inputs } of source.read(0, [text("k")]))
    for (const input of inputs)
      await new RdbLoader({
        input,
        findings,
        databaseCount: 1,
        shiftsExpiries: true,
        takes: () => true,
        select: async () => {},
        loaded: () => null,
        send: (...words) => {
          sent.push(words.join(" "));
          return null;
        },
      }).run();
  return { listed, sent: sent.join() };
}

test.for([
  ["set", 40, 16, /^a set in a newer encoding \(type 40 .*expiring members/],
  ["zset", 41, 16, /^a sorted set in a newer encoding/],
  ["hash", 42, 16, /^a hash in a newer encoding/],
  ["hash", 29, 81, /^a hash in a newer encoding/],
  ["set", 30, 16, /^a set in a newer encoding/],
  ["set", 32, 11, /^a set of Dragonfly with expiring members/],
  ["hash", 31, 11, /^a hash of Dragonfly with expiring fields/],
  ["hash", 243, 14, /^a value to which a module has attached data/],
] as const)("scan: a %s of type %i in version %i is named", async ([TYPE, type, version, kind]) => {
  const found = await read({ TYPE, DUMP: dumpOf(type, version) });
  expect(found).toEqual({ listed: [expect.stringMatching(kind)], sent: "" });
});

test.for([
  ["hash", 29, 15, "field"],
  ["hash", 32, 16, "field"],
  ["ReJSON-RL", 30, 11, "[1]"],
] as const)(
  "scan: a %s of type %i in version %i is copied",
  async ([TYPE, type, version, part]) => {
    const found = await read({ TYPE, DUMP: dumpOf(type, version) });
    expect(found).toEqual({ listed: [], sent: expect.stringContaining(part) });
  },
);

test.for([
  ["without DUMP", {}],
  ["that is too large for DUMP", { MEMORY: 100 << 20, DUMP: dumpOf(2, 14) }],
] as const)("scan: a set %s is copied only if no member expires", async ([, replies]) => {
  const withTimes = (...times: number[]) => read({ ...replies, TYPE: "set", SPEXPIRETIME: times });
  expect(await withTimes(-1, 2e12)).toEqual({ listed: ["a set with expiring members"], sent: "" });
  expect((await withTimes(-1, -1)).sent).toMatch(/first.*second/s);
  const { sent } = await withTimes(-1, -2);
  expect([sent.includes("first"), sent.includes("second")]).toEqual([true, false]);
});

test("scan: a source that hides SPEXPIRETIME is refused only if members may expire", async () => {
  const withInfo = (version: string, count: number) =>
    read({ TYPE: "set", INFO: text(`redis_version:${version}\r\ndb0:subexpiry=${count}`) });
  await expect(withInfo("8.12.0", 1)).rejects.toThrow("refuses SPEXPIRETIME");
  expect((await withInfo("8.12.0", 0)).sent).toContain("second");
  expect((await withInfo("8.10.2", 1)).sent).toContain("second");
});

/** A module's value without data. Its id consists of nine 6-bit characters and a version. */
function moduleDump(name: string): Buffer {
  const characters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
  const id = [...name].reduce((sum, one) => (sum << 6n) | BigInt(characters.indexOf(one)), 0n);
  return sealParts([Buffer.of(7), encodeLong(id << 10n), Buffer.of(0)], 12);
}

test.for([
  ["TDIS-TYPE", "a t-digest"],
  ["MBbloomCF", "a cuckoo filter"],
  ["bloomfltr", "a Bloom filter of Valkey, whose hash function differs from Redis's"],
  ["other-one", "a value of the module type other-one"],
])("scan: the type %s is named in words, with and without DUMP", async ([TYPE, words]) => {
  expect((await read({ TYPE })).listed).toEqual([words]);
  expect((await read({ TYPE, DUMP: moduleDump(TYPE) })).listed).toEqual([words]);
});
