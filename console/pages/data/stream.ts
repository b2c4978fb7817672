/**
 * A stream: its entries, and its groups with their consumers and pending entries.
 * @module
 */
import { count, duration, time } from "../../ui/format.ts";
import { type Bytes, shortened, wordsOf } from "./bytes.ts";
import { type Collection, type KeyType, limitsOf, opening, type Row } from "./collection.ts";
import { type Action, type Form, type Input, removal } from "./forms.tsx";
import { fieldsOf, pairsOf, type Redis, type Reply, type Words } from "./redis.ts";

/** Number of fields shown in an entry's dialog. The table shows only the first few. */
const fieldsShownMax = 50;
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

const action = (title: string, needs: string, form: Omit<Form, "title">): Action => {
  return { title, needs: [needs], form: () => ({ title, ...form }) };
};
const running = (words: Words) => () => ({ commands: [words] });
const numberOf = (reply?: Reply): string =>
  reply?.kind === "integer" ? count(BigInt(reply.text)) : "–";

function entryRow(redis: Redis, key: Bytes, entry: Reply): Row {
  const [id, fields] = entry.items;
  const open = opening(redis, [], async () => {
    const [found] = (await redis.one(["XRANGE", key, id.text, id.text])).items;
    if (found === undefined) throw new Error("The entry no longer exists");
    const pairs = pairsOf(found.items[1].items).slice(0, fieldsShownMax);
    const inputs = pairs.map(([name, { text }], n): Input => {
      return { label: `${n + 1}. ${shortened(name.text, 24)}`, kind: "value", initial: text };
    });
    const all = found.items[1].length / 2;
    const part = all > pairs.length ? `, ${pairs.length} of ${count(all)} fields` : "";
    return [{ title: `Entry ${id.text}${part}`, inputs }, ...pairs.flat()];
  });
  const text = pairsOf(fields?.items ?? [])
    .slice(0, fieldsShownMax)
    .map(([name, value]) => `${name.text}: ${value.text}`)
    .join(", ");
  const ms = Number.parseInt(id.text, 10);
  return {
    id: id.text,
    cells: [
      ms < timeMsMin || ms > timeMsMax ? id.text : `${id.text}\n${time(ms)}`,
      { ...id, text, length: 0 },
    ],
    actions: [open, removal("entry", id.text, ["XDEL"], running(["XDEL", key, id.text]))],
  };
}

const entries = (redis: Redis, key: Bytes): Collection => ({
  title: "Entries",
  columns: ["ID", "Fields"],
  search: "Go to ID",
  orders: ["Newest first", "Oldest first"],
  async page({ from, search, size, isReversed }) {
    const [command, first, last] = isReversed ? ["XRANGE", "-", "+"] : ["XREVRANGE", "+", "-"];
    const range = [command, key, from ?? (search || first), last, "COUNT", size + 1];
    const reply = await redis.one(range, { stringBytesMax: 256 });
    // Entries with a very large number of fields end the page early.
    const items = reply.items.filter((entry) => entry.items.length > 0);
    const shown = items.slice(0, size);
    const next = reply.length > shown.length ? `(${shown.at(-1)?.items[0].text}` : null;
    return { rows: shown.map((entry) => entryRow(redis, key, entry)), next };
  },
  add: action("Add entry", "XADD", {
    verb: "Add",
    inputs: entryInputs,
    change: (values) => ({ commands: addEntry(key, values) }),
  }),
});

/** Paginates an XINFO reply on the client, because the command has no cursor. */
function infoPages(redis: Redis, words: Words, rowOf: (fields: Map<Bytes, Reply>) => Row) {
  return (async ({ from, size }) => {
    const all = (await redis.one(words)).items.map(fieldsOf).filter((one) => one.has("name"));
    const end = Number(from) + size;
    return {
      rows: all.slice(end - size, end).map(rowOf),
      next: end < all.length ? `${end}` : null,
    };
  }) satisfies Collection["page"];
}

const consumers = (redis: Redis, key: Bytes, group: Bytes): Collection => ({
  title: "Consumers",
  columns: ["Consumer", "Pending#", "Idle for#"],
  page: infoPages(redis, ["XINFO", "CONSUMERS", key, group], (fields) => {
    const name = fields.get("name") as Reply;
    const remove = running(["XGROUP", "DELCONSUMER", key, group, name.text]);
    return {
      id: name.text,
      cells: [name, numberOf(fields.get("pending")), duration(Number(fields.get("idle")?.text))],
      actions: [removal("consumer", name.text, ["XGROUP DELCONSUMER"], remove)],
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
      const acknowledge = action("Acknowledge", "XACK", {
        verb: "Acknowledge",
        note: `The group will not deliver ${id.text} again.`,
        inputs: [],
        change: running(["XACK", key, group, id.text]),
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
  page: infoPages(redis, ["XINFO", "GROUPS", key], (fields) => {
    const name = fields.get("name") as Reply;
    const last = fields.get("last-delivered-id")?.text ?? "";
    const move = action("Set ID", "XGROUP SETID", {
      inputs: [{ ...position, initial: last }],
      change: ([id]) => ({ commands: [["XGROUP", "SETID", key, name.text, id]] }),
    });
    const remove = running(["XGROUP", "DESTROY", key, name.text]);
    return {
      id: name.text,
      cells: [name, ...["consumers", "pending", "lag"].map((n) => numberOf(fields.get(n))), last],
      actions: [move, removal("group", name.text, ["XGROUP DESTROY"], remove)],
      inner: [consumers(redis, key, name.text), pending(redis, key, name.text)],
    };
  }),
  add: action("Add group", "XGROUP CREATE", {
    verb: "Add",
    inputs: [{ label: "Group", kind: "line" }, position],
    change: ([name, id]) => ({ commands: [["XGROUP", "CREATE", key, name, id]] }),
  }),
});

export const stream: KeyType = {
  title: "Stream",
  length: ["XLEN", "entry"],
  inputs: entryInputs,
  create: addEntry,
  collections: (redis, key) => [entries(redis, key), groups(redis, key)],
};
