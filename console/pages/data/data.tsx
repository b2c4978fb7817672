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
import { creatableTypes, KeyView, NewKey } from "./key.tsx";
import { Keys } from "./keys.tsx";
import { DataInfoPage } from "./parts.tsx";
import { Redis } from "./redis.ts";
import { useSelection } from "./selection.ts";
import type { Edits } from "./string.tsx";

/** The number of keys in all groups, as a sentence. */
async function countKeys(redis: Redis): Promise<string> {
  if (!redis.permits("DBSIZE")) return "";
  const asked = redis.info.groups.map((group) => redis.one(["DBSIZE"], { group }));
  const sum = (await Promise.all(asked)).reduce((all, { text }) => all + Number(text), 0);
  return `The database has ${plural(sum, "key")}.`;
}

const note = "Only the keys that your user's ACL rules permit are shown.";
const noUpdates: ReadonlyMap<Bytes, boolean> = new Map();

/** The unsaved edits of each key. They outlast a reload, a rename and a look at another key. */
function useEdits(database: number) {
  const [all] = useState(() => new Map<string, Edits>());
  const of = (name: Bytes): Edits => {
    const id = `${database} ${name}`;
    return all.get(id) ?? (all.set(id, new Map()).get(id) as Edits);
  };
  const move = (from: Bytes, to: Bytes | null) => {
    if (to !== null) all.set(`${database} ${to}`, of(from));
    all.delete(`${database} ${from}`);
  };
  return { of, move };
}

function Browser({ info }: Pick<Redis, "info">) {
  const [{ database, name: selected }, select] = useSelection();
  const [updated, setUpdated] = useState({ database, updates: noUpdates });
  const updates = updated.database === database ? updated.updates : noUpdates;
  const [round, setRound] = useState(0);
  const edits = useEdits(database);
  const redis = useMemo(() => new Redis(info, database), [info, database]);
  const total = usePoll(() => countKeys(redis), [database], null);
  const update = (names: readonly Bytes[], exists: boolean) =>
    setUpdated((last) => {
      const kept = last.database === database ? last.updates : [];
      return {
        database,
        updates: new Map([...kept, ...names.map((one) => [one, exists] as const)]),
      };
    });
  const created = (name: Bytes) => {
    update([name], true);
    select({ database, name });
  };
  const moved = (from: Bytes, to: Bytes | null) => {
    edits.move(from, to);
    update([from], false);
    if (to === null) select({ database, name: null });
    else created(to);
  };
  const restart = () => {
    setUpdated({ database, updates: noUpdates });
    setRound((last) => last + 1);
  };
  const creator = creatableTypes(redis).length > 0 ? undefined : redis.lacks("SET", "EXISTS");
  const databases = Array.from({ length: info.databases }, (_, n) => [n, `Database ${n}`] as const);
  const choose = (next: number) => {
    setUpdated({ database: next, updates: noUpdates });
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
        lacks={creator}
        dialog={(close) => <NewKey redis={redis} onDone={created} onClose={close} />}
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
          updates={updates}
          round={round}
          onRestart={restart}
          onGone={(names) => update(names, false)}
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
            edits={edits.of(selected)}
            onMoved={(to) => moved(selected, to)}
            onRestored={created}
          />
        )}
      </div>
      <CommandLine redis={redis} onWrite={restart} />
    </Page>
  );
}

export const Data = () => <DataInfoPage title="Data" note={note} view={Browser} />;
