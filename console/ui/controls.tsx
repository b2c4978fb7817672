/**
 * Buttons and fields. Each one has a label.
 * @module
 */
import type { ComponentChildren, ComponentProps } from "preact";
import { useId, useRef } from "preact/hooks";
import { type Right, useSession } from "../api/session.ts";
import { Icon, type IconName } from "./icon.tsx";
import { toast } from "./toast.tsx";

export interface ButtonProps {
  children?: ComponentChildren;
  /** If it returns a promise, further clicks are ignored until the promise settles. */
  onClick?: () => unknown;
  kind?: "primary" | "danger" | "quiet";
  icon?: IconName;
  /**
   * A label for screen readers, needed if there is no text or the text makes sense only within its
   * row.
   */
  label?: string;
  small?: boolean;
  submit?: boolean;
  disabled?: boolean;
  /** The button is disabled if the session lacks this permission. */
  needs?: Right;
  /** Disables the button, and says which permission is missing. See `Redis.lacks`. */
  lacks?: string | undefined;
}

const holders: Record<Right, string> = {
  user: "Requires logging in as an ACL user",
  status: "Requires a user who can run INFO",
  admin: "Requires an operator, or a user with all of @admin",
  operator: "Requires an operator: run strongroom console",
};

export function Button(props: ButtonProps) {
  const { kind = "", icon, label, needs } = props;
  const session = useSession();
  const lacks = needs === undefined || session.may(needs) ? props.lacks : holders[needs];
  const pending = useRef(0);
  const click = async ({ detail: clicks }: MouseEvent) => {
    if (clicks > 1 && pending.current > 0) return;
    pending.current++;
    try {
      await props.onClick?.();
    } finally {
      pending.current--;
    }
  };
  return (
    <button
      type={props.submit ? "submit" : "button"}
      class={`button ${kind} ${props.small ? "small" : ""}`}
      aria-label={label}
      title={lacks ?? label}
      disabled={lacks !== undefined || props.disabled}
      onClick={click}
    >
      {icon && <Icon name={icon} />}
      {props.children}
    </button>
  );
}

interface FieldProps<Value> {
  label: string;
  value: Value;
  onValue: (value: Value) => void;
  hint?: ComponentChildren;
}

/** A text field, multi-line if `rows` is set. Autocomplete and spell checking are off. */
export function Field(
  props: FieldProps<string> &
    Pick<ComponentProps<"textarea">, "placeholder" | "required" | "rows" | "readOnly" | "wrap"> & {
      type?: "password" | "number" | "search";
      mono?: boolean;
      /** Without this, a browser may autofill the login password. */
      autocomplete?: "new-password";
    },
) {
  const { label, onValue, hint, mono, type = "text", ...rest } = props;
  const id = useId();
  const shared = {
    ...rest,
    id,
    class: mono ? "mono" : "",
    autocomplete: props.autocomplete ?? "off",
    spellcheck: false,
    "aria-describedby": hint ? `${id}-hint` : undefined,
    onInput: (event: Event) => onValue((event.currentTarget as HTMLInputElement).value),
  };
  return (
    <div class="field">
      <label for={id}>{label}</label>
      {rest.rows ? <textarea {...shared} /> : <input {...shared} type={type as "text"} step={1} />}
      {hint && (
        <small id={`${id}-hint`} class="muted">
          {hint}
        </small>
      )}
    </div>
  );
}

type Choice<Value> = FieldProps<Value> & { options: readonly (readonly [Value, string])[] };

export function Select<Value>({ label, value, onValue, options, hint }: Choice<Value>) {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <select
        id={id}
        value={options.findIndex(([one]) => one === value)}
        onChange={(event) => onValue(options[event.currentTarget.selectedIndex][0])}
      >
        {options.map(([, text], n) => (
          <option key={text} value={n}>
            {text}
          </option>
        ))}
      </select>
      {hint && <small class="muted">{hint}</small>}
    </div>
  );
}

/** A tab bar for several views, only one of which is shown at a time. */
export function Tabs<Value>({ label, value, onValue, options }: Choice<Value>) {
  return (
    <fieldset class="tabs" aria-label={label}>
      {options.map(([one, text]) => (
        <button key={text} type="button" aria-pressed={one === value} onClick={() => onValue(one)}>
          {text}
        </button>
      ))}
    </fieldset>
  );
}

/** A command or a token, with a button that copies it. */
export function Copyable({ label, text }: { label: string; text: string }) {
  const copy = () =>
    navigator.clipboard.writeText(text).then(
      () => toast("Copied."),
      () => toast("The browser blocked copying. Select the text instead.", "warn"),
    );
  return (
    <figure class="copyable" aria-label={label}>
      <code>{text}</code>
      <Button small icon="copy" label={`Copy: ${label}`} onClick={copy} />
    </figure>
  );
}

/** Offers a file for download. */
export function download(name: string, content: BlobPart): void {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob([content], { type: "application/octet-stream" }));
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 10_000);
}
