/**
 * The names under which this node presents its group to Sentinel clients, and the message that
 * notifies them of a new leader. https://redis.io/docs/latest/develop/reference/sentinel-clients/
 * @module
 */
import { splitAddress } from "../../../base/address.ts";
import type { Member } from "../../../storage/log/cluster-log.ts";
import { addressOf, usesTls } from "../cluster-api.ts";
import type { ClientConnection, MasterNames, ServerContext } from "../context.ts";

/** Only the node itself can publish here. */
export const switchChannel = "+switch-master";

/** The limits on the names that clients have asked for. */
const askedMax = 16;
const nameBytesMax = 128;

export class SentinelNames implements MasterNames {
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
    for (const tls of [false, true]) {
      const place = (member: Member): string => {
        const { host, port } = splitAddress(addressOf(member, tls));
        return `${host} ${port}`;
      };
      const isMeant = ({ transport }: ClientConnection): boolean =>
        usesTls(server.settings, transport.localAddress) === tls;
      for (const name of names.all) {
        const message = Buffer.from(`${name} ${place(old)} ${place(leader)}`, "latin1");
        server.pubsub.publish(switchChannel, message, isMeant);
      }
    }
  });
}
