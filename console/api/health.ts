/**
 * The health of the whole database, which several pages show.
 * @module
 */
import type { GetHealthResponse } from "../../src/proto/strongroom/admin/v1/admin_pb.ts";
import { type Plain, toPlain } from "../../src/servers/admin/convert.ts";
import { admin } from "./client.ts";
import { type Poll, usePoll } from "./poll.ts";

export type Health = Plain<GetHealthResponse>;
export type Alarm = Health["alarms"][number];
export type Group = Health["groups"][number];
export type Member = Group["members"][number];

export const useHealth = (everyMs?: number): Poll<Health> =>
  usePoll(async (options) => toPlain(await admin.getHealth({}, options)), [], everyMs);

export const isCluster = ({ groups }: Health): boolean =>
  groups.some(({ members }) => members.length > 0);

/** If true, the first and the last time of the backup do not say what can be restored. */
export const isBackupCorrupted = ({ alarms }: Health): boolean =>
  alarms.some(({ event }) => event === "backup-damaged");

export const alarmsIn = ({ alarms }: Health, area: string): Alarm[] =>
  alarms.filter((one) => one.area === area);
