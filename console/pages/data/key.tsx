/**
 * One key: its type, size, time to live and value, and the actions that apply to the whole key.
 * @module
 */
import { useEffect, useRef, useState } from "preact/hooks";
import { announceChange } from "../../api/changes.ts";
import { usePoll } from "../../api/poll.ts";
import { Clipped } from "../../ui/clipped.tsx";
import { Button, Select } from "../../ui/controls.tsx";
import { Opener } from "../../ui/dialog.tsx";
import { bytes, count, duration, plural } from "../../ui/format.ts";
import { Empty, Loaded } from "../../ui/states.tsx";
import { Accesses } from "./accesses.tsx";
import { BloomFilter, bloom } from "./bloom.tsx";
import { type Bytes, shortened } from "./bytes.ts";
import { type KeyType, longest } from "./collection.ts";
import { Elements } from "./elements.tsx";
import {
  type Action,
  ActionButton,
  type Form,
  FormDialog,
  type Input,
  removal,
  secondsOf,
  timeToLive,
} from "./forms.tsx";
import { JsonDocument, json } from "./json.tsx";
import { Past } from "./past.tsx";
import { type Change, checked, type Expectation, hasType, isCut, type Redis } from "./redis.ts";
import { series, TimeSeries } from "./series.tsx";
import { type Edits, StringValue } from "./string.tsx";
import { TypeBadge } from "./type-badge.tsx";
import { keyTypes } from "./types.ts";

const nameInput: Input = {
  label: "Name",
  kind: "line",
  hint: "Enter any byte as \\xff, and a backslash as \\\\.",
};
/** A larger key is too costly to compare with what the page has shown. */
const comparedBytesMax = 4 * 2 ** 20;

const isFree = (name: Bytes): Expectation => ({
  read: ["EXISTS", name],
  reply: "0",
  otherwise: "A key with this name already exists",
});

export const typeOptions = Object.entries(keyTypes).map(
  ([name, type]) => [name, (type as KeyType).title] as const,
);

/** `seen` expects the whole value if it is small and readable, and otherwise its length. */
async function describe(general: Redis, name: Bytes) {
  const reads = [["TYPE"], ["PTTL"], ["MEMORY", "USAGE"]].map((words) => [...words, name]);
  const [[found, ttl, memory], redis] = await Promise.all([
    general.all(reads),
    general.forKey(name),
  ]);
  const type = checked(found).text;
  const memoryBytes = Number(memory.text);
  const facts = { redis, type, ttlMs: Number(ttl.text), memoryBytes };
  const counter = keyTypes[type]?.length[0].split(" ");
  if (counter === undefined) return { ...facts, length: 0, seen: [hasType(name, type)] };
  const counting = [...counter, name];
  const counted = await redis.one(counting);
  const length = keyTypes[type]?.lengthIn?.(counted) ?? Number(counted.text);
  const [reader, size] = type === "string" ? ["GET", length] : ["DUMP", memoryBytes];
  const read = size <= comparedBytesMax && redis.permits(reader) ? [reader, name] : counting;
  const reply = await redis.one(read, { previewBytes: 64 });
  return { ...facts, length, seen: [hasType(name, type), { read, reply }] };
}

type Description = Awaited<ReturnType<typeof describe>>;

/**
 * If the names are in different slots, the new key is written first. The old key is deleted only if
 * it is unchanged.
 */
async function rename(redis: Redis, from: Bytes, to: Bytes, type: string): Promise<Change> {
  const [both] = await redis.all([["EXISTS", from, to]]);
  if (!both.text.startsWith("CROSSSLOT"))
    return { commands: [["RENAME", from, to]], expect: [hasType(from, type), isFree(to)] };
  const reads = ["DUMP", "PTTL", "TYPE"].map((command) => [command, from]);
  const [dump, ttl, now] = (await redis.all(reads, longest)).map(checked);
  if (dump.kind === "nil" || ttl.text === "-2" || now.text !== type)
    throw new Error(hasType(from, type).otherwise);
  if (keyTypes[type] === series)
    throw new Error(
      "The new name is in a different slot, to which the rules of a time series cannot follow. " +
        "Names with the same {hash tag} share a slot",
    );
  if (isCut(dump) || !redis.permits("DEL", "RESTORE"))
    throw new Error(
      "The new name is in a different slot, which requires RESTORE and DEL and works only for " +
        "keys of up to 1 MiB. Names with the same {hash tag} share a slot",
    );
  const ttlMs = ttl.text === "-1" ? 0 : Math.max(1, Number(ttl.text));
  await redis.change({ commands: [["RESTORE", to, ttlMs, dump.text]], expect: [isFree(to)] });
  const otherwise =
    "The key changed during the rename. It was kept, and the new key is an older copy";
  return { commands: [["DEL", from]], expect: [{ read: ["DUMP", from], reply: dump, otherwise }] };
}

async function expiryForm(redis: Redis, name: Bytes, type: string): Promise<Form> {
  const read = ["PEXPIRETIME", name];
  const [end, ttl] = await redis.all([read, ["PTTL", name]]);
  if (checked(ttl).text === "-2") throw new Error("The key no longer exists");
  const expect = [hasType(name, type), ...(end.kind === "error" ? [] : [{ read, reply: end }])];
  const change = ([text]: readonly Bytes[]): Change => {
    const seconds = secondsOf(text);
    return { commands: [seconds === null ? ["PERSIST", name] : ["EXPIRE", name, seconds]], expect };
  };
  return { title: "Time to live", inputs: [timeToLive(Number(ttl.text))], change };
}

