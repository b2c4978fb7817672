/**
 * The value of a string. A long value is shown and edited in chunks.
 * @module
 */
import { useLayoutEffect, useState } from "preact/hooks";
import { usePoll } from "../../api/poll.ts";
import { Button } from "../../ui/controls.tsx";
import { attempt } from "../../ui/dialog.tsx";
import { count } from "../../ui/format.ts";
import { Banner } from "../../ui/layout.tsx";
import { Empty, Loaded } from "../../ui/states.tsx";
import type { Bytes } from "./bytes.ts";
import { longest } from "./collection.ts";
import { SearchField } from "./parts.tsx";
import { isCut, type Redis, type Reply, valueBytesMax, type Words } from "./redis.ts";
import { type Draft, draftOf, ValueEditor } from "./value.tsx";

const partBytes = 64 * 1024;

interface Edit {
  /** The stored bytes from which the user started, and which a save expects. */
  readonly old: Bytes;
  readonly draft: Draft;
}

/** The unsaved edits of one key, by the offset of their chunk. */
export type Edits = Map<number, Edit>;

const editOf = (old: Bytes): Edit => ({ old, draft: draftOf(old) });

interface EditorProps {
  stored: Reply;
  edits: Edits;
  offset: number;
  /** The reason why the value is read-only. */
  lacks: string | undefined;
  save: (old: Bytes, value: Bytes) => Promise<unknown>;
}

/** Follows the stored value, except while it has an unsaved edit. */
function Editor({ stored, edits, offset, lacks, save }: EditorProps) {
  const [edit, setEdit] = useState(() => edits.get(offset) ?? editOf(stored.text));
  const { old, draft } = edit;
  const isEdited = draft.value !== old;
  useLayoutEffect(() => {
    if (old !== stored.text && (!isEdited || draft.value === stored.text))
      setEdit(editOf(stored.text));
  }, [stored]);
  useLayoutEffect(() => void (isEdited ? edits.set(offset, edit) : edits.delete(offset)), [edit]);
  const submit = async () => {
    const value = draft.value as Bytes;
    await save(old, value);
    edits.delete(offset);
    setEdit((last) => ({ ...last, old: value }));
    return "Saved.";
  };
  return (
    <>
      {isEdited && old !== stored.text && draft.value !== stored.text && (
        <Banner tone="warn" title="The stored value has changed, so this edit cannot be saved.">
          Copy what you need, then choose Revert to see the current value.
        </Banner>
      )}
      <ValueEditor
        label="Value"
        rows={16}
        draft={draft}
        onDraft={(next) => setEdit({ old, draft: next })}
        readOnly={lacks !== undefined}
      />
      <div class="row end">
        <Button disabled={!isEdited} onClick={() => setEdit(editOf(stored.text))}>
          Revert
        </Button>
        <Button
          kind="primary"
          lacks={lacks}
          disabled={!isEdited || draft.value instanceof Error}
          onClick={() => attempt(submit)}
        >
          Save
        </Button>
      </div>
    </>
  );
}

export function StringValue(props: { redis: Redis; name: Bytes; length: number; edits: Edits }) {
  const { redis, name, length, edits } = props;
  const [wanted, setOffset] = useState(0);
  const isLong = length > valueBytesMax;
  const offset = isLong ? Math.max(0, Math.min(wanted, length - 1)) : 0;
  const read: Words = isLong ? ["GETRANGE", name, offset, offset + partBytes - 1] : ["GET", name];
  const poll = usePoll(() => redis.one(read, longest), [isLong, offset], null);
  const save = async (old: Bytes, value: Bytes) => {
    if (isLong && value.length !== old.length)
      throw new Error(`This chunk of a long value must stay ${count(old.length)} bytes long`);
    const write = isLong ? ["SETRANGE", name, offset, value] : ["SET", name, value, "KEEPTTL"];
    await redis.change({ commands: [write], expect: [{ read, reply: old }] });
  };
  const lacks = redis.lacks(isLong ? "SETRANGE" : "SET");
  const end = Math.min(length, offset + partBytes);
  return (
    <>
      {isLong && (
        <div class="toolbar">
          <SearchField label="Go to byte" onSearch={(text) => setOffset(Math.trunc(+text) || 0)} />
          <span class="muted">
            Bytes {count(offset)} to {count(end - 1)}
          </span>
          <Button disabled={offset === 0} onClick={() => setOffset(offset - partBytes)}>
            Previous
          </Button>
          <Button disabled={end === length} onClick={() => setOffset(end)}>
            Next
          </Button>
        </div>
      )}
      <Loaded poll={poll}>
        {(stored) =>
          stored.kind === "nil" || isCut(stored) ? (
            <Empty title="The key has just changed. Refresh it." />
          ) : (
            <Editor
              key={offset}
              stored={stored}
              edits={edits}
              offset={offset}
              lacks={lacks}
              save={save}
            />
          )
        }
      </Loaded>
    </>
  );
}
