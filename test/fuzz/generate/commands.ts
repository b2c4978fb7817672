/**
 * Commands from their grammar, with extreme numbers and sizes. The grammar is that of the command
 * table, so a new command takes part without a change here. The generators of the differential
 * tests add valid commands, which fill the keys.
 * @module
 */

import { inert, shared } from "../../../src/servers/redis/config/parameters.ts";
import { FakeServer } from "../../../src/servers/redis/testing/fake.ts";
import { type Argument, parseArguments } from "../../../src/state/commands/syntax.ts";
import { aggregators } from "../../../src/state/commands/timeseries/bucket.ts";
import { blockingCommands } from "../../differential/generate/blocking.ts";
import { largeCommands } from "../../differential/generate/large.ts";
import { serverCommands } from "../../differential/generate/server.ts";
import { type CollectionType, Words } from "../../differential/generate/words.ts";
import { type Maker, randomCommand } from "../../differential/generator.ts";
import type { Choices } from "../../differential/random.ts";
import { type Command, sinkPort } from "../steps.ts";
import { JsonInputs } from "./json.ts";
import { SearchInputs } from "./search.ts";
import { double, edge, integer, longText, mutate, pattern, textOf } from "./values.ts";

interface Grammar {
  readonly words: readonly string[];
  /** Null: a command of the server. */
  readonly group: string | null;
  readonly all: readonly Argument[];
}

const grammars: readonly Grammar[] = new FakeServer().redis.table.all
  .filter(({ subcommands }) => subcommands === null)
  .map(({ name, spec, server }) => ({
    words: name.split("|"),
    group: spec?.group ?? null,
    all: parseArguments((spec ?? server)?.arguments ?? "word?*"),
  }));
const ofData = grammars.filter(({ group }) => group !== null);
const ofServer = grammars.filter(({ group }) => group === null);
const ofGroup = Map.groupBy(ofData, ({ group }) => group);

const typeOfGroup: Readonly<Record<string, CollectionType>> = {
  hash: "hash",
  list: "list",
  set: "set",
  stream: "stream",
  "sorted-set": "zset",
  geo: "zset",
};

/** Parameters that cannot lock out the fuzzer's own clients, or turn off its observers. */
const parameters = [
  ...Object.keys({ ...inert, ...shared, ...shared }),
  ...["tracking-table-max-keys", "acllog-max-len", "slowlog-max-len", "latency-tracking"],
  ...["latency-tracking-info-percentiles", "lfu-log-factor", "lfu-decay-time", "maxmemory-policy"],
];
const rules = `on off nopass >x <x #00 reset resetkeys allkeys ~* ~h* %R~l* %W~* &* &c +@all -@write
+eval +get -get +config|get +select|0 -@dangerous (+get~a) ( ) clearselectors`.split(/\s/);

function streamId(c: Choices): string {
  if (c.once(3)) return c.of(["*", "-", "+", "$", ">", "0", "0-0", "1-*"]);
  const part = (): string => integer(c).replace("-", "");
  return `${c.once(8) ? "(" : ""}${part()}-${c.once(8) ? "*" : part()}`;
}

const bound = (c: Choices): string =>
  c.once(2) ? `${c.of(["", "("])}${double(c)}` : c.of(["-", "+", "[a", "(m5", "[", "(\xff"]);