function KeyActions(props: Pick<KeyProps, "name" | "onMoved"> & { found: Description }) {
  const { name, onMoved } = props;
  const { redis, type, seen } = props.found;
  const renaming = (): Form => ({
    title: "Rename key",
    verb: "Rename",
    inputs: [{ ...nameInput, initial: name }],
    change: ([to]) => rename(redis, name, to, type),
  });
  const form = () => expiryForm(redis, name, type);
  const expire: Action = { title: "Set TTL", needs: ["EXPIRE", "PTTL"], form };
  const move: Action = { title: "Rename", needs: ["RENAME", "EXISTS"], form: renaming };
  const remove = removal("key", name, ["DEL"], () => ({ commands: [["DEL", name]], expect: seen }));
  return (
    <>
      <ActionButton redis={redis} action={expire} />
      <ActionButton redis={redis} action={move} onDone={([to]) => onMoved(to)} />
      <ActionButton
        action={remove}
        icon="trash"
        label="Delete key"
        redis={redis}
        onDone={() => onMoved(null)}
      />
    </>
  );
}

function factsOf({ type, length, ttlMs, memoryBytes }: Description) {
  const noun = keyTypes[type]?.length[1] ?? "element";
  const elements = noun === "entry" && length !== 1 ? `${count(length)} entries` : "";
  return [
    noun === "byte" ? bytes(length) : elements || plural(length, noun),
    noun !== "byte" && memoryBytes > 0 && `about ${bytes(memoryBytes)}`,
    ttlMs === -1 ? "does not expire" : ttlMs >= 0 && `expires in ${duration(ttlMs)}`,
  ].filter((fact) => fact !== false);
}

interface KeyProps {
  redis: Redis;
  name: Bytes;
  edits: Edits;
  /** Called with the key's new name, or with null if it was deleted. */
  onMoved: (to: Bytes | null) => void;
  /** Called with the name under which an earlier value was put back. */
  onRestored: (name: Bytes) => void;
}

function PastButton(
  props: Pick<KeyProps, "redis" | "name" | "onRestored"> & { found: Description },
) {
  const { redis, name, onRestored, found } = props;
  const current = found.type === "none" ? null : found.seen;
  return (
    <Opener
      small
      icon="history"
      needs="status"
      lacks={found.redis.lacks("DUMP")}
      dialog={(onClose) => (
        <Past
          redis={redis}
          name={name}
          current={current}
          onRestored={onRestored}
          onClose={onClose}
        />
      )}
    >
      Past
    </Opener>
  );
}

const AccessButton = ({ name }: { name: Bytes }) => (
  <Opener small needs="operator" dialog={(close) => <Accesses name={name} onClose={close} />}>
    Access
  </Opener>
);

function Value(props: Pick<KeyProps, "name" | "edits"> & { found: Description }) {
  const { name, edits } = props;
  const { redis, type, length } = props.found;
  if (type === "string")
    return <StringValue redis={redis} name={name} length={length} edits={edits} />;
  if (keyTypes[type] === json) return <JsonDocument redis={redis} name={name} />;
  if (keyTypes[type] === bloom) return <BloomFilter redis={redis} name={name} />;
  if (keyTypes[type] === series) return <TimeSeries redis={redis} name={name} />;
  const collections = keyTypes[type]?.collections(redis, name);
  if (collections === undefined) return <Empty title="This key does not exist." />;
  return <Elements key={type} redis={redis} collections={collections} />;
}

export function KeyView({ redis, name, edits, onMoved, onRestored }: KeyProps) {
  const poll = usePoll(() => describe(redis, name), [], null);
  const { data } = poll;
  const type = data?.type ?? "none";
  const card = useRef<HTMLElement>(null);
  // In a narrow window, the key is shown below the list.
  useEffect(() => void card.current?.scrollIntoView({ block: "nearest" }), [type]);
  return (
    <section ref={card} class="card key" aria-label="Key">
      <header class="heading">
        <div>
          <h2 class="mono">
            <Clipped text={shortened(name, Infinity)} max={400} />
          </h2>
          {data && type !== "none" && (
            <p class="muted">
              <TypeBadge type={type} /> {factsOf(data).join(" · ")}
            </p>
          )}
        </div>
        <div class="row">
          <Button small icon="refresh" label="Refresh key" onClick={announceChange} />
          {data && <PastButton redis={redis} found={data} name={name} onRestored={onRestored} />}
          <AccessButton name={name} />
          {data && type !== "none" && <KeyActions found={data} name={name} onMoved={onMoved} />}
        </div>
      </header>
      <Loaded poll={poll}>{(found) => <Value found={found} name={name} edits={edits} />}</Loaded>
    </section>
  );
}

/** The types of which the user may create a key. */
export const creatableTypes = (redis: Redis) =>
  typeOptions.filter(([type]) => redis.permits("EXISTS", (keyTypes[type] as KeyType).creator));

export function NewKey(props: {
  redis: Redis;
  onDone: (name: Bytes) => void;
  onClose: () => void;
}) {
  const [options] = useState(() => creatableTypes(props.redis));
  const [type, setType] = useState(options[0][0]);
  const mayExpire = props.redis.permits("EXPIRE");
  const { inputs, create } = keyTypes[type] as KeyType;
  const form: Form = {
    title: "New key",
    verb: "Create",
    inputs: [nameInput, ...inputs, ...(mayExpire ? [timeToLive()] : [])],
    change: ([name, ...values]) => {
      const seconds = secondsOf(values[inputs.length] ?? "");
      const expiry = seconds === null ? [] : [["EXPIRE", name, seconds]];
      const commands = [...create(name, values), ...expiry];
      return { commands, expect: [isFree(name)] };
    },
  };
  return (
    <FormDialog {...props} form={form} onDone={([name]) => props.onDone(name)}>
      <Select label="Type" value={type} onValue={setType} options={options} />
    </FormDialog>
  );
}
