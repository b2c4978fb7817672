/**
 * Connections that a test can cut: requests and answers are then lost, and neither side gets an
 * error before the timeout, as in a network partition. They also record requests, to send them
 * again.
 * @module
 */

import {
  type GrpcCall,
  GrpcConnection,
  GrpcError,
  type GrpcStreamEvents,
  grpcStatus,
} from "../../src/platform/net/grpc.ts";
import { pause } from "../../src/platform/testing/wait.ts";

export class Network {
  cut = false;
  /** Speed of each call, in both directions. */
  bytesPerMs = Number.POSITIVE_INFINITY;
  /** Requests wait for this, as if etcd were paused. */
  paused: Promise<unknown> | null = null;
  /** All requests since the last reset, copied. */
  readonly requests: { readonly path: string; readonly message: Buffer }[] = [];
  readonly connect = (url: string, tls: object): GrpcConnection =>
    new CuttableConnection(this, url, tls);
}

class CuttableConnection extends GrpcConnection {
  private readonly network: Network;

  constructor(network: Network, url: string, tls: object) {
    super(url, tls);
    this.network = network;
  }

  override async unary(call: GrpcCall, timeoutMs: number): Promise<Buffer> {
    const { network } = this;
    network.requests.push({ path: call.path, message: Buffer.concat(call.message) });
    if (network.paused !== null) await network.paused;
    const beginMs = performance.now();
    const passes = async (bytes: number): Promise<boolean> => {
      const ms = bytes / network.bytesPerMs;
      if (ms > 0 && performance.now() + ms > beginMs + timeoutMs) return false;
      if (ms > 0) await pause(ms);
      return !network.cut;
    };
    const isSent = await passes(Buffer.concat(call.message).length);
    const answer = isSent ? await super.unary(call, timeoutMs) : null;
    if (answer !== null && (await passes(answer.length))) return answer;
    await pause(beginMs + timeoutMs - performance.now());
    throw new GrpcError(grpcStatus.deadlineExceeded, "the network is cut");
  }

  override stream(call: GrpcCall, complete: boolean, events: GrpcStreamEvents): () => void {
    const { network } = this;
    if (network.cut) return () => {};
    return super.stream(call, complete, {
      message: (message) => {
        if (!network.cut) events.message(message);
      },
      ended: events.ended,
    });
  }
}
