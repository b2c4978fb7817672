/**
 * A stream: its entries, and its groups with their consumers and pending entries.
 * @module
 */
import { count, duration, time } from "../../ui/format.ts";
import { type Bytes, wordsOf } from "./bytes.ts";
import {
  type Collection,
  editableIf,
  ifWhole,
  type KeyType,
  limitsOf,
  longest,
  opening,
  type Row,
} from "./collection.ts";
import { type Action, type Form, type Input, removal } from "./forms.tsx";
import {
  arrayOf,
  arrayWith,
  type Change,
  type Expectation,
  excerpt,
  fieldsOf,
  hasType,
  isCut,
  onlyFields,
  pairsOf,
  type Redis,
  type Reply,
  unchecked,
  type Words,
} from "./redis.ts";

/** Number of fields shown in an entry's dialog. The table shows only the first few. */
const fieldsShownMax = 50;
/** More than a cell shows. */
const summaryBytesMax = 256;
/** An ID outside the years 2001 to 9999 is not treated as a timestamp. */
const timeMsMin = 1e12;
const timeMsMax = 253_402_300_799_999;

const entryInputs: Input[] = [
  { label: "ID", kind: "line", initial: "*", hint: "Enter * to let the server choose." },
  { label: "Fields and values", kind: "words", hint: 'For example: item 7 note "two words"' },
];
const position: Input = {
  label: "Last delivered ID",
  kind: "line",
  initial: "$",
  hint: "0 delivers all entries, $ only new ones.",
};

function addEntry(key: Bytes, [id, fields]: readonly Bytes[]): Words[] {
  // Any other word would be parsed as an XADD option, such as MAXLEN.
  if (!/^(\*|\d+(-(\d+|\*))?)$/.test(id))
    throw new Error("The ID must be * or have the form 1700-0");
  return [["XADD", key, id, ...wordsOf(fields)]];
}

const action = (title: string, needs: string[], form: Omit<Form, "title">): Action => {
  return { title, needs, form: () => ({ title, ...form }) };
};
const running = (words: Words, expect: Expectation) => (): Change => ({
  commands: [words],
  expect: [expect],
});
const numberOf = (reply?: Reply): string =>
  reply?.kind === "integer" ? count(BigInt(reply.text)) : "–";

async function entryForm(redis: Redis, key: Bytes, id: Bytes): Promise<Form> {
  const [found] = (await redis.one(["XRANGE", key, id, id], longest)).items;
  if (found === undefined) throw new Error("The entry no longer exists");
  const pairs = pairsOf(found.items[1].items).slice(0, fieldsShownMax);
  const inputs = pairs.map(([name, { text }], n): Input => {
    return { label: `${n + 1}. ${excerpt(name, 200)}`, kind: "value", initial: text };
  });
  const all = found.items[1].length / 2;
  const part = all > pairs.length ? `, ${pairs.length} of ${count(all)} fields` : "";
  return editableIf(redis, [], { title: `Entry ${id}${part}`, inputs }, ...pairs.flat());
}

/** The first fields and values as one string, which counts as cut unless it has all of them. */
function summaryOf({ items, length }: Reply): Reply {
  const whole = items.findIndex(isCut) + 1 || items.length;
  const parts = items
    .slice(0, whole)
    .map(({ text }, n) => `${n === 0 ? "" : n % 2 ? ": " : ", "}${text}`);
  const text = parts.join("").slice(0, summaryBytesMax);
  const isWhole = items.length === length && !items.some(isCut);
  return { kind: "string", text, items: [], length: text.length + Number(!isWhole) };
}

function entryRow(redis: Redis, key: Bytes, entry: Reply): Row {
  const [id, all = unchecked] = entry.items;
  const fields = { ...all, items: all.items.slice(0, 2 * fieldsShownMax) };
  const seen = { read: ["XRANGE", key, id.text, id.text], reply: arrayOf(arrayOf(id, fields)) };
  const remove = running(["XDEL", key, id.text], seen);
  const ms = Number.parseInt(id.text, 10);
  return {
    id: id.text,
    cells: [
      ms < timeMsMin || ms > timeMsMax ? id.text : `${id.text}\n${time(ms)}`,
      summaryOf(fields),
    ],
    actions: [
      opening(() => entryForm(redis, key, id.text)),
      removal("entry", id.text, ["XDEL", "XRANGE"], remove),
    ],
  };
}

const entries = (redis: Redis, key: Bytes): Collection => ({
  title: "Entries",
  columns: ["ID", "Fields"],
  search: "Go to ID",
  orders: ["Newest first", "Oldest first"],
  async page({ from, search, size, isReversed }) {
    const [command, first, last] = isReversed ? ["XRANGE", "-", "+"] : ["XREVRANGE", "+", "-"];
    const range = [command, key, from ?? (search.text.trim() || first), last, "COUNT", size + 1];
    const reply = await redis.one(range, { previewBytes: summaryBytesMax });
    // Entries with a very large number of fields end the page early.
    const items = reply.items.filter((entry) => entry.items.length > 0);
    const shown = items.slice(0, size);
    const next = reply.length > shown.length ? `(${shown.at(-1)?.items[0].text}` : null;
    return { rows: shown.map((entry) => entryRow(redis, key, entry)), next };
  },
  add: action("Add entry", ["XADD"], {
    verb: "Add",
    inputs: entryInputs,
    change: (values) => ({ commands: addEntry(key, values), expect: [hasType(key, "stream")] }),
  }),
});