/** Arguments of the type "string" that have a syntax of their own, by their name. */
const named: readonly (readonly [RegExp, (c: Choices) => string])[] = [
  [/^(id|last-id|lastid|stream-id|max-deleted-id|threshold|end)$/, streamId],
  [/^(start|stop|min|max)$/, (c) => c.of([streamId, bound, bound, integer])(c)],
  [/^min-idle-time$/, integer],
  [/^group(name)?$/, (c) => c.of(["g", "g", "g1", "g2"])],
  [/^consumer(name)?$/, (c) => c.of(["c", "d", ""])],
  [/^encoding$/, (c) => `${c.of(["i", "u"])}${c.of([1, 7, 8, 32, 53, 63, 64, 65, 0])}`],
  [/^[pi]id$/, (c) => c.of(["p", "q", "r"])],
  [/^(lower|upper)bound$/, (c) => c.of([integer, double])(c)],
  [/^subcommand$/, (c) => c.of(["getreg", "decode", "encoding", "todense"])],
  [
    /^type$/,
    (c) => c.of(["string", "hash", "zset", "stream", "ReJSON-RL", "MBbloom--", "TSDB-TYPE"]),
  ],
  [
    /timestamp$|^align$/,
    (c) => (c.once(3) ? c.of(["-", "+", "*", integer(c)]) : `${c.below(400)}`),
  ],
  [/^aggregators$/, (c) => c.list(c.of([1, 1, 3]), () => c.of(aggregators)).join()],
  [/^reducer$/, (c) => c.of(aggregators)],
  [/^label$/, (c) => c.of(["a", "b"])],
  [/^filter$/, (c) => c.of(["a=m1", "a=(m1,m2,1)", "b=", "b!=", "a!=m3", "a=(", "="])],
  [/^username$/, (c) => c.of(["ann", "ann", "bob", "default"])],
  [/^rule$/, (c) => (c.once(8) ? `~${pattern(c)}` : c.of(rules))],
  [/^parameter$/, (c) => c.of(parameters)],
  [/^(command|command-name)$/, (c) => c.of(grammars).words[0]],
  [/channel$/, (c) => c.of(["c", "d", "__redis__:invalidate", "__keyevent@0__:del"])],
];

export class Commands {
  readonly json: JsonInputs;
  readonly search: SearchInputs;
  private readonly c: Choices;
  private readonly words: Words;
  private readonly isLarge: boolean;
  private readonly valid: readonly Maker[];

  /** @param isLarge - See `Setup`. */
  constructor(choices: Choices, isLarge: boolean) {
    this.c = choices;
    this.words = new Words(choices);
    this.json = new JsonInputs(choices);
    this.search = new SearchInputs(choices);
    this.isLarge = isLarge;
    this.valid = serverCommands(() => randomCommand(choices));
  }

  /** A data command. */
  data(): Command {
    const { c } = this;
    if (c.once(12)) return c.of(largeCommands)(this.words).map(textOf);
    if (c.once(12)) return this.json.command();
    if (c.once(2)) return this.tamed(this.expand(c.of(ofData)));
    const command = randomCommand(c).map(textOf);
    return this.tamed(c.once(3) ? this.changed(command) : command);
  }

  /** A command of one group, such as "stream", for this key. */
  on(key: string, group: string): Command {
    return this.tamed(this.expand(this.c.of(ofGroup.get(group) ?? ofData), key));
  }

  /** A pipeline of SET and GET, which the addon runs in bulk. */
  plain(): Command[] {
    const { c } = this;
    const key = (): string => (c.once(5) ? this.key(null) : `k${c.below(500)}`);
    const count = c.of([5, 70, 300]);
    return [
      ...c.list(count, () => ["set", key(), this.text()]),
      ...c.list(count, () => ["get", key()]),
    ];
  }

  /** A command that may wait for data. */
  blocking(): Command {
    const command = this.c.of(blockingCommands)(this.words).map(textOf);
    return command.map((word) => (word === "0.001" && this.c.once(2) ? "0" : word));
  }

  /** A command that concerns the connection or the node. */
  server(): Command {
    const { c } = this;
    if (c.once(3)) return this.tamed(c.of(this.valid)(this.words).map(textOf));
    if (!c.once(12)) return this.tamed(this.expand(c.of(ofServer)));
    const options = c.of([[], [], ["copy"], ["replace"], ["auth", "x"]]);
    return ["migrate", "127.0.0.1", sinkPort, this.key(null), "0", "5000", ...options];
  }

  key(group: string | null): string {
    const { c, words } = this;
    if (c.once(60)) return longText(c);
    if (c.once(group === "json" ? 1 : 30)) return this.json.key();
    if (c.once(group === "bloom" ? 1 : 60)) return `f${c.below(4)}`;
    if (c.once(group === "timeseries" ? 1 : 60)) return `t${c.below(4)}`;
    const type = typeOfGroup[group ?? ""];
    if (type !== undefined) return textOf(words.keyOf(type));
    const isAny = group === null || group === "generic";
    return textOf(isAny ? words.keyPair()[0] : words.key());
  }

