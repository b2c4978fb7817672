/**
 * The operations that clients run. Each kind has objects of its own: a key, or two keys that change
 * together. `program/histories.go` knows what each operation does.
 * @module
 */
import type { Choices } from "../differential/random.ts";
import { type Argument, type Client, type Reply, ServerError } from "../support/resp.ts";

export interface Operation {
  /** As in `program/histories.go`. */
  readonly name: string;
  readonly args: readonly string[];
  /** @returns the result; null if the operation had no effect. @throws ServerError. */
  run(client: Client): Promise<string | null>;
}

/** @param text - Unique, and contains the marker. */
type Kind = (object: string, text: string, choices: Choices) => Operation;

function text(reply: Reply | undefined): string {
  if (reply instanceof ServerError) throw reply;
  return reply === null || reply === undefined ? "" : String(reply);
}

/** An operation of one command. */
function simple(
  name: string,
  args: readonly string[],
  command: readonly Argument[],
  result: (reply: Reply) => string = text,
): Operation {
  return { name, args, run: async (client) => result(await client.call(...command)) };
}

const list = (reply: Reply): string => (reply as Reply[]).map((item) => `${text(item)} `).join("");
const balances = (reply: Reply): string =>
  (reply as Reply[]).map((item) => text(item) || "0").join(" ");

/** Runs MULTI, the commands and EXEC. Null: a watched key has changed. */
async function transaction(client: Client, commands: Argument[][]): Promise<Reply[] | null> {
  const replies = await Promise.all(client.sendAll([["MULTI"], ...commands, ["EXEC"]]));
  const last = replies.at(-1) as Reply;
  if (last instanceof ServerError) throw replies.find((reply) => reply instanceof ServerError);
  return last as Reply[] | null;
}

const script = `if (redis.call('GET', KEYS[1]) or '') ~= ARGV[1] then return 0 end
redis.call('SET', KEYS[1], ARGV[2]) return 1`;

/** Some values are larger than a part of an entry in etcd (1 MiB), or than the cache. */
const paddingBytes = [0, 0, 0, 0, 0, 0, 1000, 20_000, 20_000, 100_000];
const largestPaddingBytes = 1_500_000;

function padded(value: string, choices: Choices): string {
  return value + "~".repeat(choices.once(200) ? largestPaddingBytes : choices.of(paddingBytes));
}

/** The last value that a client saw in each register. It is often the right one to compare with. */
const seen = new Map<string, string>();

function compareAndSet(key: string, value: string, byScript: boolean): Operation {
  const old = seen.get(key) ?? "";
  const watched = async (client: Client): Promise<string | null> => {
    await client.call("WATCH", key);
    if (text(await client.call("GET", key)) !== old) {
      await client.call("UNWATCH");
      return "0";
    }
    return (await transaction(client, [["SET", key, value]])) && "1";
  };
  const scripted = async (client: Client): Promise<string> =>
    text(await client.call("EVAL", script, 1, key, old, value));
  return { name: "compare-and-set", args: [old, value], run: byScript ? scripted : watched };
}

function readRegister(key: string): Operation {
  const keep = (reply: Reply): string => {
    seen.set(key, text(reply));
    return text(reply);
  };
  return simple("get", [], ["GET", key], keep);
}

/** Short lifetimes race with renewals, and long ones reveal a jump of the time. */
const lifetimesMs = [30, 30, 100, 100, 2000, 60_000, 600_000];

function expiring(key: string, value: string, choices: Choices): Operation {
  if (choices.once(2)) return simple("get-expiring", [], ["GET", key]);
  if (choices.once(20)) return simple("renew-expiring", ["never"], ["PERSIST", key]);
  const lifetimeMs = 1 + choices.below(choices.of(lifetimesMs));
  const atMs = Date.now() + lifetimeMs;
  // On the clock of the history.
  const deadline = String(Math.round((performance.now() + lifetimeMs) * 1000));
  if (choices.once(2)) return simple("renew-expiring", [deadline], ["PEXPIREAT", key, atMs]);
  const set = ["SET", key, value, "PXAT", atMs];
  if (choices.once(2)) return simple("set-expiring", [value, deadline], set);
  return simple("acquire-expiring", [value, deadline], [...set, "NX"]);
}

export const kinds: Readonly<Record<string, Kind>> = {
  register: (key, unique, choices) => {
    const value = padded(unique, choices);
    if (choices.once(2)) return readRegister(key);
    if (choices.once(2)) return simple("set", [value], ["SET", key, value]);
    return compareAndSet(key, value, choices.once(2));
  },
  counter: (key, _, choices) =>
    choices.once(4) ? simple("get", [], ["GET", key]) : simple("increment", [], ["INCR", key]),
  text: (key, value, choices) =>
    choices.once(3)
      ? simple("get", [], ["GET", key])
      : simple("append", [value], ["APPEND", key, value]),
  list: (key, value, choices) =>
    choices.once(3)
      ? simple("get", [], ["LRANGE", key, 0, -1], list)
      : simple("push", [value], ["RPUSH", key, value]),
  accounts: (key, _, choices) => {
    const one = `${key}:a`;
    const other = `${key}:b`;
    if (choices.once(3)) return simple("transfer", ["0"], ["MGET", one, other], balances);
    const amount = 1 + choices.below(100);
    const commands = [
      ["DECRBY", one, amount],
      ["INCRBY", other, amount],
    ];
    const run = async (client: Client) => balances(await transaction(client, commands));
    return { name: "transfer", args: [String(amount)], run };
  },
  expiring,
};

/** Reads an object of any kind. */
export function finalRead(kind: string, object: string): Operation {
  if (kind === "list") return simple("get", [], ["LRANGE", object, 0, -1], list);
  if (kind === "accounts")
    return simple("transfer", ["0"], ["MGET", `${object}:a`, `${object}:b`], balances);
  if (kind !== "expiring") return simple("get", [], ["GET", object]);
  // Without an expiry, the key is the same on all nodes, whenever they are compared.
  const run = async (client: Client): Promise<string> =>
    text((await transaction(client, [["GETEX", object, "PERSIST"]]))?.[0]);
  return { name: "keep-expiring", args: ["never"], run };
}
