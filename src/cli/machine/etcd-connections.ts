/**
 * The open connections of one process to etcd. Hazard: a certificate is checked only in the
 * handshake, so a connection to a stolen machine would outlive the trust in its authority.
 * @module
 */
import type { GrpcConnection } from "../../platform/net/grpc.ts";
import type { EtcdServers } from "../../storage/log/etcd/client/channel.ts";

export class EtcdConnections {
  private open: GrpcConnection[] = [];

  /** The same servers, whose connections are recorded here. */
  track(servers: EtcdServers): EtcdServers {
    const connect: EtcdServers["connect"] = (url, tls) => {
      const connection = servers.connect(url, tls);
      this.open = [...this.open.filter(({ closed }) => !closed), connection];
      return connection;
    };
    return { ...servers, connect };
  }

  /** Their channels connect again. */
  closeAll(): void {
    for (const connection of this.open.splice(0)) connection.close();
  }
}
