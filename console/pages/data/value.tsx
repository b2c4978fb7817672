/**
 * Shows or edits a value in the format that the user chooses.
 * @module
 */
import { useMemo, useState } from "preact/hooks";
import { Field, Tabs } from "../../ui/controls.tsx";
import { bytes as size } from "../../ui/format.ts";
import { type Bytes, type Format, formatOf, formats, mayWrap } from "./bytes.ts";

/** The whole state of a value's editor: the text that it shows, and the bytes that this means. */
export interface Draft {
  readonly format: Format;
  /** The bytes from which the text was made. */
  readonly base: Bytes;
  readonly text: string;
  /** The bytes, or the reason why the text is invalid. */
  readonly value: Bytes | Error;
}

export function draftOf(base: Bytes, format = formatOf(base)): Draft {
  return { format, base, text: format.show(base), value: base };
}

function edited(draft: Draft, text: string): Draft {
  try {
    return { ...draft, text, value: draft.format.read(text, draft.base) };
  } catch (error) {
    return { ...draft, text, value: error as Error };
  }
}

interface EditorProps {
  label: string;
  draft: Draft;
  onDraft: (draft: Draft) => void;
  readOnly?: boolean;
  rows?: number;
}

export function ValueEditor({ label, draft, onDraft, readOnly = false, rows = 8 }: EditorProps) {
  const { format, text, value } = draft;
  const usable = useMemo(() => {
    const fits = (one: Format) => typeof value === "string" && one.shows(value);
    return formats.filter((one) => one === format || fits(one));
  }, [format, value]);
  return (
    <div class="value-field">
      <Field
        mono
        value={text}
        onValue={(typed) => onDraft(edited(draft, typed))}
        readOnly={readOnly}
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
        onValue={(next) => typeof value === "string" && onDraft(draftOf(value, next))}
        options={usable.map((one) => [one, one.name] as const)}
      />
    </div>
  );
}

/** A read-only value. Later changes to `initial` are ignored. */
export function ValueField(props: Pick<EditorProps, "label" | "rows"> & { initial: Bytes }) {
  const [draft, setDraft] = useState(() => draftOf(props.initial));
  return <ValueEditor readOnly {...props} draft={draft} onDraft={setDraft} />;
}
