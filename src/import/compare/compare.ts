/**
 * Compares the target with RDB data, either from a file or from the snapshot that a running source
 * sends to a replica. It changes neither side, and ignores keys and fields that have expired in the
 * meantime.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { ReplyError } from "../../resp/values.ts";
import { crc64 } from "../../state/commands/rdb/crc64.ts";
import { type RedisClient, replyText, sideError } from "../client.ts";
import { Findings, type KeyPlace, keyText, quoted } from "../findings.ts";
import type { RdbInput } from "../rdb/input.ts";
import { type Entry, RdbScanner } from "../rdb/scanner.ts";
import { isRecordKey, parseRecord } from "../record.ts";
import { checkStop, type ImportRequest } from "../report.ts";
import { keyPagesOf, ScanSource, scanKeys } from "../scan/source.ts";
import { owns, type Shard } from "../shards.ts";
import { keyCounts, Target } from "../target.ts";
import type { Check } from "./check.ts";
import { askKey, isDue } from "./checks.ts";
import { SeriesChecks } from "./series.ts";
import { differenceOf, summariesOf } from "./summaries.ts";

const checksAtOnce = 2000;
/** The checks for this many bytes of source data are sent as one pipeline. */
const bytesAtOnce = 1 << 20;
const linesMax = 1000;
/** Errors that indicate different data in the target. Any other error aborts the comparison. */
const otherData = /^(NOGROUP|ERR no such key|ERR DB index|ERR TSDB: the key does not exist)/;
const otherType = /^((ERR )?WRONGTYPE|Existing key has wrong)/;

/** Calls `read` with the data of each source in turn. */
export type Snapshots = (
  read: (input: RdbInput, source: Pick<Shard, "slots">) => Promise<void>,
  findings: Findings,
) => Promise<void>;

/** The set of source keys, stored in 8 bytes each. */
class KeySet {
  private hashes = new BigUint64Array(1024);
  size = 0;

  private static hashOf({ key, database }: KeyPlace): bigint {
    return crc64(Buffer.concat([Buffer.of(1, database), key]));
  }

  add(place: KeyPlace): void {
    if (this.size === this.hashes.length) {
      const larger = new BigUint64Array(2 * this.size);
      larger.set(this.hashes);
      this.hashes = larger;
    }
    this.hashes[this.size++] = KeySet.hashOf(place);
  }

  /** Must be called between the last `add` and the first `has`. */
  close(): void {
    this.hashes.subarray(0, this.size).sort();
  }

  has(place: KeyPlace): boolean {
    const hash = KeySet.hashOf(place);
    for (let low = 0, high = this.size; low < high;) {
      const middle = (low + high) >>> 1;
      if (this.hashes[middle] === hash) return true;
      if (this.hashes[middle] < hash) low = middle + 1;
      else high = middle;
    }
    return false;
  }
}

interface Queue {
  readonly group: Shard;
  readonly client: RedisClient;
  readonly checks: { readonly entry: Entry; readonly check: Check }[];
  /** The last key that differed, so that each key is reported only once. */
  reported: Entry | null;
}

class Comparison {
  differences = 0;
  readonly keys = new KeySet();
  private readonly request: ImportRequest;
  private readonly queues: readonly Queue[];
  private readonly libraries = new Set<string>();
  /** True if the source is a running server. */
  private readonly isLive: boolean;
  private readonly driftMs: number;
  private readonly series = new SeriesChecks();
  /** The last key that caused a warning, so that each key causes only one. */
  private warned: Entry | null = null;
  private warnings = 0;
  private waiting = 0;
  private sentAt = 0;

  constructor(request: ImportRequest, queues: readonly Queue[], isLive: boolean, driftMs: number) {
    this.driftMs = driftMs;
    this.isLive = isLive;
    this.request = request;
    this.queues = queues;
  }

  async readSource(
    input: RdbInput,
    source: Pick<Shard, "slots">,
    findings: Findings,
    count: number,
  ) {
    const options = {
      input,
      findings,
      databaseCount: count,
      takes: (key: Buffer) => owns(source, key),
    };
    const context = { driftMs: this.driftMs, series: this.series, findings };
    let database = 0;
    this.sentAt = 0;
    await new RdbScanner(options, {
      library: (code) => {
        this.libraries.add(code.toString("latin1"));
        return null;
      },
      key: async (entry) => {
        if (entry.database !== database) await this.send();
        database = entry.database;
        this.keys.add(entry);
        const { checks } = this.queues.find(({ group }) => owns(group, entry.key)) as Queue;
        await askKey(input, entry, context, (check) => {
          checks.push({ entry, check });
          if (++this.waiting < checksAtOnce && input.position < this.sentAt + bytesAtOnce)
            return null;
          this.sentAt = input.position;
          return this.send();
        });
      },
    }).run();
    await this.send();
  }

  /** All pending checks apply to the same database. */
  private async send(): Promise<void> {
    const { report } = this.request;
    checkStop(report);
    this.waiting = 0;
    await Promise.all(this.queues.map((queue) => this.sendQueue(queue)));
    report.progress(`comparing: ${this.keys.size} keys, ${this.differences} differences`);
  }

