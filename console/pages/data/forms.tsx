/**
 * The dialogs that change data. A `Form` declares its inputs and turns their values into commands.
 * The dialog has one state, from which it both draws its fields and takes the values that it saves.
 * @module
 */
import type { ComponentChildren } from "preact";
import { useMemo, useState } from "preact/hooks";
import { announceChange } from "../../api/changes.ts";
import { Button, type ButtonProps, Field, Select } from "../../ui/controls.tsx";
import { ChangeDialog, Dialog, reportFailure } from "../../ui/dialog.tsx";
import { Facts } from "../../ui/layout.tsx";
import { type Bytes, escaped, shortened, unescaped } from "./bytes.ts";
import type { Change, Redis } from "./redis.ts";
import { type Draft, draftOf, ValueEditor } from "./value.tsx";

export interface Input {
  readonly label: string;
  /**
   * `line` is a single line with escapes, `value` holds arbitrary bytes, and `words` is the text
   * exactly as typed.
   */
  readonly kind: "line" | "value" | "words" | readonly string[];
  readonly initial?: Bytes;
  readonly hint?: string;
  readonly readOnly?: boolean;
}

export interface Form {
  readonly title: string;
  readonly note?: string;
  readonly inputs: readonly Input[];
  /** The name of the thing that the change destroys. */
  readonly destroys?: Bytes;
  readonly verb?: string;
  /** Receives one value per input. If absent, the dialog is read-only. */
  readonly change?: ((values: readonly Bytes[]) => Change | Promise<Change>) | undefined;
}

export interface Action {
  readonly title: string;
  /** The commands that the user must be able to run, including the reads that it expects. */
  readonly needs: readonly string[];
  form(): Form | Promise<Form>;
}

/** Parses seconds from an input. Returns null if it is empty. @throws for any other text. */
export function secondsOf(text: Bytes): Bytes | null {
  if (/^([1-9]\d{0,11})?$/.test(text.trim())) return text.trim() || null;
  throw new Error("The time to live must be a whole number of seconds, at least 1");
}

export const timeToLive = (ms = -1): Input => ({
  label: "Time to live in seconds",
  kind: "line",
  initial: ms < 0 ? "" : String(Math.ceil(ms / 1000)),
  hint: "Leave empty for no expiry.",
});

/** The text that confirms a deletion. A long or binary name would be impractical to type. */
export const typedFor = (name: Bytes): string =>
  /^[!-[\]-~]([ -[\]-~]{0,58}[!-[\]-~])?$/.test(name) ? name : "delete";

/** A destructive action, which the user confirms by typing the name. */
export function removal(
  what: string,
  name: Bytes,
  needs: string[],
  change: Form["change"],
): Action {
  const note = `“${shortened(name, 80)}” will be deleted. This cannot be undone.`;
  const form = {
    title: `Delete ${what}`,
    verb: "Delete",
    note,
    inputs: [],
    destroys: name,
    change,
  };
  return { title: "Delete", needs, form: () => form };
}

/** What a field shows: a draft for an input of the kind `value`, and otherwise its text. */
type Entry = Draft | string;

function entryOf({ kind, initial = "" }: Input): Entry {
  if (kind === "value") return draftOf(initial);
  return kind === "line" ? escaped(initial) : initial;
}

/** @throws if the entry is invalid. */
function valueIn({ kind }: Input, entry: Entry): Bytes {
  if (typeof entry === "string") return kind === "line" ? unescaped(entry) : entry;
  if (entry.value instanceof Error) throw entry.value;
  return entry.value;
}

function InputField(props: { input: Input; entry: Entry; onEntry: (entry: Entry) => void }) {
  const { input, entry, onEntry } = props;
  const { label, kind, hint, readOnly = false } = input;
  if (typeof entry !== "string")
    return <ValueEditor label={label} draft={entry} onDraft={onEntry} readOnly={readOnly} />;
  if (readOnly) return <Facts rows={[[label, <bdi class="mono">{entry}</bdi>]]} />;
  const shared = { label, hint, value: entry, onValue: onEntry };
  if (typeof kind === "string") return <Field mono {...shared} />;
  return <Select {...shared} options={kind.map((one) => [one, one] as const)} />;
}

interface FormProps {
  redis: Redis;
  form: Form;
  onDone?: ((values: readonly Bytes[]) => void) | undefined;
  onClose: () => void;
  children?: ComponentChildren;
}

export function FormDialog({ redis, form, onDone, onClose, children }: FormProps) {
  const { title, note, inputs, destroys, verb = "Save", change } = form;
  // Keyed by label, so that an input keeps its value when others are added or removed.
  const [edited, setEdited] = useState<ReadonlyMap<string, Entry>>(new Map());
  const initial = useMemo(() => inputs.map(entryOf), [inputs]);
  const entries = inputs.map(({ label }, n) => edited.get(label) ?? initial[n]);
  const fields = [
    note && <p key="note">{note}</p>,
    ...inputs.map((input, n) => (
      <InputField
        key={input.label}
        input={input}
        entry={entries[n]}
        onEntry={(entry) => setEdited((last) => new Map(last).set(input.label, entry))}
      />
    )),
  ];
  if (change === undefined)
    return (
      <Dialog title={title} onClose={onClose}>
        {fields}
      </Dialog>
    );
  const run = async () => {
    const values = inputs.map((input, n) => valueIn(input, entries[n]));
    await redis.change(await change(values));
    onDone?.(values);
    return destroys === undefined ? "Saved." : "Deleted.";
  };
  const typed = destroys === undefined ? undefined : typedFor(destroys);
  return (
    <ChangeDialog title={title} verb={verb} typed={typed} run={run} onClose={onClose}>
      {children}
      {fields}
    </ChangeDialog>
  );
}

/** The button for an action, together with its dialog. */
export function ActionButton(
  props: ButtonProps & Pick<FormProps, "redis" | "onDone"> & { action: Action },
) {
  const { redis, action, onDone, ...button } = props;
  const [form, setForm] = useState<Form | null>(null);
  const open = async () => {
    try {
      setForm(await action.form());
    } catch (error) {
      reportFailure(error);
      // The usual cause is a row that is out of date.
      announceChange();
    }
  };
  return (
    <>
      <Button small lacks={redis.lacks(...action.needs)} onClick={open} {...button}>
        {action.title}
      </Button>
      {form !== null && (
        <FormDialog redis={redis} form={form} onDone={onDone} onClose={() => setForm(null)} />
      )}
    </>
  );
}
