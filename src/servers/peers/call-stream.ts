/**
 * Carries one call on a stream of its own. The called node sends one message or an error. Only the
 * caller ends a successful stream, so that the called node learns when its reply has been used.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import type { LocalPeer, SentRequest } from "../../replica/peers/peer-network.ts";
import type { PeerLink } from "./link.ts";
import { type Service, serviceNumbers } from "./services.ts";

/** Every call ends with this error. Sharing it saves a stack trace per call. */
const callClosed = new StrongroomError("PEER_UNREACHABLE", "the call was closed");

export function sendRequest(link: PeerLink, request: Buffer): SentRequest {
  const { promise: reply, resolve, reject } = Promise.withResolvers<Buffer>();
  const stream = link.open(serviceNumbers.call, request, {
    message: (bytes) => resolve(Buffer.from(bytes)),
    closed: (error) => reject(error ?? callClosed),
  });
  const close = (): void => {
    stream.close();
    reject(callClosed);
  };
  return { reply, close };
}

export function callService({ answer }: LocalPeer): Service {
  return (request, stream) => {
    const caller = new AbortController();
    answer(Buffer.from(request), caller.signal).then(
      (reply) => stream.send(reply),
      (error) => {
        stream.close(error);
        caller.abort(callClosed);
      },
    );
    return { message: () => {}, closed: () => caller.abort(callClosed) };
  };
}
