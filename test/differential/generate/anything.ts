/**
 * Any data command with any arguments. Most are invalid, so they compare the order in which the
 * servers check the arguments, the types of the keys and the options.
 * @module
 */
import { commands } from "../../../src/state/commands/table.ts";
import { isInRedis } from "../../../src/state/commands/testing/redis-version.ts";
import type { Words } from "./words.ts";

/**
 * Excluded commands: their results are random or depend on the clock, they take seconds, they wait,
 * or `scripts.ts` generates them. Short lifetimes would end at different moments.
 */
const others = new RegExp(
  "^(spop|pfselftest|pfdebug|b[lrz].*|eval.*|fcall.*|script|function|xread.*|xadd|flush.*|" +
    "p?expire|p?setex|getex|set|msetex|increx|restore|xidmprecord)$",
);

const specs = commands.filter(isInRedis).filter(({ name }) => !others.test(name));

/** Options of all commands. */
const options = `NX XX GT LT CH INCR GET EX PX KEEPTTL PERSIST WITHSCORES WITHVALUES LIMIT COUNT
MATCH TYPE REV BYSCORE BYLEX WEIGHTS AGGREGATE SUM MIN MAX LEFT RIGHT BEFORE AFTER RANK MAXLEN MINID
REPLACE DB ASC DESC ALPHA STORE BY IDX LEN MINMATCHLEN BYTE BIT AND NOT OVERFLOW SAT FAIL u8 i5 #1
FROMMEMBER FROMLONLAT BYRADIUS BYBOX WITHDIST m km ANY string list hash zset set stream CREATE SETID
DESTROY CREATECONSUMER DELCONSUMER STREAM GROUPS CONSUMERS ENCODING REFCOUNT HELP g c - + ( [a (b [
1-1 0-0 > $ = ~ MKSTREAM ENTRIESREAD LASTID FORCE JUSTID RETRYCOUNT IDLE NOMKSTREAM
IFEQ IFNE IFDEQ WITHSCORE NOVALUES DIFF ONE IDS KEEPREF DELREF ACKED
FATAL SILENT IDMP-MAXSIZE`.split(/\s/);

const isHuge = (arg: string | Buffer): boolean => typeof arg === "string" && /^-\d{7}/.test(arg);

export function anyCommand(w: Words): (string | Buffer)[] {
  const argument = (): string | Buffer =>
    w.choices.of([
      () => w.key(),
      () => w.keyOf(w.choices.of(["hash", "list", "set", "stream", "zset"])),
      () => w.integer(),
      () => String(w.choices.below(4)),
      () => w.choices.of(options),
      () => w.choices.of(options),
      () => w.element(),
      () => w.float(),
    ])();
  const { name, subcommands } = w.choices.of(specs);
  const key = w.choices.once(2) ? w.key() : w.keyOf(w.choices.of(["hash", "list", "set", "zset"]));
  const rest = w.choices.list(w.choices.below(7), argument);
  if (subcommands !== undefined) {
    const subcommand = w.choices.of(subcommands.filter(isInRedis)).name.slice(name.length + 1);
    return [name, subcommand, key, ...rest];
  }
  // Redis would repeat random elements until its memory is full.
  if (/rand/.test(name) && rest.some(isHuge)) return [name, key];
  return [name, key, ...rest];
}
