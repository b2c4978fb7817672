/**
 * A machine's etcd ports follow from its peer port, so one address names the whole machine, and
 * etcd's member list is the only list of machines.
 * @module
 */

import { splitAddress } from "../../base/address.ts";
import type { MemberFile } from "../../replica/api/machine-api.ts";

/** By default, the port directly after the peer port is the health port. */
export const portOffsets = { node: 0, etcdClients: 2, etcdPeers: 3 } as const;

function shifted(address: string, offset: number): string {
  return address.replace(/\d+$/, String(splitAddress(address).port + offset));
}

export const portsOf = (address: string): string[] =>
  Object.values(portOffsets).map((offset) => shifted(address, offset));

export const clientUrlOf = (address: string): string =>
  `https://${shifted(address, portOffsets.etcdClients)}`;

export const peerUrlOf = (address: string): string =>
  `https://${shifted(address, portOffsets.etcdPeers)}`;

/**
 * The URL is untrusted, and the result ends up in an operator's terminal. It differs for each
 * member, so that the operator can name and remove one that an attacker has added.
 */
export function addressOf({
  id,
  peerUrl,
}: {
  readonly id: string;
  readonly peerUrl: string;
}): string {
  const [, address] = /^https:\/\/([\w.:[\]-]{1,255}:[1-9]\d{1,4})$/.exec(peerUrl) ?? [];
  return URL.canParse(`https://${address ?? ""}`)
    ? shifted(address, -portOffsets.etcdPeers)
    : `member-${id}.invalid:1`;
}

/** The voters' URLs, starting with this machine's. A learner serves no requests. */
export function endpointsOf(file: MemberFile): string[] {
  if (file.state === "salvage") return [clientUrlOf(file.address)];
  const isOwn = (address: string): number => Number(address === file.address);
  return file.voters.toSorted((one, other) => isOwn(other) - isOwn(one)).map(clientUrlOf);
}

export const othersIn = ({ voters, learners, address }: MemberFile): string[] =>
  [...voters, ...learners].filter((one) => one !== address);
