/**
 * Chooses the machine on which `cluster recover --lost` runs, if several have survived. Hazards:
 * one survivor may have writes that another lacks, or may still reach the supposedly lost machines;
 * and a recovery on each of them would create two clusters. Their logs cannot advance without a
 * majority, so they all make the same choice. See docs/decisions/0670-five-machines.md.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import { clientUrlOf } from "../../cluster/machines/addresses.ts";
import { credentialsOf } from "../../cluster/machines/authority.ts";
import { GrpcConnection, GrpcError } from "../../platform/net/grpc.ts";
import type { MemberFile } from "../../replica/api/machine-api.ts";
import { atMember, statusOf } from "../../storage/log/etcd/client/maintenance.ts";
import type { StatusResult } from "../../storage/log/etcd/client/responses.ts";
import { majorityOf } from "../../storage/log/etcd/members/plan.ts";
import type { Host } from "./host.ts";

/** Null if the member does not respond. */
type MemberStatus = Pick<StatusResult, "leader" | "appliedIndex"> | null;

export async function memberStatusAt(host: Host, address: string): Promise<MemberStatus> {
  // An interrupted salvage has a temporary authority, which the other machines do not trust.
  const file = { ...host.file, state: "member" } as const;
  const tls = credentialsOf({ file, secret: host.secret }, host.context.random);
  const connect = (url: string) => new GrpcConnection(url, tls);
  const servers = { connect, endpoints: [], responseBytesMax: 1 << 20 };
  const status = await atMember(servers, clientUrlOf(address), statusOf);
  return status instanceof GrpcError ? null : status;
}

/**
 * @param others - The machines that `--lost` does not name.
 * @throws RECOVERY_NOT_LOST, RECOVERY_OTHER_SURVIVOR.
 */
export async function requireBestSurvivor(
  { address: own, voters, state }: Pick<MemberFile, "address" | "voters" | "state">,
  others: readonly string[],
  statusAt: (address: string) => Promise<MemberStatus>,
): Promise<void> {
  if (others.length === 0) return;
  const refusal = (why: string) =>
    new StrongroomError("RECOVERY_NOT_LOST", `--lost does not name ${others.join(", ")}, ${why}`);
  const all = [own, ...others].sort();
  if (all.filter((one) => voters.includes(one)).length >= majorityOf(voters.length))
    throw refusal("so a majority is left");
  // This machine has already been chosen, and its member no longer runs.
  const isChosen = state === "salvage";
  let best = { address: own, appliedIndex: -1 };
  for (const address of isChosen ? others : all) {
    const status = await statusAt(address);
    if (status === null)
      throw refusal(`and the survivors cannot be compared until ${address} is running`);
    // A learner holds no elections, so it never forgets its last leader.
    if (status.leader !== 0n && voters.includes(address))
      throw refusal(`and ${address} is still in contact with a majority`);
    const { appliedIndex } = status;
    if (appliedIndex > best.appliedIndex) best = { address, appliedIndex };
  }
  if (isChosen || best.address === own) return;
  const detail = `the log of ${best.address} is at least as recent as this machine's`;
  throw new StrongroomError("RECOVERY_OTHER_SURVIVOR", detail);
}
