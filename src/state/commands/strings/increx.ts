/**
 * INCREX key [BYINT increment | BYFLOAT increment] [LBOUND lowerbound] [UBOUND upperbound]
 * [SATURATE] [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds |
 * PERSIST] [ENX]
 *
 * Reply: the new value, and the amount that was added. A sum outside the bounds changes nothing;
 * with SATURATE it is clamped to the bound. With ENX, only a key without an expiry gets one.
 * https://redis.io/docs/latest/commands/increx/
 * @module
 */
import type { Reply } from "../../../resp/reply.ts";
import type { Database } from "../../keyspace/api.ts";
import { CommandError } from "../../keyspace/errors.ts";
import type { Args } from "../args.ts";
import { clausesFor, OptionReader } from "../clauses.ts";
import { defineCommand } from "../command.ts";
import type { ExpireUnit } from "../expiry.ts";
import { textMax } from "../long-double.ts";
import { type BoundedSum, floatSum, integerSum, type Places } from "./bounded-sums.ts";
import { optionExpireAt, timeClauses } from "./options.ts";

interface Options extends Places {
  isFloat: boolean;
  unit: ExpireUnit | undefined;
  timeAt: number;
  persist: boolean;
  onlyIfLasting: boolean;
}

interface Parsed {
  readonly args: Args;
  readonly options: Options;
  readonly sum: BoundedSum;
}

const sumOf = (args: Args, options: Options): BoundedSum =>
  options.isFloat ? floatSum(args, options) : integerSum(args, options);

/** Redis reports an invalid increment before any later option. */
function checkIncrement(args: Args, options: Options): void {
  sumOf(args, { ...options, lowerAt: 0, upperAt: 0 });
}

/** No option may be repeated. */
const reader = new OptionReader<Options>({
  ...clausesFor<string, Options>(["byint", "byfloat"], (keyword) => ({
    group: "increment",
    hasOperand: true,
    store(options, at, args) {
      options.byAt = at;
      options.isFloat = keyword === "byfloat";
      checkIncrement(args, options);
    },
  })),
  lbound: { hasOperand: true, store: (options, at) => (options.lowerAt = at) },
  ubound: { hasOperand: true, store: (options, at) => (options.upperAt = at) },
  saturate: { store: (options) => (options.saturates = true) },
  ...timeClauses(false),
  persist: { group: "expiry", notAfter: ["enx"], store: (options) => (options.persist = true) },
  enx: { notAfter: ["persist"], store: (options) => (options.onlyIfLasting = true) },
});

function parse(args: Args): Parsed {
  const options = reader.read(args, 1, {
    byAt: 0,
    isFloat: false,
    lowerAt: 0,
    upperAt: 0,
    saturates: false,
    unit: undefined,
    timeAt: 0,
    persist: false,
    onlyIfLasting: false,
  });
  const sum = sumOf(args, options);
  if (options.onlyIfLasting && options.unit === undefined)
    throw new CommandError("ERR ENX flag requires an expiration");
  return { args, options, sum };
}

function store(db: Database, { args, options }: Parsed, text: string, given?: number): void {
  const key = args.bytes(0);
  const expires = db.expireAt(key) > 0;
  const expireAt = options.onlyIfLasting && expires ? undefined : given;
  if (expireAt !== undefined && expireAt <= db.nowMs) {
    if (db.delete(key)) db.notify("g", "del", key);
    return;
  }
  const lifetime = expireAt === undefined ? { keepTtl: !options.persist } : { expireAt };
  db.setString(key, Buffer.from(text, "latin1"), { ...lifetime, isUpdate: true });
  db.notify("$", options.isFloat ? "incrbyfloat" : "incrby", key);
  if (expireAt !== undefined) db.notify("g", "expire", key);
  else if (options.persist && expires) db.notify("g", "persist", key);
}

function run(db: Database, call: Parsed, reply: Reply): void {
  const { args, options, sum } = call;
  const expireAt = optionExpireAt(args, options, db.nowMs, "increx");
  const { value, added, isRefused } = sum(db.budget, db.getString(args.bytes(0), textMax));
  if (!isRefused) store(db, call, value, expireAt);
  reply.array(2);
  for (const text of [value, added])
    if (options.isFloat) reply.decimal(text);
    else reply.integer(BigInt(text));
}

export const increx = defineCommand<Parsed>({
  name: "increx",
  code: 0x0214,
  arity: -2,
  flags: ["write", "denyoom", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  cost: { argumentUnits: 200 },
  group: "string",
  since: "8.8.0",
  summary: "Adds to a number within bounds, and optionally sets its expiry",
  complexity: "O(1)",
  arguments:
    "key@0 increment?{float:double=BYFLOAT|integer:integer=BYINT} saturate=? " +
    "lowerbound:string=LBOUND? upperbound:string=UBOUND? expiration?{seconds:integer=EX|" +
    "milliseconds:integer=PX|unix-time-seconds:unix-time=EXAT|" +
    "unix-time-milliseconds:unix-time=PXAT|persist=} enx=?",
  parse,
  run: ({ db }, call, reply) => run(db, call, reply),
});
