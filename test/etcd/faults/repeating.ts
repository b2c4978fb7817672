/**
 * Connections that deliver some requests a second time, up to eight seconds later.
 * @module
 */

import { type GrpcCall, GrpcConnection } from "../../../src/platform/net/grpc.ts";
import { method } from "../../../src/storage/log/etcd/client/requests.ts";

const repeatedShare = 0.03;
const delayMsMax = 8000;

export class RepeatingConnection extends GrpcConnection {
  override unary(call: GrpcCall, timeoutMs: number): Promise<Buffer> {
    if (call.path === method.transaction && Math.random() < repeatedShare) this.repeat(call);
    return super.unary(call, timeoutMs);
  }

  private repeat({ path, message }: GrpcCall): void {
    const copy = { path, message: [Buffer.concat(message)] };
    const send = (): void => {
      const connection = new GrpcConnection(this.url);
      const ended = (): void => connection.close();
      connection.unary(copy, 3000).then(ended, ended);
    };
    setTimeout(send, Math.random() ** 3 * delayMsMax);
  }
}
