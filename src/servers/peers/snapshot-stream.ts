/**
 * Carries a snapshot on a stream. Flow control limits how far the sender reads ahead.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import { withTimeout } from "../../base/timeout.ts";
import { systemScheduler } from "../../platform/process/scheduler.ts";
import type { HeldFiles, SnapshotNeed, SnapshotSource } from "../../replica/peers/peer-network.ts";
import type { PeerLink } from "./link.ts";
import { type Service, serviceNumbers } from "./services.ts";

/** The sender prepares this much of a snapshot while the receiver processes a chunk. */
export const aheadBytesMax = 4 << 20;
/** The sender may flush its store before the first chunk. */
const silenceMsMax = 60_000;

function silent(): never {
  throw new StrongroomError("PEER_UNREACHABLE", `no data for ${silenceMsMax / 1000} s`);
}

export async function* receiveChunks(
  link: PeerLink,
  need: SnapshotNeed,
  held: HeldFiles,
): AsyncGenerator<Buffer> {
  const received: Buffer[] = [];
  let waitingBytes = 0;
  /** Bytes that the other node still counts as in flight, because too many are queued here. */
  let owedBytes = 0;
  const allow = (): void => {
    if (waitingBytes > aheadBytesMax) return;
    stream.consumed(owedBytes);
    owedBytes = 0;
  };
  let ended: StrongroomError | null | undefined;
  let wake = (): void => {};
  const request = Buffer.from(JSON.stringify([need, [...held]]));
  const stream = link.open(serviceNumbers.snapshot, request, {
    message: (bytes) => {
      received.push(Buffer.from(bytes));
      waitingBytes += bytes.length;
      owedBytes += bytes.length;
      allow();
      wake();
    },
    closed: (error) => {
      ended = error;
      wake();
    },
  });
  try {
    for (;;) {
      const next = received.shift();
      if (next !== undefined) {
        waitingBytes -= next.length;
        allow();
        yield next;
      } else if (ended === null) return;
      else if (ended !== undefined) throw ended;
      else {
        const woken = new Promise<void>((resolve) => {
          wake = resolve;
        });
        await withTimeout(systemScheduler, silenceMsMax, woken, silent);
      }
    }
  } finally {
    stream.close();
  }
}

/** Sends a snapshot's chunks as fast as the other node accepts them. */
export function snapshotService(source: SnapshotSource): Service {
  return (request, stream) => {
    let open = true;
    let wake = (): void => {};
    const send = async (): Promise<void> => {
      const [need, held] = JSON.parse(request.toString()) as [SnapshotNeed, [string, string][]];
      for await (const chunk of source.snapshot(need, new Map(held))) {
        while (open && stream.congested)
          await new Promise<void>((resolve) => {
            wake = resolve;
          });
        if (!open) return;
        stream.send(chunk);
      }
    };
    send().then(
      () => stream.close(),
      (error) => stream.close(error),
    );
    return {
      message: () => {},
      writable: () => wake(),
      closed: () => {
        open = false;
        wake();
      },
    };
  };
}
