/**
 * The data keys of a group. A key is rotated, its data is re-encrypted, and then it is retired.
 * @module
 */
import { useState } from "preact/hooks";
import type { Key, Keyring, Rewrite } from "../../../src/proto/strongroom/admin/v1/admin_pb.ts";
import { admin, inGroup } from "../../api/client.ts";
import { Button, Select, Tabs } from "../../ui/controls.tsx";
import { attempt, ChangeDialog, Opener } from "../../ui/dialog.tsx";
import { bytes, duration, plural, time } from "../../ui/format.ts";
import { Badge, Card, Progress, type Tone } from "../../ui/layout.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { outcomeOf, ProofResult, type SavedProof, saveProof } from "./proof.tsx";

export interface Ring {
  readonly keyring: Keyring;
  /** Null means this node's group. */
  readonly group: number | null;
}

interface KeyDialog {
  ring: Ring;
  subject: Key;
  close(): void;
}

type Prove = (keyId: number) => Promise<void>;

const speeds = [4, 16, 64, 0].map((mib) => [mib, mib === 0 ? "No limit" : `${mib} MiB/s`] as const);
const tones: Record<string, Tone> = { active: "good", retired: "neutral", clear: "bad" };
const isOpen = ({ state }: Rewrite): boolean => state === "running" || state === "paused";
const nameOf = (keyId: number): string => (keyId === 0 ? "the plaintext" : `key ${keyId}`);

function Rotate({ ring, subject: { id, purpose }, close }: KeyDialog) {
  const run = async (requestId: string) => {
    const { keyId, applied } = await admin.rotateKey(
      { requestId, purpose, ifActive: id },
      inGroup(ring.group),
    );
    if (!applied?.changed)
      throw new Error(`Nothing was changed, because key ${keyId} has replaced key ${id} meanwhile`);
    return `The active ${purpose} key is ${keyId}.`;
  };
  return (
    <ChangeDialog title={`Rotate the ${purpose} key?`} verb="Rotate" run={run} onClose={close}>
      <p>
        A new key replaces key {id} immediately. Clients are not blocked, and all data stays
        readable.
      </p>
    </ChangeDialog>
  );
}

function StartRewrite({ ring, subject, close }: KeyDialog) {
  const [mib, setMib] = useState(16);
  const run = async (requestId: string) => {
    const request = { requestId, keyId: subject.id, bytesPerSecond: BigInt(mib * 2 ** 20) };
    const { rewrite } = await admin.startRewrite(request, inGroup(ring.group));
    if (rewrite?.state === "done") return `Re-encryption of ${nameOf(subject.id)} is done.`;
    return `Re-encryption of ${nameOf(subject.id)} has started.`;
  };
  return (
    <ChangeDialog title={`Rewrite ${nameOf(subject.id)}?`} verb="Rewrite" run={run} onClose={close}>
      <p>
        The node re-encrypts these {bytes(subject.bytes)} under the active key in the background,
        and resumes after a restart.
      </p>
      <Select label="Speed" value={mib} onValue={setMib} options={speeds} />
    </ChangeDialog>
  );
}

function Retire({ ring, subject: { id }, close }: KeyDialog) {
  const run = async (requestId: string) => {
    const { applied } = await admin.retireKey({ requestId, keyId: id }, inGroup(ring.group));
    if (applied?.changed) return `Key ${id} is retired.`;
    return { tone: "info", text: `Key ${id} had already been retired.` } as const;
  };
  return (
    <ChangeDialog
      title={`Retire key ${id}?`}
      verb="Retire"
      typed={`key ${id}`}
      run={run}
      onClose={close}
    >
      <p>
        This destroys the key and cannot be undone. The node refuses as long as any data is still
        encrypted under it.
      </p>
    </ChangeDialog>
  );
}

function Actions({ ring, subject, prove }: Omit<KeyDialog, "close"> & { prove: Prove }) {
  const { id, purpose, state } = subject;
  const opens = (verb: string, View: typeof Rotate) => (
    <Opener
      key={verb}
      small
      needs="operator"
      label={`${verb} key ${id}`}
      dialog={(close) => <View ring={ring} subject={subject} close={close} />}
    >
      {verb}
    </Opener>
  );
  if (state === "active") return purpose === "index" ? null : opens("Rotate", Rotate);
  if (purpose === "peer" && state === "retired") return null;
  const isRewriting = ring.keyring.rewrites.some((one) => one.keyId === id && isOpen(one));
  return (
    <>
      {state !== "retired" && purpose !== "peer" && !isRewriting && opens("Rewrite", StartRewrite)}
      {state !== "retired" && id !== 0 && opens("Retire", Retire)}
      <Button
        small
        needs="admin"
        icon="download"
        label={`Proof of key ${id}`}
        onClick={() => prove(id)}
      >
        Proof
      </Button>
    </>
  );
}

