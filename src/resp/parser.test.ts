// Goal: the parser returns the same commands however the bytes are split, uses memory only for
// received bytes, and neither crashes nor hangs on any input.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { defaultRespLimits, type RespLimits } from "./limits.ts";
import { RespParser } from "./parser.ts";

function argumentsOf(parser: RespParser): Buffer[] {
  const all: Buffer[] = [];
  for (let i = 0; i < parser.argc; i++)
    all.push(Buffer.from(parser.buffer.subarray(parser.starts[i], parser.ends[i])));
  return all;
}

function drain(parser: RespParser, into: Buffer[][] = []): Buffer[][] {
  while (parser.next()) into.push(argumentsOf(parser));
  return into;
}

function parse(...chunks: (string | Buffer)[]): { commands: string[][]; error: string | null } {
  const parser = new RespParser();
  const found: Buffer[][] = [];
  for (const chunk of chunks) {
    parser.feed(Buffer.from(chunk as string));
    drain(parser, found);
  }
  const commands = found.map((c) => c.map((a) => a.toString("latin1")));
  return { commands, error: parser.error };
}

function encode(command: Uint8Array[]): Buffer {
  const parts = [Buffer.from(`*${command.length}\r\n`)];
  for (const a of command)
    parts.push(Buffer.from(`$${a.length}\r\n`), Buffer.from(a), Buffer.from("\r\n"));
  return Buffer.concat(parts);
}

const commands = fc.array(
  fc.array(fc.uint8Array({ maxLength: 40 }), { minLength: 1, maxLength: 5 }),
  {
    minLength: 1,
    maxLength: 8,
  },
);

test("parser: any split of the bytes gives the same commands, with a reused buffer", async () => {
  await fc.assert(
    fc.property(
      commands,
      fc.array(fc.integer({ min: 1, max: 30 })),
      fc.boolean(),
      (list, cuts, big) => {
        const wanted = big ? [...list, [Buffer.alloc(9000, 7), Buffer.alloc(3, 1)]] : list;
        const bytes = Buffer.concat(wanted.map(encode));
        const parser = new RespParser();
        const shared = Buffer.alloc(bytes.length);
        const found: Buffer[][] = [];
        let at = 0;
        for (let turn = 0; at < bytes.length; turn++) {
          const size = Math.min(cuts.length > 0 ? cuts[turn % cuts.length] : 7, bytes.length - at);
          shared.fill(0xee);
          bytes.copy(shared, 0, at, at + size);
          parser.feed(shared, 0, size);
          drain(parser, found);
          at += size;
        }
        expect(found).toEqual(wanted.map((c) => c.map((a) => Buffer.from(a))));
        expect(parser.pendingBytes).toBe(0);
      },
    ),
    { numRuns: 300 },
  );
});

test("parser: detached bytes survive the reuse of the chunk", () => {
  const one = encode([Buffer.from("GET"), Buffer.from("a")]);
  const chunk = Buffer.concat([one, one, one.subarray(0, 9)]);
  const parser = new RespParser();
  parser.feed(chunk);
  expect(parser.next()).toBe(true);
  parser.detach();
  chunk.fill(0);
  expect(parser.next()).toBe(true);
  parser.detach();
  parser.feed(one.subarray(9));
  expect(drain(parser)).toHaveLength(1);
});

test("parser: hostile bytes never crash it, and errors are permanent", async () => {
  const piece = fc.oneof(
    fc.uint8Array({ maxLength: 30 }).map((b) => Buffer.from(b)),
    fc
      .constantFrom(
        "*",
        "$",
        "\r\n",
        "*3\r\n",
        "$3\r\n",
        "-1",
        "\r",
        "\n",
        "'",
        '"',
        "\\x",
        " ",
        "9999",
      )
      .map((t) => Buffer.from(t)),
  );
  await fc.assert(
    fc.property(fc.array(piece, { maxLength: 40 }), (pieces) => {
      const parser = new RespParser();
      for (const p of pieces) {
        parser.feed(p);
        drain(parser);
        const { error } = parser;
        if (error !== null) expect(error).toMatch(/^ERR Protocol error: /);
      }
      const whole = new RespParser();
      whole.feed(Buffer.concat(pieces));
      drain(whole);
      expect(whole.error).toBe(parser.error);
    }),
    { numRuns: 500 },
  );
});

test("parser: the texts of protocol errors equal those of Redis", () => {
  const cases: [string, string][] = [
    ["*x\r\n", "invalid multibulk length"],
    ["*01\r\n", "invalid multibulk length"],
    ["*2147483648\r\n", "invalid multibulk length"],
    ["*99999999999999999999\r\n", "invalid multibulk length"],
    ["*1\r\n$x\r\n", "invalid bulk length"],
    ["*1\r\n$-1\r\n", "invalid bulk length"],
    ["*1\r\n$536870913\r\n", "invalid bulk length"],
    ["*1\r\n:5\r\n", "expected '$', got ':'"],
    ["*1\r\n*1\r\n", "expected '$', got '*'"],
    [`*${"1".repeat(70_000)}`, "too big mbulk count string"],
    [`*1\r\n$${"1".repeat(70_000)}`, "too big bulk count string"],
    ["x".repeat(70_000), "too big inline request"],
    ['SET a "b\r\n', "unbalanced quotes in request"],
    ["SET a 'b'c\r\n", "unbalanced quotes in request"],
  ];
  for (const [bytes, text] of cases)
    expect(parse(bytes).error, bytes.slice(0, 20)).toBe(`ERR Protocol error: ${text}`);
});

