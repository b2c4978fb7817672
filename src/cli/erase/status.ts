/**
 * `erase status` shows the erasures of all groups, their cycles, and their public keys.
 * @module
 */
import { formatDuration } from "../../base/duration.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { ErasureStatus } from "../../replica/api/erasure-api.ts";
import { erasedInEtcd } from "../../servers/admin/doctor/risks.ts";
import { print, renderTime } from "../admin/print.ts";
import type { Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";
import { renderBytes, renderTable } from "../table.ts";
import { askGroups, statusOf } from "./groups.ts";

function cycleOf({ cycle, step, bytesLeft }: ErasureStatus): string {
  if (cycle === 0) return "none yet";
  const left = bytesLeft > 1 ? `, ${renderBytes(bytesLeft)} left` : "";
  return step === "done" ? `${cycle}, done` : `${cycle}, at step ${step}${left}`;
}

export type Remains = Pick<ErasureStatus, "unchecked" | "keksToReplace">;

/** Says where erased data may remain, in the words of the certificate and of `health`. */
export function renderRemains({ unchecked, keksToReplace }: Remains): string[] {
  const lines = unchecked.map((place) => `not checked: ${place}`);
  if (keksToReplace.length === 0) return lines;
  const { what, todo } = erasedInEtcd(keksToReplace);
  return [...lines, `warning: ${what}: ${todo}`];
}

function renderGroup(status: ErasureStatus): string[] {
  const { deadlineMs, problem, erasures } = status;
  const facts = [
    [
      "deadline",
      deadlineMs === 0 ? "none: only `erase` starts a cycle" : formatDuration(deadlineMs),
    ],
    ["erased", `everything that was deleted before ${renderTime(status.erasedBeforeMs)}`],
    ["cycle", cycleOf(status) + (status.late ? ", LATE" : "")],
    ["next cycle", renderTime(status.nextCycleMs)],
    ["last certificate", status.certificate === 0 ? "none yet" : String(status.certificate)],
    ["public key", status.publicKey || "none: the database is not encrypted"],
    ...status.formerPublicKeys.map((key) => ["former public key", key]),
    ...(problem === "" ? [] : [["BLOCKED", problem]]),
  ];
  const rows = erasures.map(({ id, requestedMs, prefixes, keys, state, cycle, expectedMs }) => {
    const until = state === "expiring" && expectedMs > 0 ? ` until ${renderTime(expectedMs)}` : "";
    return [id, renderTime(requestedMs), prefixes, keys, cycle || "-", state + until];
  });
  const head = ["erasure", "requested", "prefixes", "keys", "cycle", "state"];
  return [
    ...renderTable(facts),
    ...renderRemains(status),
    ...(rows.length === 0 ? [] : ["", ...renderTable([head, ...rows])]),
  ];
}

/**
 * An unresponsive group does not prevent the others from being shown. @throws
 * CLUSTER_GROUPS_FAILED.
 */
export async function showStatus(context: CliContext, options: Options, id: string): Promise<void> {
  const failed: { readonly group: number; readonly error: StrongroomError }[] = [];
  const answers = await askGroups(context, options, (client, group) =>
    statusOf(client, id).catch((error) => {
      if (!isStrongroomError(error)) throw error;
      failed.push({ group, error });
      return null;
    }),
  );
  const groups = answers.filter((answer) => answer !== null);
  if (groups.length === 0) throw failed[0].error;
  if (id !== "" && groups.every(({ erasures }) => erasures.length === 0))
    throw new StrongroomError("ERASE_UNKNOWN");
  if (answers.length === 1) return print(context, options, groups[0], renderGroup);
  const publicKey = groups.map((one) => one.publicKey).join(",");
  print(context, options, { publicKey, groups }, () => [
    ...groups.flatMap((one) => [
      `group ${one.group}`,
      ...renderGroup(one).map((line) => line && `  ${line}`),
      "",
    ]),
    `public keys  ${publicKey}`,
  ]);
  for (const { group, error } of failed) context.err(`group ${group}: ${error.explain()}`);
  if (failed.length > 0)
    throw new StrongroomError(
      "CLUSTER_GROUPS_FAILED",
      `group ${failed.map(({ group }) => group).join(", ")}`,
    );
}