  private text(): string {
    const { c } = this;
    if (c.once(10)) return longText(c);
    return c.once(6) ? integer(c) : textOf(this.words.element());
  }

  private value({ name, type }: Argument, key: () => string): string {
    const { c } = this;
    if (type === "key") return key();
    if (/^error/.test(name) && !c.once(4)) return c.of(["0.1", "0.001", "1e-9", "1e-300"]);
    if (name === "bucket-duration" && !c.once(4)) return `${1 + c.below(50)}`;
    if (type === "double") return double(c);
    if (type === "pattern") return pattern(c);
    if (type === "unix-time" && c.once(2)) return this.words.unixMilliseconds();
    if (type !== "string") return name === "offset" && c.once(8) ? `#${integer(c)}` : integer(c);
    if (name === "json") return this.json.text();
    if (name === "path") return this.json.path();
    const make = named.find(([names]) => names.test(name))?.[1];
    return make === undefined || c.once(20) ? this.text() : make(c);
  }

  private expand({ words, group, all }: Grammar, given?: string): string[] {
    const { c } = this;
    const out = [...words];
    const key = (): string => (given !== undefined && !c.once(5) ? given : this.key(group));
    /** Place of a number that counts the next repeated argument. */
    let counter = -1;
    const add = (argument: Argument): void => {
      const { name, type, token, flags, inner } = argument;
      if (flags.includes("optional") && c.once(2)) return;
      const repeats = flags.includes("multiple");
      const times = !repeats ? 1 : c.once(30) && out.length < 20 ? 300 : 1 + c.below(3);
      if (repeats && counter >= 0 && !c.once(10)) out[counter] = String(times);
      counter = /^num(keys|fields|ids)$/.test(name) ? out.length + (token === null ? 0 : 1) : -1;
      for (let n = 0; n < times; n++) {
        if (token !== null && (n === 0 || flags.includes("multiple_token"))) out.push(token);
        if (type === "oneof") add(c.of(inner));
        else if (type === "block") inner.forEach(add);
        else if (type !== "pure-token") out.push(this.value(argument, key));
      }
    };
    all.forEach(add);
    return c.once(15) ? this.changed(out) : out;
  }

  /** Replaces, repeats or removes one argument. */
  private changed(command: readonly string[]): string[] {
    const { c } = this;
    if (command.length < 2) return [...command, this.text()];
    const at = 1 + c.below(command.length - 1);
    const word = command[at];
    const by = c.of([
      () => [String(edge(c))],
      () => [String(edge(c))],
      () => [double(c)],
      () => [longText(c)],
      () => [mutate(c, word)],
      () => [word, word],
      () => [],
    ])();
    return command.toSpliced(at, 1, ...by);
  }

  /** Replaces a command whose purpose is to stop or delay others, or to connect to a machine. */
  private tamed(command: readonly string[]): Command {
    const [name, second = "", third] = command.map((word) => word.slice(0, 40).toLowerCase());
    const isOf = (container: string, ...subs: string[]): boolean =>
      name === container && subs.includes(second);
    if (name === "shutdown" || name === "migrate") return [name, "x"];
    if (isOf("client", "pause")) return [name, second, "1", ...command.slice(3)];
    if (isOf("acl", "setuser") && third === "default") return command.with(2, "ann");
    if (isOf("config", "set"))
      return command.map((word, n) => (n % 2 === 0 && n > 0 ? this.c.of(parameters) : word));
    if (name === "wait") return [name, second, "1"];
    if (this.isLarge || !/^(setbit|setrange|bitfield|bf\.reserve|bf\.insert)$/.test(name))
      return command;
    // A valid offset or capacity of this size makes a value of hundreds of megabytes.
    const isFar = (word: string): boolean =>
      /^#?\d{7,10}$/.test(word) && Number(word.replace("#", "")) < 2 ** 32;
    return command.map((word) => (isFar(word) ? word.slice(0, 6) : word));
  }
}
