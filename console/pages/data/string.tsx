/**
 * The value of a string. A long value is shown and edited in chunks.
 * @module
 */
import { useState } from "preact/hooks";
import { usePoll } from "../../api/poll.ts";
import { Button } from "../../ui/controls.tsx";
import { attempt } from "../../ui/dialog.tsx";
import { count } from "../../ui/format.ts";
import { Loaded } from "../../ui/states.tsx";
import type { Bytes } from "./bytes.ts";
import type { Editing } from "./elements.tsx";
import { SearchField } from "./parts.tsx";
import { isCut, valueBytesMax, type Words } from "./redis.ts";
import { ValueField } from "./value.tsx";

const partBytes = 64 * 1024;

function Editor(props: { old: Bytes; save: ((value: Bytes) => Promise<string>) | null }) {
  const { old, save } = props;
  const [value, setValue] = useState<Bytes | Error>(old);
  const [round, setRound] = useState(0);
  const revert = () => {
    setValue(old);
    setRound(round + 1);
  };
  return (
    <>
      <ValueField
        key={round}
        label="Value"
        initial={old}
        rows={16}
        onValue={save === null ? undefined : setValue}
      />
      {save !== null && (
        <div class="row end">
          <Button disabled={value === old} onClick={revert}>
            Revert
          </Button>
          <Button
            kind="primary"
            disabled={value === old || value instanceof Error}
            onClick={() => attempt(() => save(value as Bytes))}
          >
            Save
          </Button>
        </div>
      )}
    </>
  );
}

export function StringValue(props: Editing & { name: Bytes; length: number }) {
  const { redis, name, length, version, onDone } = props;
  const [wanted, setOffset] = useState(0);
  const isLong = length > valueBytesMax;
  const offset = Math.max(0, Math.min(wanted, length - 1));
  const read: Words = isLong ? ["GETRANGE", name, offset, offset + partBytes - 1] : ["GET", name];
  const poll = usePoll(() => redis.one(read), [isLong, isLong && offset, version], null);
  const save = (old: Bytes) => async (value: Bytes) => {
    if (isLong && value.length !== old.length)
      throw new Error(`This chunk of a long value must stay ${count(old.length)} bytes long`);
    const write = isLong ? ["SETRANGE", name, offset, value] : ["SET", name, value, "KEEPTTL"];
    await redis.change({ commands: [write], expect: [read, old] });
    onDone();
    return "Saved.";
  };
  const mayWrite = redis.permits(isLong ? "SETRANGE" : "SET");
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
        {(old) => <Editor old={old.text} save={mayWrite && !isCut(old) ? save(old.text) : null} />}
      </Loaded>
    </>
  );
}
