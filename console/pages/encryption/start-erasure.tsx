/**
 * The dialog that requests an erasure. It refuses the same prefixes as `strongroom erase`. Hazard:
 * a prefix that matches nothing is erased and certified like any other, while the keys remain.
 * @module
 */
import { useEffect, useRef, useState } from "preact/hooks";
import {
  fitsRequest,
  looksLikePattern,
  prefixBytesMax,
  prefixProblem,
  unmatchedPattern,
} from "../../../src/servers/admin/prefix-problem.ts";
import { admin, inGroup } from "../../api/client.ts";
import { problemOf } from "../../api/problem.ts";
import { Field, Select } from "../../ui/controls.tsx";
import { ChangeDialog, type Outcome } from "../../ui/dialog.tsx";
import { count } from "../../ui/format.ts";
import { Banner } from "../../ui/layout.tsx";
import { toArray, unescaped } from "../data/bytes.ts";

const speeds = [
  ["scheduled", "With the next cycle"],
  ["urgent", "As soon as possible"],
  ["now", "As soon as possible, and delete all older backups"],
] as const;
const readings = [
  [false, "Refuse a prefix that looks like a mistake"],
  [true, "Take every prefix exactly as typed"],
] as const;

interface Prefix {
  readonly line: number;
  readonly bytes: Uint8Array;
  readonly text: string;
}

const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

function prefixesIn(lines: string, isLiteral: boolean): Prefix[] {
  return lines.split("\n").flatMap((typed, at) => {
    const bytes = toArray(unescaped(typed));
    const isEmpty = (isLiteral ? typed : typed.trim()) === "";
    return isEmpty ? [] : { line: at + 1, bytes, text: decoder.decode(bytes) };
  });
}

const misread = ({ line }: Prefix, problem: string): Error =>
  new Error(`Line ${line} ${problem}. Nothing was erased. Correct it, or take it exactly as typed`);

/** The keys of each prefix in all groups. */
async function countKeys(all: readonly Prefix[], groups: readonly number[], signal: AbortSignal) {
  const prefixes = all.map(({ bytes }) => bytes);
  const keys = all.map(() => 0);
  for (const group of all.length === 0 ? [] : groups)
    for (let part = { database: 0, cursor: 0, done: false }; !part.done;) {
      const { database, cursor } = part;
      const next = await admin.countKeys(
        { prefixes, database, cursor },
        inGroup(group, { signal }),
      );
      for (const [at, found] of next.keys.entries()) keys[at] += found;
      part = next;
    }
  return keys;
}

/** @returns the outcome of an erasure of these prefixes. @throws if one of them is refused. */
async function examine(
  prefixes: readonly Prefix[],
  isLiteral: boolean,
  counting: () => Promise<number[]>,
): Promise<Outcome> {
  if (!fitsRequest(prefixes.map(({ bytes }) => bytes)))
    throw new Error(`The prefixes exceed ${count(prefixBytesMax)} bytes. Erase them in parts`);
  for (const one of isLiteral ? [] : prefixes) {
    const problem = prefixProblem(one.text);
    if (problem !== null) throw misread(one, problem);
  }
  const isDoubtful = ({ text }: Prefix): boolean => !isLiteral && looksLikePattern(text);
  const started = "The erasure has started.";
  let keys: number[];
  try {
    keys = await counting();
  } catch (error) {
    // An erasure waits for a group that is down.
    if (prefixes.some(isDoubtful)) throw error;
    return { tone: "warn", text: `${started} Its keys were not counted. ${problemOf(error).what}` };
  }
  const unmatched = prefixes.filter((_, at) => keys[at] === 0);
  const doubtful = unmatched.find(isDoubtful);
  if (doubtful !== undefined) throw misread(doubtful, unmatchedPattern);
  if (unmatched.length === 0)
    return { tone: "info", text: `${started} The table shows its progress.` };
  const lines = unmatched.map(({ line }) => `line ${line}`).join(" or ");
  const advice = "Check the spelling, unless the keys were deleted earlier.";
  return { tone: "warn", text: `${started} No key matches ${lines}. ${advice}` };
}

export function StartErasure(props: { groups: readonly number[]; onClose: () => void }) {
  const [text, setText] = useState("");
  const [isLiteral, setLiteral] = useState(false);
  const [speed, setSpeed] = useState<(typeof speeds)[number][0]>("urgent");
  const [stop] = useState(() => new AbortController());
  useEffect(() => () => stop.abort(), []);
  // The first attempt of a repeated request may have deleted the keys already.
  const examined = useRef({ request: "", outcome: "" as Outcome });
  const prefixes = prefixesIn(text, isLiteral);
  const open = prefixes.find((one) => /[\p{L}\p{N}]$/u.test(one.text))?.text;
  const run = async (requestId: string) => {
    if (prefixes.length === 0 && speed === "scheduled")
      throw new Error("Enter a prefix, or erase what is already deleted as soon as possible");
    const request = JSON.stringify([requestId, text, isLiteral]);
    const counting = () => countKeys(prefixes, props.groups, stop.signal);
    if (examined.current.request !== request)
      examined.current = { request, outcome: await examine(prefixes, isLiteral, counting) };
    if (stop.signal.aborted) throw new Error("Nothing was erased, because you closed the dialog");
    const timing = { urgent: speed === "urgent", now: speed === "now" };
    await admin.erase({ requestId, ...timing, prefixes: prefixes.map(({ bytes }) => bytes) });
    return examined.current.outcome;
  };
  return (
    <ChangeDialog title="Erase keys" verb="Erase" typed="erase" run={run} onClose={props.onClose}>
      <p>
        All keys with these prefixes are deleted in every database and group, and are then removed
        from the nodes and the backup. This cannot be undone, not even by a restore. In a cluster,
        etcd’s files keep the data until you replace and destroy the KEKs.
      </p>
      <Field
        mono
        rows={4}
        label="Prefixes"
        placeholder="tenant:42:"
        hint="One per line. Without a prefix, only data that is already deleted is erased."
        value={text}
        onValue={setText}
      />
      {open !== undefined && (
        <Banner
          quotes
          tone="warn"
          title={`“${open}” also matches longer names, such as “${open}0”.`}
        >
          End a prefix with your separator, such as a colon.
        </Banner>
      )}
      <Select label="Odd characters" value={isLiteral} onValue={setLiteral} options={readings} />
      <Select label="Remove from the files" value={speed} onValue={setSpeed} options={speeds} />
      {speed === "now" && (
        <Banner tone="warn" title="No earlier time can be restored afterwards, for any key." />
      )}
    </ChangeDialog>
  );
}
