/**
 * Imports a running Redis: loads all keys, then follows the changes until the operator finishes the
 * import.
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { StrongroomError } from "../../base/errors.ts";
import { type Endpoint, RedisClient } from "../client.ts";
import { hasFunctions } from "../functions.ts";
import { type Filled, prepareTarget } from "../prepare.ts";
import { RdbInput } from "../rdb/input.ts";
import { RdbLoader } from "../rdb/loader.ts";
import { type ImportRecord, recordKey, recordText } from "../record.ts";
import { checkStop, mebibytes, type Outcome, type Report, stoppable } from "../report.ts";
import { ChangesTarget } from "./changes-target.ts";
import { expiryShiftMs } from "./expiry.ts";
import { SourceFollower } from "./follower.ts";
import { restoreExpiries } from "./restore-expiries.ts";
import { ReplicationSource } from "./source.ts";

const recordMs = 1000;
const retryMs = 1000;
/** The target may be away for this time while the import follows the source. */
const lostMsMax = 300_000;

export interface LiveRequest {
  readonly source: Endpoint;
  readonly target: Endpoint;
  readonly filled: Exclude<Filled, "merge">;
  readonly finishes: boolean;
  /** A random text that identifies this process. */
  readonly owner: string;
  readonly report: Report;
}

class LiveImport {
  private readonly request: LiveRequest;
  private target: RedisClient;
  private takesFunctions = false;
  private keys = 0;
  private functionsLeftOut = 0;

  constructor(request: LiveRequest, target: RedisClient) {
    this.request = request;
    this.target = target;
  }

  async run(): Promise<Outcome> {
    const { owner, filled } = this.request;
    this.takesFunctions = await hasFunctions(this.target);
    let source = filled === "flush" ? await ReplicationSource.open(this.request.source) : null;
    const record = await prepareTarget(
      this.target,
      filled,
      ({ stream, phase }) => stream !== "" && phase !== "loading",
    );
    if (record?.phase !== "finishing") {
      if (record === null) {
        source ??= await ReplicationSource.open(this.request.source);
        await this.load(source);
      }
      await this.follow(source);
    }
    const { target } = this;
    await ChangesTarget.claim(target, (present) => ({ ...present, owner, phase: "finishing" }));
    await target.call("UNWATCH");
    await restoreExpiries(target, this.request.report);
    await target.call("DEL", recordKey);
    return { keys: this.keys, functionsLeftOut: this.functionsLeftOut };
  }

  private async load(source: ReplicationSource): Promise<void> {
    const { target, request, takesFunctions } = this;
    const { owner, report } = request;
    try {
      report.progress("waiting for the source's keys");
      const { stream, position } = await source.sync(null);
      const record: ImportRecord = {
        ...{ source: "live", phase: "loading", owner, position: 0, database: 0, stream },
      };
      await target.call("SET", recordKey, recordText(record));
      const finishData = await source.beginData();
      const input = new RdbInput(source.read);
      const loader = new RdbLoader({
        ...{ input, takesFunctions, expiryShiftMs },
        select: (selected) => target.call("SELECT", String(selected)),
        send: stoppable(target.send, report),
        loaded: this.recorder(input, record),
      });
      await loader.run();
      await finishData(input);
      this.functionsLeftOut += loader.functionsLeftOut;
      await target.call("SELECT", "0");
      const database = loader.streamDatabase;
      const following = { ...record, phase: "following", position, database } as const;
      await target.call("SET", recordKey, recordText(following));
      source.report(position);
      report.note(`loaded ${this.keys} keys; the target follows the source`);
    } catch (error) {
      source.close();
      throw error;
    }
  }

  /** Shows other processes, about once per second, that this one is at work. */
  private recorder(input: RdbInput, record: ImportRecord) {
    let savedMs = Date.now();
    return (database: number): Promise<void> | null => {
      this.keys++;
      if ((this.keys & 255) !== 0 || Date.now() - savedMs < recordMs) return null;
      savedMs = Date.now();
      const { position } = input;
      this.request.report.progress(`loading: ${this.keys} keys, ${mebibytes(position)}`);
      return this.save({ ...record, position }, database);
    };
  }

  /** @param database - Selected afterwards. */
  private async save(record: ImportRecord, database: number): Promise<void> {
    await this.target.send("SELECT", "0");
    await this.target.send("SET", recordKey, recordText(record));
    await this.target.send("SELECT", String(database));
  }

  /** Follows the source. Also continues after a restart of the target. */
  private async follow(source: ReplicationSource | null): Promise<void> {
    const { owner, report } = this.request;
    let lostMs = 0;
    for (let next = source, isFirst = true; ; next = null, isFirst = false) {
      try {
        const target = await ChangesTarget.claim(this.target, (present) => {
          const isTaken = !isFirst && present.owner !== owner;
          if (isTaken || present.phase !== "following")
            throw new StrongroomError("IMPORT_TAKEN_OVER");
          return { ...present, owner };
        });
        lostMs = 0;
        await this.followInto(target, next);
        report.note("the target has all changes of the source");
        return;
      } catch (error) {
        lostMs ||= Date.now();
        if (!this.target.isLost || Date.now() - lostMs > lostMsMax) throw error;
        await delay(retryMs);
        checkStop(report);
        // The next attempt reports a target that is still away.
        this.target = await RedisClient.open(this.request.target, "target").catch(
          () => this.target,
        );
      }
    }
  }

  private async followInto(target: ChangesTarget, source: ReplicationSource | null): Promise<void> {
    const { request, takesFunctions } = this;
    const { finishes, report } = request;
    const follower = new SourceFollower({
      ...{ source: request.source, target, takesFunctions, finishes, report },
    });
    await follower.run(source).finally(() => {
      this.functionsLeftOut += follower.functionsLeftOut;
    });
  }

  close(): void {
    this.target.close();
  }
}

/** @throws the errors of the area `import`. */
export async function importLive(request: LiveRequest): Promise<Outcome> {
  const target = await RedisClient.open(request.target, "target");
  const task = new LiveImport(request, target);
  try {
    return await task.run();
  } finally {
    task.close();
  }
}
