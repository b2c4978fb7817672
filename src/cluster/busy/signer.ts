/**
 * Starts the thread that keeps a computing leader in office, and shows it that the main thread
 * runs. Hazard: a request may compute for longer than `--failure-timeout`. Without the thread, each
 * such request would cause a failover, which closes all clients.
 * @module
 */
import { extname } from "node:path";
import { Worker } from "node:worker_threads";
import type { EtcdServers } from "../../storage/log/etcd/client/channel.ts";
import type { BusySigner, LeadingLiveness } from "../../storage/log/etcd/group/busy-sign.ts";

export interface BusyWorkerData {
  readonly servers: Omit<EtcdServers, "connect">;
  /** One counter. The main thread raises it at least once per `periodMs`, unless it is blocked. */
  readonly turns: Int32Array;
  readonly periodMs: number;
}

/** The thread looks at the main thread this often while one renewal is valid. */
const looksPerRenewal = 6;

export class ThreadBusySigner implements BusySigner {
  private readonly data: BusyWorkerData;
  /** It starts when this node first leads. */
  private worker: Worker | null = null;
  private timer: NodeJS.Timeout | undefined;

  constructor({ connect: _, ...servers }: EtcdServers, validMs: number) {
    const turns = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
    this.data = { servers, turns, periodMs: validMs / looksPerRenewal };
  }

  standFor(liveness: LeadingLiveness | null): void {
    if (liveness !== null) this.worker ??= this.start();
    this.worker?.postMessage(liveness);
  }

  private start(): Worker {
    const { turns, periodMs } = this.data;
    // The sources end in .ts, the files of a bundle or a package in .js.
    const file = new URL(`busy-worker${extname(import.meta.url)}`, import.meta.url);
    const resourceLimits = { maxOldGenerationSizeMb: 32, maxYoungGenerationSizeMb: 1 };
    const worker = new Worker(file, {
      execArgv: [],
      argv: [],
      resourceLimits,
      workerData: this.data,
    });
    worker.unref();
    // Without the thread, a long request causes a failover. The next renewal starts another one.
    worker.on("error", () => this.close());
    this.timer = setInterval(() => Atomics.add(turns, 0, 1), periodMs / 2).unref();
    return worker;
  }

  close(): void {
    clearInterval(this.timer);
    void this.worker?.terminate();
    this.worker = null;
  }
}
