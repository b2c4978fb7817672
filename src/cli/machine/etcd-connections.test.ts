// Goal: no connection outlives the trust in an authority, and the channels carry on.
import { expect, test, vi } from "vitest";
import { EtcdChannel } from "../../storage/log/etcd/client/channel.ts";
import { EtcdConnections } from "./etcd-connections.ts";

test("etcd connections: every channel makes a new handshake after they were closed", async () => {
  const connect = vi.fn(() => ({
    closed: false,
    unary: async () => Buffer.alloc(0),
    close() {
      this.closed = true;
    },
  }));
  const connections = new EtcdConnections();
  const servers = connections.track({ connect: connect as never, endpoints: ["https://a:6384"] });
  const channels = [1, 2].map(() => new EtcdChannel(servers));
  for (const channel of channels) await channel.compact(1, 1000);
  connections.closeAll();
  for (const channel of channels) await channel.compact(1, 1000);
  expect(connect.mock.results.map(({ value }) => value.closed)).toEqual([true, true, false, false]);
});