/**
 * Paginates an XINFO reply on the client, because the command has no cursor.
 * @param rowOf - Its `seen` expects that the row still has the same name, and these other fields.
 */
function infoPages(
  redis: Redis,
  read: Words,
  rowOf: (fields: Map<Bytes, Reply>, seen: (...names: Bytes[]) => Expectation) => Row,
): Collection["page"] {
  return async ({ from, size }) => {
    const { items, length } = await redis.one(read, longest);
    const all = items.filter((item) => item.items.length === item.length);
    const first = Number(from);
    const rows = all.slice(first, first + size).map((item, n) =>
      rowOf(fieldsOf(item), (...names) => {
        return { read, reply: arrayWith(length, first + n, onlyFields(item, "name", ...names)) };
      }),
    );
    const next = first + size < all.length ? String(first + size) : null;
    return { rows, next, unlisted: length - all.length };
  };
}

const consumers = (redis: Redis, key: Bytes, group: Bytes): Collection => ({
  title: "Consumers",
  columns: ["Consumer", "Pending#", "Idle for#"],
  page: infoPages(redis, ["XINFO", "CONSUMERS", key, group], (fields, seen) => {
    const name = fields.get("name") as Reply;
    const remove = running(["XGROUP", "DELCONSUMER", key, group, name.text], seen("pending"));
    return {
      id: name.text,
      cells: [name, numberOf(fields.get("pending")), duration(Number(fields.get("idle")?.text))],
      actions: ifWhole(name, removal("consumer", name.text, ["XGROUP DELCONSUMER"], remove)),
    };
  }),
});

const pending = (redis: Redis, key: Bytes, group: Bytes): Collection => ({
  title: "Pending entries",
  columns: ["ID", "Consumer", "Idle for#", "Deliveries#"],
  async page(request) {
    const { from, size } = request;
    const range = ["XPENDING", key, group, from ?? "-", "+", size + 1];
    const { items } = await redis.one(range, limitsOf(request));
    const rows = items.slice(0, size).map(({ items: [id, consumer, idle, deliveries] }): Row => {
      const read = ["XPENDING", key, group, id.text, id.text, 1];
      const reply = arrayOf(arrayOf(id, consumer, unchecked, deliveries));
      const acknowledge = action("Acknowledge", ["XACK"], {
        verb: "Acknowledge",
        note: `The group will not deliver ${id.text} again.`,
        inputs: [],
        change: running(["XACK", key, group, id.text], { read, reply }),
      });
      const cells = [id.text, consumer, duration(Number(idle.text)), numberOf(deliveries)];
      return { id: id.text, cells, actions: [acknowledge] };
    });
    return { rows, next: items[size]?.items[0].text ?? null };
  },
});

const groups = (redis: Redis, key: Bytes): Collection => ({
  title: "Groups",
  columns: ["Group", "Consumers#", "Pending#", "Lag#", "Last delivered"],
  page: infoPages(redis, ["XINFO", "GROUPS", key], (fields, seen) => {
    const name = fields.get("name") as Reply;
    const last = fields.get("last-delivered-id")?.text ?? "";
    const move = action("Set ID", ["XGROUP SETID"], {
      inputs: [{ ...position, initial: last }],
      change: ([id]) => ({
        commands: [["XGROUP", "SETID", key, name.text, id]],
        expect: [seen("last-delivered-id")],
      }),
    });
    const state = seen("consumers", "pending", "last-delivered-id");
    const remove = running(["XGROUP", "DESTROY", key, name.text], state);
    return {
      id: name.text,
      cells: [name, ...["consumers", "pending", "lag"].map((n) => numberOf(fields.get(n))), last],
      actions: ifWhole(name, move, removal("group", name.text, ["XGROUP DESTROY"], remove)),
      ...(!isCut(name) && {
        inner: [consumers(redis, key, name.text), pending(redis, key, name.text)],
      }),
    };
  }),
  add: action("Add group", ["XGROUP CREATE"], {
    verb: "Add",
    inputs: [{ label: "Group", kind: "line" }, position],
    change: ([name, id]) => ({
      commands: [["XGROUP", "CREATE", key, name, id]],
      expect: [hasType(key, "stream")],
    }),
  }),
});

export const stream: KeyType = {
  title: "Stream",
  creator: "XADD",
  length: ["XLEN", "entry"],
  inputs: entryInputs,
  create: addEntry,
  collections: (redis, key) => [entries(redis, key), groups(redis, key)],
};