test("parser: lower limits apply before authentication", () => {
  const parser = new RespParser();
  parser.authenticated = false;
  parser.feed(Buffer.from("*11\r\n"));
  expect(parser.next()).toBe(false);
  expect(parser.error).toContain("unauthenticated multibulk length");
  const other = new RespParser();
  other.authenticated = false;
  other.feed(Buffer.from("*1\r\n$16385\r\n"));
  expect(other.next()).toBe(false);
  expect(other.error).toContain("unauthenticated bulk length");
});

test("parser: inline commands with quotes, empty lines and empty arrays", () => {
  const { commands: found } = parse(
    'PING\r\n\r\n  \r\nSET k "a b\\x41\\n"\nget \'x\\\'y\' ""\r\n*-1\r\n*0\r\nping\n',
  );
  expect(found).toEqual([["PING"], ["SET", "k", "a bA\n"], ["get", "x'y", ""], ["ping"]]);
});

test("parser: a declared length allocates no memory", () => {
  const parser = new RespParser();
  parser.feed(Buffer.from(`*1000000\r\n$536870912\r\n${"x".repeat(1000)}`));
  expect(parser.next()).toBe(false);
  expect(parser.heldBytes).toBeLessThan(4096);
});

test("parser: a long argument in small pieces is copied a constant number of times", () => {
  const parser = new RespParser();
  const bytes = 16 << 20;
  parser.feed(Buffer.from(`*1\r\n$${bytes}\r\n`));
  parser.next();
  const piece = Buffer.alloc(1024, 65);
  const begin = process.cpuUsage();
  for (let sent = 0; sent < bytes; sent += piece.length) {
    parser.feed(piece);
    expect(parser.next()).toBe(false);
  }
  parser.feed(Buffer.from("\r\n"));
  expect(parser.next()).toBe(true);
  expect(parser.ends[0] - parser.starts[0]).toBe(bytes);
  expect(process.cpuUsage(begin).user / 1000).toBeLessThan(2000);
  // An idle client then holds no memory.
  expect(parser.next()).toBe(false);
  expect(parser.heldBytes).toBe(0);
  parser.feed(Buffer.from("PING\r\n"));
  expect(parser.next()).toBe(true);
  expect(parser.heldBytes).toBeLessThan(20_000);
});

test("parser: an unfinished command beyond the query limit is refused", () => {
  const parser = new RespParser({ ...defaultRespLimits(), queryBytesMax: 5000 });
  parser.feed(Buffer.from("*2\r\n$100000\r\n"));
  for (let i = 0; i < 10 && parser.error === null; i++) {
    parser.next();
    parser.feed(Buffer.alloc(1000));
  }
  expect(parser.error).toContain("query buffer limit");
});

function smallParser(changed: Partial<RespLimits> = {}): RespParser {
  const fitting = { count: 8, bytes: 10_000, valueBytes: 3000 };
  const limits = { ...defaultRespLimits(), bulkBytesMax: 3000, queryBytesMax: 10_000, fitting };
  return new RespParser({ ...limits, ...changed });
}

const values = (...lengths: number[]) => encode(lengths.map((length) => Buffer.alloc(length, "$")));

test.each([
  [[3, 3001], true],
  [[3001, 0, 50_000, 2], true],
  [[3, 3000], false],
  [Array(9).fill(1), true],
  [Array(8).fill(1), false],
  [Array(4).fill(3000), true],
  [[3000, 3000, 3000, 950], false],
])("parser: arguments of %j bytes are skipped: %s", (lengths, isSkipped) => {
  const command = values(...lengths);
  const input = Buffer.concat([values(4), command, values(1, 2)]);
  const size = { count: lengths.length, bytes: command.length, valueBytes: Math.max(...lengths) };
  for (const pieceBytes of [1, 2, 7, 1000, 4096, 5000]) {
    const parser = smallParser();
    const counts: number[] = [];
    for (let at = 0; at < input.length; at += pieceBytes) {
      parser.feed(input.subarray(at, at + pieceBytes));
      counts.push(...drain(parser).map(({ length }) => length));
      expect(parser.heldBytes).toBeLessThan(15_000);
    }
    expect([counts, parser.error]).toEqual([[1, isSkipped ? 0 : lengths.length, 2], null]);
    if (isSkipped) expect(parser.skipped).toEqual(size);
  }
});

test("parser: a raised limit for values does not admit a command that is too large", () => {
  const parser = smallParser({ bulkBytesMax: 1 << 20 });
  const input = Buffer.concat([values(3, 50_000), values(3, 5000)]);
  const counts = [input.subarray(0, 100), input.subarray(100)].flatMap((piece) => {
    parser.feed(piece);
    return drain(parser).map(({ length }) => length);
  });
  expect(counts).toEqual([0, 2]);
});

test("parser: nothing is skipped for a changed limit, before AUTH, or for malformed input", () => {
  const errorOf = (parser: RespParser, ...pieces: Buffer[]) => {
    for (const piece of pieces) {
      parser.feed(piece);
      drain(parser);
    }
    return parser.error;
  };
  expect(errorOf(smallParser({ bulkBytesMax: 2000 }), values(2001))).toMatch(/bulk length/);
  const long = values(3000, 3000, 3000);
  const halves = [long.subarray(0, 10), long.subarray(10)];
  expect(errorOf(smallParser({ queryBytesMax: 5000 }), ...halves)).toMatch(/query buffer/);
  const unknown = Object.assign(smallParser(), { authenticated: false });
  expect(errorOf(unknown, values(20_000))).toMatch(/unauthenticated/);
  for (const text of [
    "*1\r\n$536870913\r\n",
    "*9\r\n$1\r\na\r\n+a\r\n",
    `*9\r\n$${"1".repeat(20)}`,
  ])
    expect(errorOf(smallParser(), Buffer.from(text))).toMatch(/invalid bulk length/);
});
