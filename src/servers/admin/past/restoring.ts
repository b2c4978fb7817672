/**
 * Writes earlier values into the live database with RESTORE, as the caller's ACL user. The rules of
 * each key's group, its routing and the audit log therefore apply as for any other command.
 * @module
 */
import type { PastPage } from "../../../node/restore/past-keys.ts";
import type { RestorePastKeysRequest } from "../../../proto/strongroom/admin/v1/past_pb.ts";
import { copiedPayloadOf } from "../../../state/commands/rdb/dumping.ts";
import { CommandError } from "../../../state/keyspace/errors.ts";
import { errorOf, type Reply, textOf } from "../data/replies.ts";

type Words = readonly (string | Uint8Array)[];
/** Runs independent commands in the request's database. */
export type Run = (commands: readonly Words[]) => Promise<Reply[]>;

/** The commands of one call are sent once their payloads have this size. */
const batchBytesMax = 1 << 20;

const tooLarge =
  "ERR [COMMAND_TOO_LARGE] a value is too large for a single RESTORE; to get it back, run " +
  "`strongroom backup export --rdb FILE`, and then `strongroom import FILE --merge`";

export class Restoring {
  /** See `RestorePastKeysResponse` in past.proto. */
  readonly counts = { restored: 0n, existing: 0n, expired: 0n, failed: 0n, failure: "" };
  /** The named keys that have not been found yet, in latin1. */
  readonly unseen: Set<string>;
  private readonly request: RestorePastKeysRequest;
  private readonly run: Run;

  constructor(request: RestorePastKeysRequest, run: Run) {
    this.unseen = new Set(request.keys.map((key) => Buffer.from(key).toString("latin1")));
    this.request = request;
    this.run = run;
  }

  /** @param keys - The keys of the page that the user may read. */
  async restore(page: PastPage, keys: readonly Buffer[]): Promise<void> {
    let batch: Words[] = [];
    let bytes = 0;
    for (const key of keys) {
      const words = this.commandFor(page, key);
      if (words === "absent") continue;
      this.unseen.delete(key.toString("latin1"));
      if (words === "counted") continue;
      batch.push(words);
      for (const word of words) bytes += word.length;
      if (bytes < batchBytesMax) continue;
      await this.send(page, batch);
      batch = [];
      bytes = 0;
    }
    if (batch.length > 0) await this.send(page, batch);
  }

  /** "counted" if the key is left out, and `counts` says why. */
  private commandFor(page: PastPage, key: Buffer): Words | "counted" | "absent" {
    const { to = key, replace, revive, dryRun } = this.request;
    const expireAt = page.read(({ db }) => db.expireAt(key));
    const hasExpired = expireAt > 0 && expireAt <= Date.now();
    if (hasExpired && !revive) {
      this.counts.expired++;
      return "counted";
    }
    if (dryRun) return ["EXISTS", to];
    page.requireRoomFor(key);
    try {
      const payload = page.read(({ db }) => copiedPayloadOf(db, key, db.typeOf(key)));
      // All fields of the hash had expired by then.
      if (payload === null) return "absent";
      const expiry = expireAt > 0 && !hasExpired ? String(expireAt) : "0";
      return ["RESTORE", to, expiry, payload, "ABSTTL", ...(replace ? ["REPLACE"] : [])];
    } catch (error) {
      if (!(error instanceof CommandError)) throw error;
      this.fail(error.message);
      return "counted";
    }
  }

  private async send(page: PastPage, batch: readonly Words[]): Promise<void> {
    const { counts } = this;
    const { dryRun, replace } = this.request;
    await page.confirm();
    for (const reply of await this.run(batch)) {
      const error = errorOf(reply);
      const exists = dryRun ? !replace && textOf(reply) === "1" : error?.startsWith("BUSYKEY");
      if (exists) counts.existing++;
      else if (error === null) counts.restored++;
      else this.fail(error.includes("[COMMAND_TOO_LARGE]") ? tooLarge : error);
    }
    // An erasure that began just before the writes may have missed them, so the caller must know.
    await page.confirm();
  }

  private fail(error: string): void {
    this.counts.failed++;
    this.counts.failure ||= Buffer.from(error, "latin1").toString();
  }
}
