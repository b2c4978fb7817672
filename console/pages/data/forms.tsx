/**
 * The dialogs that change data. A `Form` declares its inputs and turns their values into commands.
 * @module
 */
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { problemOf } from "../../api/problem.ts";
import { Button, type ButtonProps, Field, Select } from "../../ui/controls.tsx";
import { ChangeDialog, Dialog } from "../../ui/dialog.tsx";
import { Facts } from "../../ui/layout.tsx";
import { toast } from "../../ui/toast.tsx";
import { type Bytes, escaped, shortened, unescaped } from "./bytes.ts";
import type { Change, Redis, Reply, Words } from "./redis.ts";
import { ValueField } from "./value.tsx";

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
  /** The commands that the user must be able to run. */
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

function InputField({ input, onValue }: { input: Input; onValue: (v: Bytes | Error) => void }) {
  const { label, kind, initial = "", hint, readOnly = false } = input;
  const [text, setText] = useState(() => (kind === "line" ? escaped(initial) : initial));
  const edit = (edited: string) => {
    setText(edited);
    onValue(kind === "line" ? unescaped(edited) : edited);
  };
  if (kind === "value")
    return <ValueField label={label} initial={initial} onValue={readOnly ? undefined : onValue} />;
  if (readOnly) return <Facts rows={[[label, <bdi class="mono">{text}</bdi>]]} />;
  const shared = { label, hint, value: text, onValue: edit };
  if (typeof kind === "string") return <Field mono {...shared} />;
  return <Select {...shared} options={kind.map((one) => [one, one] as const)} />;
}

/** The commands that reply with 0 if their key or element does not exist. */
const countsMatches = /^(DEL|EXPIRE|[HX]DEL|[LSZ]REM|XACK|XGROUP DESTROY|JSON\.DEL) /;
const missed = { tone: "warn", text: "Nothing was changed, because it no longer exists." } as const;

/** True if a command has found nothing to change. HEXPIRE and HPERSIST report that as -2. */
function hasMissed(words: Words, { kind, text, items }: Reply): boolean {
  if (kind === "array") return items.every((item) => item.kind === "nil" || item.text === "-2");
  return kind === "nil" || (text === "0" && countsMatches.test(`${words[0]} ${words[1]} `));
}

interface FormProps {
  redis: Redis;
  form: Form;
  onDone: (values: readonly Bytes[]) => void;
  onClose: () => void;
  children?: ComponentChildren;
}

export function FormDialog({ redis, form, onDone, onClose, children }: FormProps) {
  const { title, note, inputs, destroys, verb = "Save", change } = form;
  // Keyed by label, so that an input keeps its value when others are added or removed.
  const [edited] = useState(() => new Map<string, Bytes | Error>());
  const fields = [
    note && <p key="note">{note}</p>,
    ...inputs.map((input) => (
      <InputField key={input.label} input={input} onValue={(v) => edited.set(input.label, v)} />
    )),
  ];
  if (change === undefined)
    return (
      <Dialog title={title} onClose={onClose}>
        {fields}
      </Dialog>
    );
  const run = async () => {
    const values = inputs.map(({ label, initial = "" }) => {
      const value = edited.get(label) ?? initial;
      if (value instanceof Error) throw value;
      return value;
    });
    const wanted = await change(values);
    const replies = await redis.change(wanted);
    onDone(values);
    if (replies.every((reply, n) => hasMissed(wanted.commands[n], reply))) return missed;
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
      toast(problemOf(error).what, "bad");
    }
  };
  return (
    <>
      <Button small disabled={!redis.permits(...action.needs)} onClick={open} {...button}>
        {action.title}
      </Button>
      {form !== null && (
        <FormDialog redis={redis} form={form} onDone={onDone} onClose={() => setForm(null)} />
      )}
    </>
  );
}
