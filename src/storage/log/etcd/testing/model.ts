/**
 * The simulator's model of etcd for unit tests, and a check that each condition of a transaction
 * keeps out a rival. Watches stay silent, so a node learns of a rival only from its own requests.
 * @module
 */
import { expect } from "vitest";
import { answer, readTransaction } from "../../../../../test/simulation/etcd/api.ts";
import type { Transaction } from "../../../../../test/simulation/etcd/store.ts";
import { EtcdStore } from "../../../../../test/simulation/etcd/store.ts";
import { isStrongroomError } from "../../../../base/errors.ts";
import type { GrpcCall } from "../../../../platform/net/grpc.ts";
import { GrpcError, grpcStatus } from "../../../../platform/net/grpc.ts";
import { ManualTime } from "../../../../platform/testing/manual-time.ts";
import { randomOf } from "../../../../platform/testing/random.ts";
import type { EtcdServers } from "../client/channel.ts";
import { EtcdChannel } from "../client/channel.ts";
import { method } from "../client/requests.ts";

const writes = ({ success }: Transaction): boolean => success.some(({ kind }) => kind !== "get");

export class ModelEtcd {
  readonly store = new EtcdStore();
  readonly time = new ManualTime();
  /** Called just before etcd executes a transaction. */
  before: (transaction: Transaction) => void = () => {};
  /** Selects one transaction that is executed, but whose response is lost. */
  losesResponse: ((transaction: Transaction) => boolean) | null = null;
  /** Handles the calls that are not transactions. */
  other = (path: string, request: Buffer): Buffer => this.execute(path, request);
  private draws = 0;
  private requests = 0;
  readonly servers = {
    endpoints: ["http://etcd:2379"],
    connect: () => ({
      unary: async (call: GrpcCall) => this.receive(call),
      stream: () => () => {},
      close: () => {},
    }),
  } as unknown as EtcdServers;
  readonly ports = {
    servers: this.servers,
    channel: new EtcdChannel(this.servers),
    clock: this.time.clock,
    scheduler: this.time.scheduler,
    /** The n-th id consists of the byte n. Single bytes, which are used for jitter, are 0. */
    random: randomOf((length) => Buffer.alloc(length, length === 1 ? 0 : ++this.draws)),
  };

  private execute(path: string, request: Buffer): Buffer {
    return answer({ store: this.store, member: 0, quotaBytes: 2 ** 31 }, path, request);
  }

  private receive({ path, message }: GrpcCall): Buffer {
    // A loop that never pauses would also block the timeout of the test.
    if (++this.requests > 1000) throw new Error("the node keeps sending requests");
    const request = Buffer.concat(message);
    if (path !== method.transaction) return this.other(path, request);
    const transaction = readTransaction(request);
    this.before(transaction);
    const response = this.execute(path, request);
    if (this.losesResponse?.(transaction) !== true) return response;
    this.losesResponse = null;
    throw new GrpcError(grpcStatus.unavailable, "the response was lost");
  }

  get(key: Buffer): string | undefined {
    return this.store.get({ key: String(key), end: "" })[0]?.value?.toString("latin1");
  }

  /** Without a value, only the revision changes. Null deletes the key. */
  put(key: Buffer, value: Buffer | string | null = this.get(key) ?? ""): void {
    this.store.write(String(key), typeof value === "string" ? Buffer.from(value, "latin1") : value);
  }

  /** Lets time pass until `work` ends. @returns its result, or the code of its error. */
  async outcomeOf(work: Promise<unknown>): Promise<unknown> {
    const outcome = work.catch((error) => (isStrongroomError(error) ? error.code : error));
    let hasEnded = false;
    void outcome.then(() => {
      hasEnded = true;
    });
    await this.time.advance(0);
    for (let n = 0; n < 300 && !hasEnded; n++) await this.time.advance(100);
    expect(hasEnded, "the work has ended").toBe(true);
    return outcome;
  }
}

type Rival = (etcd: ModelEtcd) => void;

export const puts =
  (key: Buffer, value?: string): Rival =>
  (etcd) =>
    etcd.put(key, value);
export const deletes =
  (key: Buffer): Rival =>
  (etcd) =>
    etcd.put(key, null);
export const recreates =
  (key: Buffer): Rival =>
  (etcd) => {
    const value = etcd.get(key);
    etcd.put(key, null);
    etcd.put(key, value);
  };

/** Selects the transactions that write or delete a key, or a range that starts with it. */
export const changing =
  (key: Buffer) =>
  ({ success }: Transaction): boolean =>
    success.some((one) => one.kind !== "get" && one.key === String(key));

interface Race {
  /** Fills a new etcd, and returns the operation to test. */
  prepare(etcd: ModelEtcd): Promise<() => Promise<unknown>>;
  /** The first transaction that this selects is tested. Default: the first that writes. */
  readonly target?: (transaction: Transaction) => boolean;
  /** Each of these changes must make the transaction fail. */
  readonly rivals: Readonly<Record<string, Rival>>;
  /** The caller has inspected etcd, so a rival must also win before the operation's first read. */
  readonly isDecidedEarlier?: boolean;
  /** The result or error code of the operation without a rival, and with one. */
  readonly won?: unknown;
  readonly lost?: unknown;
}

async function runRace({ prepare, target = writes }: Race, rival: Rival) {
  const etcd = new ModelEtcd();
  const operation = await prepare(etcd);
  const conditions = new Set<string>();
  const failed = new Set<string>();
  etcd.before = (transaction) => {
    if (!target(transaction)) return;
    etcd.before = () => {};
    rival(etcd);
    for (const one of transaction.compare) {
      const name = `${one.key} (target ${one.target})`;
      conditions.add(name);
      const alone = { compare: [one], success: [], failure: [] };
      if (!etcd.store.transact(alone).succeeded) failed.add(name);
    }
  };
  const outcome = await etcd.outcomeOf(operation());
  return { outcome, conditions, failed: [...failed] };
}

/**
 * Runs an operation alone, and then with each rival writing just before its transaction. Every
 * condition must be the only one to stop some rival, so none can be added or removed unnoticed.
 */
export async function checkConditions(race: Race): Promise<void> {
  const alone = await runRace(race, () => {});
  expect([alone.failed, alone.outcome], "without a rival").toEqual([[], race.won]);
  for (const [name, rival] of Object.entries(race.rivals)) {
    const { failed, outcome } = await runRace(race, rival);
    expect(failed, `the conditions that fail if ${name}`).not.toEqual([]);
    expect(outcome, `the outcome if ${name}`).toEqual(race.lost);
    if (failed.length === 1) alone.conditions.delete(failed[0]);
    if (race.isDecidedEarlier !== true) continue;
    const etcd = new ModelEtcd();
    const operation = await race.prepare(etcd);
    rival(etcd);
    expect(await etcd.outcomeOf(operation()), `the outcome if ${name} earlier`).toEqual(race.lost);
  }
  expect([...alone.conditions], "conditions without a rival of their own").toEqual([]);
}