function RewriteProgress({ ring, rewrite }: { ring: Ring; rewrite: Rewrite }) {
  const { keyId, state, bytesDone, bytesTotal, etaMs } = rewrite;
  const control = (verb: "Pause" | "Resume" | "Cancel") => {
    const call = {
      Pause: admin.pauseRewrite,
      Resume: admin.resumeRewrite,
      Cancel: admin.cancelRewrite,
    };
    const run = async (requestId: string) => {
      const answer = await call[verb]({ requestId, keyId }, inGroup(ring.group));
      return `The rewrite of ${nameOf(keyId)} is ${answer.rewrite?.state}.`;
    };
    return (
      <Button small needs="operator" onClick={() => attempt(run)}>
        {verb}
      </Button>
    );
  };
  const left = state === "paused" ? ", paused" : etaMs < 0 ? "" : `, ${duration(etaMs)} left`;
  return (
    <div class="rewrite">
      <Progress
        label={`Rewriting ${nameOf(keyId)}`}
        part={Number(bytesDone) / Number(bytesTotal)}
        note={`${bytes(bytesDone)} of ${bytes(bytesTotal)}${left}`}
      />
      {control(state === "paused" ? "Resume" : "Pause")}
      {control("Cancel")}
    </div>
  );
}

function columnsOf(ring: Ring, prove: Prove): Column<Key>[] {
  const { keys, keks } = ring.keyring;
  const most = Math.max(1, ...keys.map((one) => Number(one.bytes)));
  const opening = ({ kekIds }: Key) => keks.filter(({ id }) => kekIds.includes(id)).length;
  return [
    { title: "Key", cell: ({ id }) => <strong>{id}</strong> },
    { title: "Purpose", cell: ({ purpose }) => purpose },
    {
      title: "State",
      cell: ({ state }) => (
        <Badge tone={tones[state] ?? "info"}>{state === "clear" ? "plaintext" : state}</Badge>
      ),
    },
    {
      title: "Age",
      kind: "number",
      cell: ({ createdMs }) => (
        <span title={time(createdMs)}>
          {createdMs === 0n ? "–" : duration(Math.max(1000, Date.now() - Number(createdMs)))}
        </span>
      ),
    },
    {
      title: "Data under it",
      cell: (key) =>
        key.purpose === "index" || key.purpose === "peer" ? (
          <span class="muted">
            {key.purpose === "index" ? "hides key names" : "authenticates the nodes"}
          </span>
        ) : (
          <span class="amount">
            <span>{bytes(key.bytes)}</span>
            <i style={{ width: `${(100 * Number(key.bytes)) / most}px` }} />
          </span>
        ),
    },
    {
      title: "Wrapped by",
      kind: "number",
      cell: (key) =>
        key.kekIds.length === 0 ? "–" : `${opening(key)} of ${plural(keks.length, "KEK")}`,
    },
    {
      title: "Actions",
      kind: "actions",
      cell: (key) => <Actions ring={ring} subject={key} prove={prove} />,
    },
  ];
}

export function Keys({ ring }: { ring: Ring }) {
  const [retired, setRetired] = useState(false);
  const [proof, setProof] = useState<SavedProof | null>(null);
  const prove: Prove = (keyId) =>
    attempt(async () => {
      setProof(null);
      const saved = await saveProof(ring.group, keyId);
      setProof(saved);
      return outcomeOf(saved);
    });
  const { keys, rewrites } = ring.keyring;
  const order = ["storage", "log", "index", "peer"];
  const rows = keys
    .filter(({ state }) => (state === "retired") === retired)
    .toSorted(
      (one, other) =>
        order.indexOf(one.purpose) - order.indexOf(other.purpose) || other.id - one.id,
    );
  const options = [
    [false, "In use"],
    [true, "Retired"],
  ] as const;
  return (
    <Card
      title="Data keys"
      note="To replace a key: rotate it, rewrite its data, then retire it."
      actions={<Tabs label="Keys" value={retired} onValue={setRetired} options={options} />}
    >
      {proof !== null && <ProofResult proof={proof} onClose={() => setProof(null)} />}
      {rewrites.filter(isOpen).map((one) => (
        <RewriteProgress key={one.keyId} ring={ring} rewrite={one} />
      ))}
      <Table
        label="Data keys"
        columns={columnsOf(ring, prove)}
        rows={rows}
        rowKey={({ id }) => id}
        empty={retired ? "No keys have been retired yet." : "The database has no keys."}
      />
    </Card>
  );
}
