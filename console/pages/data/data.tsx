/**
 * The Data page: the keys of a database, the selected key, and a command line.
 * @module
 */
import { useMemo, useState } from "preact/hooks";
import { usePoll } from "../../api/poll.ts";
import { Select } from "../../ui/controls.tsx";
import { Opener } from "../../ui/dialog.tsx";
import { plural } from "../../ui/format.ts";
import { Page } from "../../ui/layout.tsx";
import { Empty } from "../../ui/states.tsx";
import type { Bytes } from "./bytes.ts";
import { CommandLine } from "./command-line.tsx";
import { KeyView, NewKey } from "./key.tsx";
import { Keys } from "./keys.tsx";
import { DataInfoPage, useReload } from "./parts.tsx";
import { Redis } from "./redis.ts";
import { useSelection } from "./selection.ts";

/** The number of keys in all groups, as a sentence. */
async function countKeys(redis: Redis): Promise<string> {
  if (!redis.permits("DBSIZE")) return "";
  const asked = redis.info.groups.map((group) => redis.one(["DBSIZE"], { group }));
  const sum = (await Promise.all(asked)).reduce((all, { text }) => all + Number(text), 0);
  return `The database has ${plural(sum, "key")}.`;
}

const note = "Only the keys that your user's ACL rules permit are shown.";
const noEdits: ReadonlyMap<Bytes, boolean> = new Map();

function Browser({ info }: Pick<Redis, "info">) {
  const [{ database, name: selected }, select] = useSelection();
  const [edited, setEdited] = useState({ database, edits: noEdits });
  const edits = edited.database === database ? edited.edits : noEdits;
  const [version, setVersion] = useState(0);
  const [round, setRound] = useState(0);
  const redis = useMemo(() => new Redis(info, database), [database]);
  const total = usePoll(() => countKeys(redis), [redis], null);
  useReload(total, version);
  const onChange = () => setVersion((last) => last + 1);
  const moved = (from: Bytes | null, to: Bytes | null) => {
    const next = new Map(edits);
    if (from !== null) next.set(from, false);
    setEdited({ database, edits: to === null ? next : next.set(to, true) });
    select({ database, name: to });
    onChange();
  };
  const onRefresh = () => {
    setEdited({ database, edits: noEdits });
    setRound((last) => last + 1);
    total.reload();
  };
  const onWrite = () => {
    onRefresh();
    onChange();
  };
  const databases = Array.from({ length: info.databases }, (_, n) => [n, `Database ${n}`] as const);
  const choose = (next: number) => {
    setEdited({ database: next, edits: noEdits });
    select({ database: next, name: null });
  };
  const actions = (
    <div class="toolbar">
      {databases.length > 1 && (
        <Select label="Database" value={database} onValue={choose} options={databases} />
      )}
      <Opener
        kind="primary"
        icon="plus"
        dialog={(close) => (
          <NewKey redis={redis} onDone={(to) => moved(null, to)} onClose={close} />
        )}
      >
        New key
      </Opener>
    </div>
  );
  return (
    <Page title="Data" note={`${total.data ?? ""} ${note}`} actions={actions}>
      <div key={database} class="browser">
        <Keys
          redis={redis}
          selected={selected}
          edits={edits}
          version={version}
          round={round}
          onRefresh={onRefresh}
          onSelect={(name) => select({ database, name })}
        />
        {selected === null ? (
          <div class="card unselected">
            <Empty icon="data" title="No key is selected">
              <p>Choose a key to see and edit its value.</p>
            </Empty>
          </div>
        ) : (
          <KeyView
            key={selected}
            name={selected}
            redis={redis}
            version={version}
            onChange={onChange}
            onMoved={(to) => moved(selected, to)}
            onRestored={(name) => moved(null, name)}
          />
        )}
      </div>
      <CommandLine redis={redis} onWrite={onWrite} />
    </Page>
  );
}

export const Data = () => <DataInfoPage title="Data" note={note} view={Browser} />;
