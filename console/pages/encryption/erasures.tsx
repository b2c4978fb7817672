/**
 * The erasures of a group, and their certificates. See docs/operations/erasure.md.
 * @module
 */
import type { Erasure } from "../../../src/proto/strongroom/admin/v1/admin_pb.ts";
import { admin, inGroup } from "../../api/client.ts";
import { usePoll } from "../../api/poll.ts";
import { Button, download } from "../../ui/controls.tsx";
import { attempt } from "../../ui/dialog.tsx";
import { count, time } from "../../ui/format.ts";
import { Badge, Card } from "../../ui/layout.tsx";
import { Loaded } from "../../ui/states.tsx";
import { type Column, Table } from "../../ui/table.tsx";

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
  { title: "Keys", kind: "number", cell: ({ keys }) => count(keys) },
  {
    title: "State",
    cell: ({ state, problem, expectedMs }) => (
      <>
        <Badge tone={problem === "" ? toneOf(state) : "warn"}>{state}</Badge> {problem}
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

export function Erasures({ group }: { group: number | null }) {
  const poll = usePoll(
    (options) => admin.getErasures({}, inGroup(group, options)),
    [group],
    10_000,
  );
  const isCertified = (poll.data?.certificate ?? 0) > 0;
  const note = isCertified
    ? `No file contains data that was deleted before ${time(poll.data?.erasedBeforeMs ?? 0)}.`
    : "An erasure removes deleted keys from every file, and ends with a signed certificate.";
  return (
    <Card
      title="Erasures"
      note={note}
      actions={
        isCertified && (
          <Button icon="download" onClick={() => save("latest")}>
            Newest certificate
          </Button>
        )
      }
    >
      <Loaded poll={poll}>
        {({ erasures }) => (
          <Table
            label="Erasures"
            columns={columns}
            rowKey={({ id }) => id}
            rows={erasures
              .toSorted((one, other) => Number(other.requestedMs - one.requestedMs))
              .slice(0, shownMax)}
            empty="None has been requested with “strongroom erase”."
          />
        )}
      </Loaded>
    </Card>
  );
}
