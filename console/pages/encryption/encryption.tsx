/**
 * The KEKs and data keys of a group, and the checks and proofs of its encryption.
 * @module
 */
import { useState } from "preact/hooks";
import type { Kek, Keyring } from "../../../src/proto/strongroom/admin/v1/admin_pb.ts";
import { admin, inGroup } from "../../api/client.ts";
import { alarmsIn, useHealth } from "../../api/health.ts";
import { usePoll } from "../../api/poll.ts";
import { Alarms } from "../../ui/alarms.tsx";
import { Button, Tabs } from "../../ui/controls.tsx";
import { attempt } from "../../ui/dialog.tsx";
import { ago, bytes, duration, plural } from "../../ui/format.ts";
import { Badge, Card, GuideLinks, Page, Stat } from "../../ui/layout.tsx";
import { Loaded } from "../../ui/states.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { type Step, Verification } from "../../ui/verification.tsx";
import { Erasures } from "./erasures.tsx";
import { Keys, type Ring } from "./keys.tsx";

const kekColumns: readonly Column<Kek>[] = [
  { title: "KEK", cell: ({ id }) => <code class="kek">{id}</code> },
  { title: "Provider", cell: ({ provider }) => provider },
  {
    title: "Health",
    cell: ({ healthy, reason, checkedMs }) =>
      healthy && checkedMs === 0n ? (
        <Badge>not checked yet</Badge>
      ) : (
        <>
          <Badge tone={healthy ? "good" : "bad"}>{healthy ? "works" : "fails"}</Badge>{" "}
          <GuideLinks text={reason} />
        </>
      ),
  },
  {
    title: "Latency",
    kind: "number",
    cell: (kek) => (kek.checkedMs === 0n ? "–" : duration(kek.latencyMs)),
  },
  { title: "Checked", kind: "number", cell: ({ checkedMs }) => ago(checkedMs) },
];

function Keks({ ring: { keyring, group } }: { ring: Ring }) {
  const probe = async () => {
    const { keks } = await admin.probeKeks({}, inGroup(group));
    if (keks.some(({ healthy }) => !healthy)) throw new Error("a KEK has failed its check");
    return "Every KEK can unwrap its data keys.";
  };
  return (
    <Card
      title="Key-encryption keys"
      note="Each KEK wraps the data keys. The data cannot be read without one of them."
      actions={
        <Button
          needs="operator"
          icon="refresh"
          disabled={keyring.keks.length === 0}
          onClick={() => attempt(probe)}
        >
          Check now
        </Button>
      }
    >
      <Table
        label="KEKs"
        columns={kekColumns}
        rows={keyring.keks}
        rowKey={({ id }) => id}
        empty="No KEK is configured."
      />
    </Card>
  );
}

function Totals({ keyring: { keys, storageCutover, logCutover } }: { keyring: Keyring }) {
  const under = (...states: string[]) =>
    bytes(keys.reduce((sum, key) => sum + (states.includes(key.state) ? key.bytes : 0n), 0n));
  const sealed = [storageCutover, logCutover].filter((index) => index > 0n).length;
  return (
    <div class="stats">
      <Stat label="New data" value={["Plaintext", "Partly encrypted", "Encrypted"][sealed]} />
      <Stat label="Under active keys" value={under("active")} />
      <Stat label="Under older keys" value={under("decrypt-only", "fenced")} />
      <Stat label="In plaintext" value={under("clear")} />
    </div>
  );
}

async function* verify(signal: AbortSignal): AsyncGenerator<Step> {
  for await (const one of admin.verify({}, { signal })) {
    const read = plural(one.records + one.entries, "record");
    yield {
      part: Math.min(1, Number(one.bytes) / Math.max(1, Number(one.bytesTotal))),
      checked:
        one.phase === "done" ? `The node decrypted ${read} from the store and the log.` : null,
      failures: Number(one.failures),
      findings: one.findings,
    };
  }
}

export function Encryption() {
  const health = useHealth(10_000);
  const [group, setGroup] = useState<number | null>(null);
  const poll = usePoll((options) => admin.getStatus({}, inGroup(group, options)), [group], 2000);
  const groups = (health.data?.groups ?? []).map(
    (one) =>
      [one.members.some(({ self }) => self) ? null : one.group, `Group ${one.group}`] as const,
  );
  const groupName = groups.length > 1 ? groups.find(([id]) => id === group)?.[1] : undefined;
  return (
    <Page
      title="Encryption"
      note={`The keys${groups.length > 1 ? " of each group" : ""}, and the data under them.`}
      actions={
        groups.length > 1 && (
          <Tabs label="Group" value={group} onValue={setGroup} options={groups} />
        )
      }
    >
      <Loaded poll={poll}>
        {({ keyring }) =>
          keyring && (
            <>
              <Alarms
                alarms={health.data === undefined ? [] : alarmsIn(health.data, "encryption")}
              />
              <Totals keyring={keyring} />
              <Keks ring={{ keyring, group }} />
              <Keys key={group} ring={{ keyring, group }} />
              {group === null && (
                <Verification
                  title="Stored data"
                  note="Decrypts every record on this node without interrupting service."
                  checks={{ Verify: verify }}
                />
              )}
              <Erasures
                group={group}
                groupName={groupName}
                groups={health.data?.groups.map((one) => one.group) ?? []}
              />
            </>
          )
        }
      </Loaded>
    </Page>
  );
}