  private async sendQueue(queue: Queue): Promise<void> {
    const checks = queue.checks.splice(0);
    if (checks.length === 0) return;
    const [selected, ...replies] = await queue.client.exchange([
      ["SELECT", `${checks[0].entry.database}`],
      ...checks.map(({ check }) => check.words),
    ]);
    const hasDatabase = !(selected instanceof ReplyError);
    for (const [n, { entry, check }] of checks.entries()) {
      const reply = hasDatabase ? replies[n] : selected;
      const isError = reply instanceof ReplyError;
      if (isError && !otherData.test(reply.message) && !otherType.test(reply.message))
        throw sideError("target", `${check.words[0]}: ${replyText(reply)}`);
      if (entry === queue.reported || (!isError && check.accepts(reply))) continue;
      if (isDue(entry.expireAt)) continue;
      if (check.isUnreplicated && this.isLive && !isError) {
        this.warn(entry, check.part);
        continue;
      }
      queue.reported = entry;
      const type = hasDatabase ? await queue.client.call("TYPE", entry.key) : "none";
      const part = isError && otherType.test(reply.message) ? "type" : check.part;
      if (type === "none") this.differ(`missing from the target: ${keyText(entry)}`);
      else this.differ(`different: ${keyText(entry)}: ${part}`);
    }
  }

  /** Finds the keys and libraries that exist on only one side. */
  async readTarget(): Promise<void> {
    const hasOwnData = this.request.filled === "merge";
    this.keys.close();
    for (const { client } of this.queues) {
      const listed = (await client.call("FUNCTION", "LIST", "WITHCODE")) as Buffer[][];
      const codes = new Set(listed.map((row) => (row.at(-1) as Buffer).toString("latin1")));
      const nameOf = (code: string) => quoted(Buffer.from(/name=(\S*)/.exec(code)?.[1] ?? ""));
      for (const code of this.libraries)
        if (!codes.has(code)) this.differ(`missing from the target: the library ${nameOf(code)}`);
      if (hasOwnData) continue;
      for (const code of codes)
        if (!this.libraries.has(code))
          this.differ(`only in the target: the library ${nameOf(code)}`);
      for (const database of (await keyCounts(client)).keys()) await this.scan(client, database);
    }
  }

  private async scan(client: RedisClient, database: number): Promise<void> {
    const { report } = this.request;
    await client.call("SELECT", `${database}`);
    for await (const keys of scanKeys(client)) {
      for (const key of keys) {
        if (this.keys.has({ key, database })) continue;
        const mayBeRecord = isRecordKey(database, key);
        if (mayBeRecord && parseRecord((await client.exchange([["GET", key]]))[0])) continue;
        // A hash remains briefly after its last field has expired.
        const isListed = this.differences < linesMax;
        if (isListed && (await client.exchange([["HLEN", key]]))[0] === 0) continue;
        this.differ(`only in the target: ${keyText({ key, database })}`);
      }
      checkStop(report);
      report.progress(`looking for extra keys in database ${database} of the target`);
    }
  }

  /** Checks the keys of a running source again, without the RDB parser. See summaries.ts. */
  async askSource(master: Shard, databaseCount: number): Promise<void> {
    const { report } = this.request;
    const source = await ScanSource.open(master.endpoint);
    try {
      for await (const { database, keys } of keyPagesOf(source, master)) {
        if (database >= databaseCount) continue;
        for (const queue of this.queues) await this.askBoth(source.client, queue, database, keys);
        checkStop(report);
        report.progress(`asking the source about the keys in database ${database}`);
      }
    } catch (error) {
      // The source's user may have only the rights of a replica.
      if (!isStrongroomError(error, "IMPORT_SOURCE_FAILED") || source.client.isLost) throw error;
      report.note(`only the source's snapshot was compared (${error.detail})`);
    } finally {
      source.client.close();
    }
  }

  private async askBoth(source: RedisClient, queue: Queue, database: number, page: Buffer[]) {
    const keys = page.filter((key) => owns(queue.group, key) && !isRecordKey(database, key));
    await queue.client.call("SELECT", `${database}`);
    // In this order, a key that expires in between is absent from the source.
    const found = await summariesOf(queue.client, keys);
    for (const [n, expected] of (await summariesOf(source, keys)).entries()) {
      const part = differenceOf(expected, found[n]);
      const name = keyText({ key: keys[n], database });
      if (part !== null && found[n].type === "none")
        this.differ(`missing from the target: ${name}`);
      else if (part !== null) this.differ(`different: ${name}: ${part}`);
    }
  }

  private warn(entry: Entry, part: string): void {
    const line = `warning: ${keyText(entry)}: ${part} differ; Redis may not replicate them`;
    if (entry !== this.warned && ++this.warnings <= linesMax) this.request.report.list(line);
    this.warned = entry;
  }

  private differ(line: string): void {
    if (++this.differences <= linesMax) this.request.report.list(line);
  }
}

/**
 * @param masters - The running servers that send the snapshots. Empty for a file.
 * @param driftMs - The tolerance for the expiries of keys.
 * @returns the number of keys. @throws IMPORT_DIFFERS, and errors from either side.
 */
export async function compare(
  request: ImportRequest,
  masters: readonly Shard[],
  snapshots: Snapshots,
  driftMs = 0,
): Promise<number> {
  const target = await Target.open(request);
  const findings = new Findings(request.report, request.skips, true);
  findings.collects = true;
  findings.storesSeries = target.storesSeries;
  findings.hasSeveralGroups = target.hasSeveralGroups;
  const queues: Queue[] = [];
  try {
    for (const group of target.groups)
      queues.push({ group, client: await target.connect(group), checks: [], reported: null });
    const comparison = new Comparison(request, queues, masters.length > 0, driftMs);
    await snapshots(
      (input, source) => comparison.readSource(input, source, findings, target.databaseCount),
      findings,
    );
    await comparison.readTarget();
    for (const master of comparison.differences === 0 ? masters : [])
      await comparison.askSource(master, target.databaseCount);
    const count = comparison.differences + (request.skips ? 0 : findings.count);
    if (count > 0) throw new StrongroomError("IMPORT_DIFFERS", `differences: ${count}`);
    return comparison.keys.size;
  } finally {
    for (const { client } of queues) client.close();
  }
}
