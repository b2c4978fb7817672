/**
 * Who has touched a key, from the audit logs of all nodes. It is the answer of `audit who`.
 * @module
 */
import type { CallOptions } from "@connectrpc/connect";
import { useState } from "preact/hooks";
import { type AuditAccess, AuditInquiry } from "../../../src/audit/access/answer.ts";
import { AuditService } from "../../../src/proto/strongroom/admin/v1/audit_pb.ts";
import { clientOf } from "../../api/client.ts";
import { usePoll } from "../../api/poll.ts";
import { problemOf } from "../../api/problem.ts";
import { Clipped } from "../../ui/clipped.tsx";
import { Select } from "../../ui/controls.tsx";
import { Dialog } from "../../ui/dialog.tsx";
import { time } from "../../ui/format.ts";
import { Badge, Banner } from "../../ui/layout.tsx";
import { Loaded } from "../../ui/states.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { type Bytes, escaped, toArray, utf8 } from "./bytes.ts";

const auditService = clientOf(AuditService);
const dayMs = 86_400_000;
const periods = [
  ["1", "Last day"],
  ["30", "Last 30 days"],
  ["365", "Last year"],
] as const;

async function search(name: Bytes, days: number, options: CallOptions) {
  const sinceMs = Date.now() - days * dayMs;
  const inquiry = new AuditInquiry(sinceMs);
  let isSelected = false;
  const searchNode = (nodeId: string) => async (cursor: string) => {
    const request = { nodeId, key: toArray(name), sinceMs, cursor };
    const page = await auditService.searchAuditLog(request, options);
    isSelected ||= page.query?.scopes.some(({ isPresent }) => isPresent) === true;
    return page;
  };
  const explain = (error: unknown): string => problemOf(error).what;
  const { nodeIds } = await auditService.listAuditNodes({}, options);
  await Promise.all(nodeIds.map((nodeId) => inquiry.readNode(nodeId, searchNode(nodeId), explain)));
  return { ...inquiry.answer(), isSelected };
}

const columns: Column<AuditAccess>[] = [
  { title: "User", cell: ({ user }) => <Clipped text={escaped(utf8(user)) || "–"} max={80} /> },
  { title: "From", cell: ({ from }) => from || "–" },
  { title: "Command", cell: ({ command, access }) => `${command} (${access})` },
  { title: "Database", cell: ({ db }) => db || "–" },
  {
    title: "Result",
    cell: ({ result, isVerified }) => (
      <Badge tone={result === "ok" && isVerified ? "good" : "bad"}>
        {isVerified ? result : `${result}, unverified`}
      </Badge>
    ),
  },
  { title: "First", cell: ({ first }) => time(Date.parse(first)) },
  { title: "Last", cell: ({ last }) => time(Date.parse(last)) },
];

const AccessTable = (props: { label: string; rows: readonly AuditAccess[]; empty: string }) => (
  <Table {...props} rowKey={(row) => JSON.stringify(row)} columns={columns} />
);

export function Accesses({ name, onClose }: { name: Bytes; onClose: () => void }) {
  const [days, setDays] = useState("30");
  const poll = usePoll((options) => search(name, Number(days), options), [days], null);
  return (
    <Dialog title="Who touched this key" onClose={onClose}>
      <Select label="Period" value={days} onValue={setDays} options={periods} />
      <Loaded poll={poll}>
        {({ accesses, possible, limits, neverRecorded, isComplete, isSelected }) => (
          <div class="stack accesses">
            {!isComplete && (
              <Banner tone="bad" title="Some logs could not be searched or verified." />
            )}
            {isComplete && !isSelected && (
              <Banner tone="warn" title="No audit rule selects this key.">
                Add one with <code>strongroom audit add PATTERN</code>.
              </Banner>
            )}
            <AccessTable label="Accesses" rows={accesses} empty="No recorded command named it." />
            <h3>May have reached the key without naming it</h3>
            <AccessTable label="Possible accesses" rows={possible} empty="None." />
            <h3>What this answer could not see</h3>
            <ul>
              {[...limits.map(({ text }) => text), neverRecorded].map((text) => (
                <li key={text}>{text}</li>
              ))}
            </ul>
          </div>
        )}
      </Loaded>
    </Dialog>
  );
}
