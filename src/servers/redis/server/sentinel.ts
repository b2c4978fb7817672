/**
 * The names under which this node presents its group to Sentinel clients, and the messages that
 * notify them of changed roles. https://redis.io/docs/latest/develop/reference/sentinel-clients/
 * @module
 */
import { splitAddress } from "../../../base/address.ts";
import type { Member } from "../../../storage/log/cluster-log.ts";
import { UserDirectory } from "../../../stored-settings/users.ts";
import type { ClientConnection } from "../client-connection.ts";
import { addressOf, type ClientAddresses, usesTls } from "../cluster-api.ts";
import type { MasterNames, ServerContext } from "../context.ts";
import { switchChannel } from "../pubsub-api.ts";

/** The limits on the names that clients have asked for. */
const askedMax = 16;
const nameBytesMax = 128;

export class SentinelNames implements MasterNames {
  announced: ClientAddresses | null = null;
  configured: readonly string[] = ["mymaster"];
  leader: Member | null = null;
  missedMs: number | null = null;
  /** Ordered by the time of the last request, oldest first. */
  private readonly asked = new Set<string>();

  get all(): readonly string[] {
    return [...new Set([...this.configured, ...this.asked])];
  }

  note(name: string): void {
    if (name.length > nameBytesMax || !/^[\x21-\x7e]+$/.test(name)) return;
    this.asked.delete(name);
    this.asked.add(name);
    const [oldest] = this.asked;
    if (this.asked.size > askedMax) this.asked.delete(oldest);
  }
}

/** The users of the sentinel port: only "default", whose password is not stored. */
export function sentinelUsers({ host }: ServerContext): UserDirectory {
  const change = () => Promise.reject(new Error("the sentinel port has no commands for users"));
  return new UserDirectory({ all: new Map(), change, onChange: () => {} }, host);
}

/** Publishes `+switch-master` to this node's subscribers whenever the leader changes. */
export function announceLeaders(server: ServerContext): void {
  const view = server.cluster?.view;
  const names = server.masterNames;
  names.leader = view?.leader ?? null;
  view?.onChange(() => {
    const old = names.leader;
    const { leader } = view;
    names.leader = leader ?? old;
    if (leader !== null && leader.incarnation !== old?.incarnation) names.missedMs = null;
    if (old === null || leader === null || leader.clientAddress === old.clientAddress) return;
    announce(server, switchChannel, (name, place) => `${name} ${place(old)} ${place(leader)}`);
  });
}

/**
 * Publishes `+slave` for each node that becomes a live follower, and `+sdown` for each follower
 * that stops responding. node-redis relies on these messages, even to notice a failover.
 */
export function announceFollowers(server: ServerContext): void {
  const view = server.cluster?.view;
  const followers = (): Member[] =>
    view?.members.filter(({ alive, nodeId }) => alive && nodeId !== view.leader?.nodeId) ?? [];
  let known = followers();
  view?.onChange(() => {
    const { leader } = view;
    if (leader === null) return;
    const before = known;
    known = followers();
    const publish = (channel: string, member: Member): void =>
      announce(server, channel, (name, place) => {
        const address = place(member).replace(" ", ":");
        return `slave ${address} ${place(member)} @ ${name} ${place(leader)}`;
      });
    const isIn = (all: readonly Member[], { nodeId }: Member): boolean =>
      all.some((one) => one.nodeId === nodeId);
    for (const member of known) if (!isIn(before, member)) publish("+slave", member);
    for (const member of before) if (!isIn([leader, ...known], member)) publish("+sdown", member);
  });
}

/** @param textOf - Receives a master's name and a function that formats a node as "HOST PORT". */
function announce(
  server: ServerContext,
  channel: string,
  textOf: (name: string, place: (member: Member) => string) => string,
): void {
  for (const tls of [false, true]) {
    const place = (member: Member): string => {
      const { host, port } = splitAddress(addressOf(member, tls));
      return `${host} ${port}`;
    };
    const isMeant = ({ transport }: ClientConnection): boolean =>
      usesTls(server.settings, transport.localAddress) === tls;
    for (const name of server.masterNames.all)
      server.pubsub.publish(channel, Buffer.from(textOf(name, place), "latin1"), isMeant);
  }
}
