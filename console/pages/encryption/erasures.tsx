/**
 * The erasures of a group, and their certificates. See docs/operations/erasure.md.
 * @module
 */
import { useEffect, useState } from "preact/hooks";
import type {
  Erasure,
  GetErasuresResponse,
} from "../../../src/proto/strongroom/admin/v1/admin_pb.ts";
import { erasedInEtcd } from "../../../src/servers/admin/doctor/risks.ts";
import { admin, inGroup } from "../../api/client.ts";
import { usePoll } from "../../api/poll.ts";
import { sentence } from "../../api/problem.ts";
import { Button, download } from "../../ui/controls.tsx";
import { attempt, Opener } from "../../ui/dialog.tsx";
import { count, time } from "../../ui/format.ts";
import { Badge, Banner, Card, Prose } from "../../ui/layout.tsx";
import { Loaded } from "../../ui/states.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { StartErasure } from "./start-erasure.tsx";

const shownMax = 20;

const toneOf = (state: string) => (state === "erased" ? "good" : "info");

const save = (id: string) =>
  attempt(async () => {
    download(`certificate-${id}.json`, (await admin.getCertificate({ id })).certificate);
    return "The certificate was saved.";
  });

const columns: readonly Column<Erasure>[] = [
  { title: "Erasure", cell: ({ id }) => <span class="mono">{id}</span> },
  { title: "Requested", kind: "number", cell: ({ requestedMs }) => time(requestedMs) },
  {
    title: "Keys",
    kind: "number",
    cell: ({ keys, state }) => `${count(keys)}${state === "deleting" ? " so far" : ""}`,
  },
  {
    title: "State",
    cell: ({ state, problem, expectedMs }) => (
      <>
        <Badge tone={problem === "" ? toneOf(state) : "warn"}>{state}</Badge>{" "}
        <Prose text={problem} />
        {state === "expiring" && problem === "" && `with the backup, ${time(expectedMs)}`}
      </>
    ),
  },
  {
    title: "Certificate",
    kind: "actions",
    cell: ({ id, state }) =>
      state === "erased" && (
        <Button small icon="download" label={`Certificate of ${id}`} onClick={() => save(id)}>
          Certificate
        </Button>
      ),
  },
];

function ErasureTable({ erasures }: { erasures: readonly Erasure[] }) {
  const newest = erasures.toSorted((one, other) => Number(other.requestedMs - one.requestedMs));
  return (
    <>
      <Table
        label="Erasures"
        columns={columns}
        rowKey={({ id }) => id}
        rows={newest.slice(0, shownMax)}
        empty="No erasure has been requested."
      />
      {erasures.length > shownMax && (
        <p class="muted">
          These are the newest {shownMax}. <code>strongroom erase status</code> lists the others.
        </p>
      )}
    </>
  );
}

function Remains({ status: { keksToReplace, unchecked } }: { status: GetErasuresResponse }) {
  const { what, todo } = erasedInEtcd(keksToReplace);
  return (
    <>
      {unchecked.length > 0 && <p class="muted">Not checked: {unchecked.join("; ")}.</p>}
      {keksToReplace.length > 0 && (
        <Banner tone="warn" title={sentence(what)}>
          <Prose text={sentence(todo)} />
        </Banner>
      )}
    </>
  );
}

/**
 * @param props.groupName - Such as "Group 1". Absent if the database has only one group.
 * @param props.groups - The numbers of all groups, or none while they are unknown.
 */
export function Erasures(props: {
  group: number | null;
  groupName: string | undefined;
  groups: readonly number[];
}) {
  const { group, groupName, groups } = props;
  const [isActive, setActive] = useState(false);
  const poll = usePoll(
    (options) => admin.getErasures({}, inGroup(group, options)),
    [group],
    isActive ? 2000 : 10_000,
  );
  const isWorking = ({ state }: Erasure) => state !== "erased" && state !== "expiring";
  useEffect(() => setActive(poll.data?.erasures.some(isWorking) === true), [poll.data]);
  const isCertified = (poll.data?.certificate ?? 0) > 0;
  const nodes = groupName === undefined ? "No node" : "No node of this group";
  const note = isCertified
    ? `${nodes} stores data that was deleted before ${time(poll.data?.erasedBeforeMs ?? 0)}.`
    : "An erasure removes deleted keys from the nodes and the backup, and ends with a certificate.";
  const scope = " The counts and states cover only this group; an erasure must end in all of them.";
  return (
    <Card
      title={groupName === undefined ? "Erasures" : `Erasures in ${groupName.toLowerCase()}`}
      note={groupName === undefined ? note : note + scope}
      actions={
        <>
          {isCertified && (
            <Button icon="download" onClick={() => save("latest")}>
              Newest certificate
            </Button>
          )}
          <Opener
            needs="operator"
            icon="trash"
            disabled={groups.length === 0}
            dialog={(close) => <StartErasure groups={groups} onClose={close} />}
          >
            Erase keys
          </Opener>
        </>
      }
    >
      <Loaded poll={poll}>
        {(status) => (
          <>
            <ErasureTable erasures={status.erasures} />
            <Remains status={status} />
          </>
        )}
      </Loaded>
    </Card>
  );
}
