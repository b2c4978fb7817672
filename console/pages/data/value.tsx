/**
 * Shows or edits a value in the format that the user chooses.
 * @module
 */
import { useMemo, useState } from "preact/hooks";
import { Field, Tabs } from "../../ui/controls.tsx";
import { bytes as size } from "../../ui/format.ts";
import { type Bytes, type Format, formatOf, formats, mayWrap } from "./bytes.ts";

interface ValueProps {
  label: string;
  /** Later changes to this value are ignored. */
  initial: Bytes;
  /**
   * Receives the bytes, or the reason why the text is invalid. If absent, the value is read-only.
   */
  onValue?: ((value: Bytes | Error) => void) | undefined;
  rows?: number;
}

export function ValueField({ label, initial, onValue, rows = 8 }: ValueProps) {
  const begin = (format: Format, base: Bytes) => {
    return { format, base, text: format.show(base), value: base as Bytes | Error };
  };
  const [state, setState] = useState(() => begin(formatOf(initial), initial));
  const { format, base, text, value } = state;
  const usable = useMemo(() => {
    const fits = (one: Format) => typeof value === "string" && one.shows(value);
    return formats.filter((one) => one === format || fits(one));
  }, [format, value]);
  const edit = (edited: string) => {
    let read: Bytes | Error;
    try {
      read = format.read(edited, base);
    } catch (error) {
      read = error as Error;
    }
    setState({ ...state, text: edited, value: read });
    onValue?.(read);
  };
  return (
    <div class="value-field">
      <Field
        mono
        value={text}
        onValue={edit}
        readOnly={onValue === undefined}
        label={label}
        rows={rows}
        wrap={mayWrap(text) ? "soft" : "off"}
        hint={
          value instanceof Error ? <span class="invalid">{value.message}</span> : size(value.length)
        }
      />
      <Tabs
        label={`Format of: ${label}`}
        value={format}
        onValue={(next) => typeof value === "string" && setState(begin(next, value))}
        options={usable.map((one) => [one, one.name] as const)}
      />
    </div>
  );
}
