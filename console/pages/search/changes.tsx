/**
 * The dialogs that create and drop an index.
 * @module
 */
import { useState } from "preact/hooks";
import { Button, Field, Select } from "../../ui/controls.tsx";
import { ChangeDialog } from "../../ui/dialog.tsx";
import { type Bytes, quotedWordsOf, shortened, unescaped, wordsOf } from "../data/bytes.ts";
import { typedFor } from "../data/forms.tsx";
import type { Redis, Words } from "../data/redis.ts";
import type { Index } from "./indexes.ts";

interface NewField {
  readonly id: number;
  readonly name: string;
  readonly type: string;
  /** For a vector: the number of dimensions. Otherwise further words, such as SORTABLE. */
  readonly options: string;
  readonly metric: string;
}

const choices = (...words: string[]) => words.map((word) => [word, word] as const);
const fieldTypes = choices("TEXT", "TAG", "NUMERIC", "GEO", "VECTOR");
const metrics = choices("COSINE", "L2", "IP");
const keyTypes = [
  ["HASH", "Hashes"],
  ["JSON", "JSON documents"],
] as const;

const blank = (id: number): NewField => {
  return { id, name: "", type: "TEXT", options: "", metric: "COSINE" };
};

/** Queries refer to a JSON field by the last name in its path. */
function fieldWords({ name, type, options, metric }: NewField, keyType: string): Words {
  const source = unescaped(name.trim());
  const path = source.startsWith("$") ? source : `$.${source}`;
  const alias = path.match(/[A-Za-z_\x80-\xff][\w\x80-\xff]*/g)?.at(-1) ?? path;
  const start = keyType === "JSON" ? [path, "AS", alias, type] : [source, type];
  if (type !== "VECTOR") return [...start, ...wordsOf(options)];
  return [...start, "HNSW", 6, "TYPE", "FLOAT32", "DIM", options, "DISTANCE_METRIC", metric];
}

/** A quoted word, or a comma. */
const quoteOrComma = /(?<=^|[\s,])("(?:\\.|[^"\\])*"|'(?:\\'|[^'])*')|,/g;

/** The page lists prefixes as `app:*, doc:*`, so commas and final stars count only in quotes. */
function prefixesIn(text: string): Bytes[] {
  const spaced = text.replace(quoteOrComma, (_, word?: string) => word ?? " ");
  return quotedWordsOf(spaced).map(({ bytes, isQuoted }) => {
    const prefix = isQuoted ? bytes : bytes.replace(/\*$/, "");
    if (isQuoted || !prefix.includes("*")) return prefix;
    throw new Error(
      `An index takes prefixes, not patterns such as ${shortened(bytes, 60)}. ` +
        "Put a prefix in quotes if its star is part of the names",
    );
  });
}

function FieldRow(props: { field: NewField; number: number; set: (to: NewField | null) => void }) {
  const { field, number, set } = props;
  const isVector = field.type === "VECTOR";
  return (
    <fieldset class="form-row" aria-label={`Field ${number}`}>
      <Field
        mono
        required
        label="Field"
        value={field.name}
        onValue={(name) => set({ ...field, name })}
      />
      <Select
        label="Type"
        value={field.type}
        onValue={(type) => set({ ...field, type, options: "" })}
        options={fieldTypes}
      />
      <Field
        mono
        required={isVector}
        label={isVector ? "Dimensions" : "Options"}
        placeholder={isVector ? "384" : "SORTABLE"}
        value={field.options}
        onValue={(options) => set({ ...field, options })}
      />
      {isVector && (
        <Select
          label="Distance"
          value={field.metric}
          onValue={(metric) => set({ ...field, metric })}
          options={metrics}
        />
      )}
      <Button icon="trash" label={`Remove field ${number}`} onClick={() => set(null)} />
    </fieldset>
  );
}

interface ChangeProps {
  redis: Redis;
  onDone: (name: Bytes) => void;
  onClose: () => void;
}

export function NewIndex({ redis, onDone, onClose }: ChangeProps) {
  const [name, setName] = useState("");
  const [keyType, setKeyType] = useState("HASH");
  const [prefixText, setPrefixText] = useState("");
  const [fields, setFields] = useState([blank(0)]);
  const run = async () => {
    const prefixes = prefixesIn(prefixText);
    const command = [
      ...["FT.CREATE", unescaped(name), "ON", keyType],
      ...(prefixes.length === 0 ? [] : ["PREFIX", prefixes.length, ...prefixes]),
      ...["SCHEMA", ...fields.flatMap((field) => fieldWords(field, keyType))],
    ];
    // FT.CREATE fails if the name is taken.
    await redis.change({ commands: [command], expect: [] });
    onDone(unescaped(name));
    return "Created the index. It is being built in the background.";
  };
  const replace = (old: NewField, to: NewField | null) =>
    setFields(fields.flatMap((field) => (field === old ? (to ?? []) : field)));
  const add = () => setFields([...fields, blank((fields.at(-1)?.id ?? 0) + 1)]);
  return (
    <ChangeDialog title="New index" verb="Create" run={run} onClose={onClose}>
      <div class="form-row new-index">
        <Field mono required label="Name" value={name} onValue={setName} />
        <Select label="Documents" value={keyType} onValue={setKeyType} options={keyTypes} />
      </div>
      <Field
        mono
        label="Key prefixes"
        hint="Such as app: or app:*, separated by spaces. Without one, the index covers all keys."
        value={prefixText}
        onValue={setPrefixText}
      />
      {fields.map((field, n) => (
        <FieldRow key={field.id} field={field} number={n + 1} set={(to) => replace(field, to)} />
      ))}
      <div class="row between">
        <Button small icon="plus" onClick={add}>
          Add field
        </Button>
        <small class="muted">
          {keyType === "JSON" &&
            "A field is a path such as $.address.city, and is queried as @city."}
        </small>
      </div>
    </ChangeDialog>
  );
}

const documentChoices = [
  [false, "Keep the documents"],
  [true, "Delete the indexed documents too"],
] as const;

export function DropIndex({
  redis,
  index,
  onClose,
}: Omit<ChangeProps, "onDone"> & { index: Index }) {
  // The page keeps polling, so the index is taken as it was when the dialog opened.
  const [{ name, info }] = useState(index);
  const [deletes, setDeletes] = useState(false);
  const run = async () => {
    const expect = typeof info === "string" ? [] : [{ read: ["FT.INFO", name], reply: info.seen }];
    await redis.change({ commands: [["FT.DROPINDEX", name, ...(deletes ? ["DD"] : [])]], expect });
    return deletes ? "Dropped the index, and deleted its documents." : "Dropped the index.";
  };
  return (
    <ChangeDialog title="Drop index" verb="Drop" typed={typedFor(name)} run={run} onClose={onClose}>
      <p>Queries that use “{shortened(name, 80)}” or one of its aliases will fail.</p>
      <Select
        label="Documents"
        hint={deletes && "Deleting the documents cannot be undone."}
        value={deletes}
        onValue={setDeletes}
        options={documentChoices}
      />
    </ChangeDialog>
  );
}
