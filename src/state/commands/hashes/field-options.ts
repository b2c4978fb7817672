/**
 * The options of HGETEX and HSETEX, which may appear before or after the fields.
 * @module
 */
import { keptExpiry } from "../../keyspace/collections.ts";
import { CommandError } from "../../keyspace/errors.ts";
import type { Args } from "../args.ts";
import { type Clause, type Clauses, clausesFor, OptionReader } from "../clauses.ts";
import { syntaxError } from "../errors.ts";
import { expireKeywords, expireUnits } from "../expiry.ts";
import {
  type FieldRange,
  fieldsAt,
  fieldTime,
  missingFields,
  repeatedFields,
  unknownArgument,
} from "./named-fields.ts";

interface FieldOptions {
  range: FieldRange;
  /**
   * In ms since 1970. It is 0 for PERSIST, `keptExpiry` for KEEPTTL, and null if no expiry option
   * was given.
   */
  expireAt: number | null;
  /** FXX: true. FNX: false. */
  mustExist: boolean | null;
  /** The same for the key, with Valkey's XX and NX. */
  keyMustExist: boolean | null;
}

/** The options so far, and the time to which EX and PX refer. */
interface Draft extends FieldOptions {
  readonly nowMs: number;
}

/** The syntax of the four options that take a time. */
export const timeOptions =
  "seconds:integer=EX|milliseconds:integer=PX|unix-time-seconds:unix-time=EXAT|" +
  "unix-time-milliseconds:unix-time=PXAT";

const noFields: FieldRange = { first: 0, end: 0 };

const onlyOneOf = (keywords: string) => () =>
  new CommandError(`ERR Only one of ${keywords} arguments can be specified`);

/** The four options that take a time, and their alternative `keyword`, which stands for `fixed`. */
function expiryClauses(command: string, keyword: string, fixed: number): Clauses<Draft> {
  const conflict = onlyOneOf(`EX, PX, EXAT, PXAT or ${keyword.toUpperCase()}`);
  const timed: Clauses<Draft> = clausesFor(expireKeywords, (unit) => ({
    group: "expiry",
    conflict,
    hasOperand: true,
    incomplete: () => new CommandError("ERR missing expire time"),
    store(draft, at, args) {
      draft.expireAt = fieldTime(args, at, expireUnits[unit], draft.nowMs, command);
    },
  }));
  return {
    ...timed,
    [keyword]: { group: "expiry", conflict, store: (draft) => (draft.expireAt = fixed) },
  };
}

/** @param width - Arguments per field. */
const fieldsClause = (width: 1 | 2): Clause<Draft> => ({
  conflict: repeatedFields,
  hasOperand: true,
  incomplete: () => new CommandError("ERR wrong number of arguments"),
  store(draft, at, args) {
    draft.range = fieldsAt(args, at - 1, width, "ERR invalid number of fields");
  },
  end: ({ range }) => range.end,
});

const fieldCondition = { group: "field", conflict: onlyOneOf("FXX or FNX") };
const keyCondition = { group: "key", conflict: syntaxError, repeats: true };

const readers = {
  hgetex: new OptionReader<Draft>(
    { ...expiryClauses("hgetex", "persist", 0), fields: fieldsClause(1) },
    unknownArgument,
  ),
  hsetex: new OptionReader<Draft>(
    {
      ...expiryClauses("hsetex", "keepttl", keptExpiry),
      fields: fieldsClause(2),
      fxx: { ...fieldCondition, store: (draft) => (draft.mustExist = true) },
      fnx: { ...fieldCondition, store: (draft) => (draft.mustExist = false) },
      xx: { ...keyCondition, store: (draft) => (draft.keyMustExist = true) },
      nx: { ...keyCondition, store: (draft) => (draft.keyMustExist = false) },
    },
    unknownArgument,
  ),
};

/** Reads everything after the key. Only XX and NX may be repeated. @throws CommandError */
export function fieldOptions(
  args: Args,
  nowMs: number,
  command: keyof typeof readers,
): FieldOptions {
  const draft = { nowMs, range: noFields, expireAt: null, mustExist: null, keyMustExist: null };
  const options = readers[command].read(args, 1, draft);
  if (options.range === noFields) throw missingFields();
  return options;
}
