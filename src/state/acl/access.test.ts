// Goal: no arguments hide a key from the permission check. Every key that a command reads or
// changes is among the keys that are checked, and a change needs the permission to write.
// Method: random commands, including ones with repeated options, on a keyspace that records the
// keys.
import { expect, test } from "vitest";
import { randomCommand } from "../../../test/differential/generator.ts";
import { Choices } from "../../../test/differential/random.ts";
import { sized } from "../../platform/testing/sized.ts";
import { ValueReply } from "../../resp/values.ts";
import { Args } from "../commands/args.ts";
import type { CommandSpec } from "../commands/command.ts";
import { runCommand } from "../commands/dispatch.ts";
import { commandNamed, withoutContainer } from "../commands/table.ts";
import { OracleKeyspace } from "../commands/testing/oracle.ts";
import type { Keyspace } from "../keyspace/api.ts";
import { CommandAccess, needOf, reads, writes } from "./access.ts";
import { KeyPattern } from "./patterns.ts";
import { accessOf } from "./refusal.ts";
import { User } from "./user.ts";

/** Methods that only announce or report keys. */
const quiet = ["prefetch", "notify", "wake"];

/** The keys in the arguments of a method of `Database`. */
function keysIn(method: string, args: readonly unknown[]): Buffer[] {
  if (quiet.includes(method)) return [];
  // These take a buffer, and the positions of the key in it.
  const at = ["replyWithString", "setPlain"].indexOf(method);
  if (at >= 0) {
    const [buffer, start, end] = args.slice(1 - at) as [Buffer, number, number];
    return [buffer.subarray(start, end)];
  }
  const buffers = args.filter((arg): arg is Buffer => Buffer.isBuffer(arg));
  return method === "setString" ? buffers.slice(0, 1) : buffers;
}

class Recorder {
  readonly keyspace = new OracleKeyspace();
  readonly touched = new Set<string>();
  private readonly databases = Array.from({ length: 16 }, (_, n) => this.recording(n));
  readonly all = new Proxy<Keyspace>(this.keyspace, {
    get: (target, name) => {
      if (name === "database") return (n: number) => this.databases[n];
      const value: unknown = Reflect.get(target, name);
      return typeof value === "function" ? value.bind(target) : value;
    },
  });

  private recording(number: number) {
    return new Proxy(this.keyspace.database(number), {
      get: (target, name) => {
        const value: unknown = Reflect.get(target, name);
        if (typeof value !== "function") return value;
        return (...args: unknown[]) => {
          for (const key of keysIn(String(name), args)) this.touched.add(key.toString("latin1"));
          return value.apply(target, args);
        };
      },
    });
  }

  /** The log position of each key's last change. */
  versions(): Map<string, number> {
    const rows = this.keyspace.contents.flatMap((entries, db) =>
      [...entries].map(([key, { modified }]): [string, number] => [`${db} ${key}`, modified.index]),
    );
    return new Map(rows);
  }
}

/** Repeats some of the arguments at another place. */
function withRepetition(choices: Choices, args: Buffer[]): Buffer[] {
  if (!choices.once(3) || args.length < 3) return args;
  const from = 1 + choices.below(args.length - 1);
  const some = args.slice(from, from + 1 + choices.below(4));
  const at = 1 + choices.below(args.length);
  return [...args.slice(0, at), ...some, ...args.slice(at)];
}

/** A user who may access these keys and no others. */
function userOf(keys: readonly string[]): User {
  const user = new User("u");
  user.change("+@all");
  for (const key of keys) {
    const pattern = key.replace(/[*?[\]\\^-]/g, "\\$&");
    user.root.keys.push(new KeyPattern(pattern, reads | writes));
  }
  return user;
}

/** Commands that find keys by themselves, and may be forbidden only as a whole. */
const searching = ["keys", "scan", "randomkey", "flushall", "flushdb", "swapdb", "dbsize"];
/** Change groups of a stream or an encoding, which Redis counts as reading. */
const readsByName = ["xreadgroup", "pfcount", "pfdebug"];

test("access: every key that a command touches is checked", { tags: "slow" }, () => {
  const choices = new Choices(11);
  const recorder = new Recorder();
  const context = { keyspace: recorder.all, db: recorder.all.database(0) };
  let checked = 0;
  for (let n = 0; n < sized(6000, 12_000); n++) {
    const [name, ...rest] = withRepetition(choices, randomCommand(choices)) as [Buffer];
    const args = Args.of(...rest);
    const spec = withoutContainer(commandNamed(name.toString("latin1")) as CommandSpec, args);
    if (searching.includes(spec.name) || spec.readsOtherKeys?.(args)) continue;
    const access = accessOf(spec);
    const found = access.findKeys(args);
    const before = recorder.versions();
    recorder.touched.clear();
    runCommand(spec, context, args, new ValueReply());
    const line = [name, ...rest].join(" ");
    const keys = found.map(({ at }) => args.text(at));
    for (const key of recorder.touched) expect(keys, line).toContain(key);
    checked += recorder.touched.size;
    const forbidden = [...recorder.touched][0];
    const others = keys.filter((key) => key !== forbidden);
    expect(userOf(keys).denial(access, args, 0), line).toBeNull();
    if (forbidden !== undefined)
      expect(userOf(others).denial(access, args, 0), line).not.toBeNull();
    if (readsByName.includes(spec.name)) continue;
    const written = found
      .filter(({ flags }) => (needOf(flags) & writes) !== 0)
      .map(({ at }) => args.text(at));
    const after = recorder.versions();
    for (const place of new Set([...before.keys(), ...after.keys()]))
      if (before.get(place) !== after.get(place))
        expect(written, line).toContain(place.slice(place.indexOf(" ") + 1));
  }
  expect(checked).toBeGreaterThan(3000);
});

test("access: the destination of SORT is checked behind keys with the names of options", () => {
  for (const option of ["limit", "by", "get"]) {
    const args = Args.of("list", "STORE", option, "ASC", "STORE", "secret");
    const spec = commandNamed("sort") as CommandSpec;
    expect(userOf(["list", option]).denial(accessOf(spec), args, 0), option).not.toBeNull();
  }
});

test("access: a command without ACL categories is refused to a restricted user", () => {
  const user = User.parse("u", "on ~* &* +@all -get");
  const denial = user?.denial(new CommandAccess("unlisted", false, {}), Args.of(), 0);
  expect(denial?.reason).toBe("command");
});
