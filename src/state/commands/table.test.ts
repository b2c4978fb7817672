// Goal: the codes of commands never change, and every command is found by its name.

import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { codeToSpec, commandNamed, commands } from "./table.ts";

/** Permanent, because log entries contain these codes. Add rows; never change or remove one. */
const codes: Readonly<Record<string, number>> = {
  del: 0x0101,
  unlink: 0x0102,
  rename: 0x0103,
  renamenx: 0x0104,
  copy: 0x0105,
  expire: 0x0106,
  pexpire: 0x0107,
  expireat: 0x0108,
  pexpireat: 0x0109,
  persist: 0x010a,
  move: 0x010b,
  restore: 0x010c,
  sort: 0x010d,
  "restore-asking": 0x010e,
  set: 0x0201,
  setnx: 0x0202,
  setex: 0x0203,
  psetex: 0x0204,
  getset: 0x0205,
  getex: 0x0206,
  getdel: 0x0207,
  append: 0x0208,
  setrange: 0x0209,
  incr: 0x020a,
  decr: 0x020b,
  incrby: 0x020c,
  decrby: 0x020d,
  incrbyfloat: 0x020e,
  mset: 0x020f,
  msetnx: 0x0210,
  setbit: 0x0301,
  bitop: 0x0302,
  bitfield: 0x0303,
  flushdb: 0x0401,
  flushall: 0x0402,
  swapdb: 0x0403,
  hset: 0x0501,
  hsetnx: 0x0502,
  hmset: 0x0503,
  hdel: 0x0504,
  hincrby: 0x0505,
  hincrbyfloat: 0x0506,
  lpush: 0x0601,
  rpush: 0x0602,
  lpushx: 0x0603,
  rpushx: 0x0604,
  lpop: 0x0605,
  rpop: 0x0606,
  lset: 0x0607,
  linsert: 0x0608,
  lrem: 0x0609,
  ltrim: 0x060a,
  lmove: 0x060b,
  rpoplpush: 0x060c,
  lmpop: 0x060d,
  blpop: 0x060e,
  brpop: 0x060f,
  blmove: 0x0610,
  brpoplpush: 0x0611,
  blmpop: 0x0612,
  sadd: 0x0701,
  srem: 0x0702,
  spop: 0x0703,
  smove: 0x0704,
  sinterstore: 0x0705,
  sunionstore: 0x0706,
  sdiffstore: 0x0707,
  zadd: 0x0801,
  zincrby: 0x0802,
  zrem: 0x0803,
  zremrangebyrank: 0x0804,
  zremrangebyscore: 0x0805,
  zremrangebylex: 0x0806,
  zpopmin: 0x0807,
  zpopmax: 0x0808,
  zmpop: 0x0809,
  zrangestore: 0x080a,
  zunionstore: 0x080b,
  zinterstore: 0x080c,
  zdiffstore: 0x080d,
  bzpopmin: 0x080e,
  bzpopmax: 0x080f,
  bzmpop: 0x0810,
  geoadd: 0x0901,
  geosearchstore: 0x0902,
  georadius: 0x0903,
  georadiusbymember: 0x0904,
  xadd: 0x0a01,
  xdel: 0x0a02,
  xtrim: 0x0a03,
  xsetid: 0x0a04,
  "xgroup|create": 0x0a05,
  "xgroup|setid": 0x0a06,
  "xgroup|destroy": 0x0a07,
  "xgroup|createconsumer": 0x0a08,
  "xgroup|delconsumer": 0x0a09,
  xreadgroup: 0x0a0a,
  xack: 0x0a0b,
  xclaim: 0x0a0c,
  xautoclaim: 0x0a0d,
  pfadd: 0x0b01,
  pfcount: 0x0b02,
  pfmerge: 0x0b03,
  pfdebug: 0x0b04,
  eval: 0x0c01,
  evalsha: 0x0c02,
  "script|load": 0x0c03,
  "script|flush": 0x0c04,
  fcall: 0x0c05,
  "function|load": 0x0c06,
  "function|delete": 0x0c07,
  "function|flush": 0x0c08,
  "function|restore": 0x0c09,
};
/** Writes without Redis's flag "write". */
const unmarked = ["pfcount", "eval", "evalsha", "script|load", "script|flush", "fcall"];

test("table: the codes of writes do not change, and reads have none", () => {
  const all = commands.flatMap((spec) => [spec, ...(spec.subcommands ?? [])]);
  const actual = all.filter(({ code }) => code !== 0).map(({ name, code }) => [name, code]);
  expect(Object.fromEntries(actual)).toEqual(codes);
  const writes = all.filter(({ flags }) => flags.includes("write")).map(({ name }) => name);
  expect([...writes, ...unmarked].sort()).toEqual(Object.keys(codes).sort());
});

test("table: codes and names are unique, fit in 16 bits and identify the command", () => {
  expect(new Set(Object.values(codes)).size).toBe(Object.keys(codes).length);
  expect(new Set(commands.map(({ name }) => name)).size).toBe(commands.length);
  for (const [name, code] of Object.entries(codes)) {
    expect(code).toBeLessThan(0x10000);
    expect(codeToSpec(code)?.name).toBe(name);
  }
  expect(codeToSpec(0)).toBeUndefined();
});

test("table: only names are found, in any case", () => {
  for (const spec of commands) {
    expect(commandNamed(spec.name.toUpperCase())).toBe(spec);
    expect(commandNamed(`${spec.name}?`)).toBeUndefined();
  }
  for (const name of ["", "nope", "get\0"]) expect(commandNamed(name)).toBeUndefined();
});

test("table: clients cannot call the writes that the node proposes itself", () => {
  expect(codeToSpec(0x0404)?.name).toBe("encodinglimits");
  expect(commandNamed("encodinglimits")).toBeUndefined();
});

test("table: docs/formats lists the code of every command", () => {
  const page = readFileSync(new URL("../../../docs/formats/log-entry.md", import.meta.url), "utf8");
  for (const [name, code] of Object.entries(codes))
    expect(page).toContain(
      `\`${code.toString(16).padStart(4, "0")}\` ${name.toUpperCase().replace("|", " ")}`,
    );
});
