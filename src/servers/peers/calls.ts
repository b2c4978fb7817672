/**
 * The calls of `PeerCalls` over the network.
 * @module
 */
import type { LogIndex } from "../../base/brand.ts";
import { StrongroomError } from "../../base/errors.ts";
import type { Position } from "../../control/positions.ts";
import type { NodeStatus } from "../../replica/api/api.ts";
import type { DigestReport } from "../../replica/api/doctor-api.ts";
import type { HeldFiles, PeerCalls, SnapshotNeed } from "../../replica/api/peer-api.ts";
import type { AdoptionOrder, PositionReport } from "../../replica/api/recovery-api.ts";
import type { RowChange } from "../../state/keyspace/stored-rows.ts";
import type { PeerLink } from "./link.ts";
import { answering, call, callMsMax, indexBytes, keyCallMsMax, readIndex } from "./request.ts";
import { type Service, serviceNumbers } from "./services.ts";

const nothing = Buffer.alloc(0);
/** The other node prepares this much of a snapshot while the caller processes a chunk. */
export const aheadBytesMax = 4 << 20;

export class RemoteCalls implements PeerCalls {
  private readonly connected: () => Promise<PeerLink>;

  constructor(connected: () => Promise<PeerLink>) {
    this.connected = connected;
  }

  async propose(request: Uint8Array): Promise<LogIndex> {
    return readIndex(await this.call(serviceNumbers.propose, request));
  }

  async status(): Promise<NodeStatus> {
    return JSON.parse((await this.call(serviceNumbers.status, nothing)).toString()) as NodeStatus;
  }

  async position(others: readonly Position[]): Promise<PositionReport> {
    const reply = await this.call(serviceNumbers.position, Buffer.from(JSON.stringify(others)));
    return JSON.parse(reply.toString()) as PositionReport;
  }

  async digest(index: number): Promise<DigestReport> {
    const reply = await this.call(serviceNumbers.digest, Buffer.from(JSON.stringify(index)));
    return JSON.parse(reply.toString()) as DigestReport;
  }

  async adopt(order: AdoptionOrder): Promise<void> {
    await this.call(serviceNumbers.adopt, Buffer.from(JSON.stringify(order)));
  }

  async durable(): Promise<LogIndex> {
    return readIndex(await this.call(serviceNumbers.durable, nothing));
  }

  async changeUsers(changes: readonly RowChange[]): Promise<boolean> {
    const reply = await this.call(serviceNumbers.users, Buffer.from(JSON.stringify(changes)));
    return reply[0] === 1;
  }

  async leave(): Promise<void> {
    await this.call(serviceNumbers.leave, nothing);
  }

  slots(request: Buffer): Promise<Buffer> {
    return this.call(serviceNumbers.slots, request);
  }

  admin(request: Buffer): Promise<Buffer> {
    return this.call(serviceNumbers.admin, request, keyCallMsMax);
  }

  async keys(operation: string, args: readonly unknown[]): Promise<unknown> {
    const request = Buffer.from(JSON.stringify({ operation, args }));
    const reply = await this.call(serviceNumbers.keys, request, keyCallMsMax);
    return JSON.parse(reply.toString());
  }

  private async call(service: number, request: Uint8Array, msMax?: number): Promise<Buffer> {
    return call(await this.connected(), service, request, msMax);
  }

  async *snapshot(need: SnapshotNeed, held: HeldFiles = new Map()): AsyncGenerator<Buffer> {
    const link = await this.connected();
    const received: Buffer[] = [];
    let waitingBytes = 0;
    /** Bytes that the other node counts as in flight, because too many wait here. */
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
          const timer = setTimeout(() => {
            ended = new StrongroomError("PEER_UNREACHABLE", `no data for ${callMsMax / 1000} s`);
            wake();
          }, callMsMax);
          await new Promise<void>((resolve) => {
            wake = resolve;
          });
          clearTimeout(timer);
        }
      }
    } finally {
      stream.close();
    }
  }
}

/** Sends the chunks of a snapshot as fast as the other node takes them. */
function sendingSnapshot(calls: PeerCalls): Service {
  return (request, stream) => {
    let open = true;
    let wake = (): void => {};
    const send = async (): Promise<void> => {
      const [need, held] = JSON.parse(request.toString()) as [SnapshotNeed, [string, string][]];
      for await (const chunk of calls.snapshot(need, new Map(held))) {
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

async function runKeys(calls: PeerCalls, request: Buffer): Promise<Buffer> {
  const { operation, args } = JSON.parse(request.toString()) as {
    readonly operation: string;
    readonly args: readonly unknown[];
  };
  return Buffer.from(JSON.stringify(await calls.keys(operation, args)));
}

/** Answers requests in JSON with replies in JSON. */
function answeringJson<Request>(run: (request: Request) => Promise<unknown>): Service {
  return answering(async (bytes) => {
    const reply = await run(JSON.parse(bytes.toString()) as Request);
    return Buffer.from(JSON.stringify(reply ?? null));
  });
}

export function callServices(calls: PeerCalls): [number, Service][] {
  return [
    [serviceNumbers.propose, answering(async (bytes) => indexBytes(await calls.propose(bytes)))],
    [
      serviceNumbers.status,
      answering(async () => Buffer.from(JSON.stringify(await calls.status()))),
    ],
    [serviceNumbers.position, answeringJson((others: Position[]) => calls.position(others))],
    [serviceNumbers.digest, answeringJson((index: number) => calls.digest(index))],
    [serviceNumbers.adopt, answeringJson((order: AdoptionOrder) => calls.adopt(order))],
    [serviceNumbers.durable, answering(async () => indexBytes(await calls.durable()))],
    [serviceNumbers.snapshot, sendingSnapshot(calls)],
    [serviceNumbers.slots, answering((request) => calls.slots(request))],
    [serviceNumbers.admin, answering((request) => calls.admin(request))],
    [serviceNumbers.leave, answering(() => calls.leave().then(() => nothing))],
    [
      serviceNumbers.users,
      answering(async (bytes) => Buffer.of(+(await calls.changeUsers(JSON.parse(`${bytes}`))))),
    ],
    [serviceNumbers.keys, answering((bytes) => runKeys(calls, bytes))],
  ];
}
