/**
 * Watches for the files that Redis has left in its `dir`. They hold the data in plaintext, and the
 * node never updates them, so a backup job that sends BGSAVE and copies dump.rdb would keep
 * succeeding with the data from before the move.
 *
 * Hazard: `dir` may be on a volume that hangs. Nothing waits for the search, and it ends at the
 * first path that does not answer, so that it occupies at most one thread.
 * @module
 */

import { basename, dirname, resolve } from "node:path";
import { StrongroomError } from "../../base/errors.ts";
import type { Scheduler, Volumes } from "../../base/ports.ts";
import { isRedisRunningIn } from "../../platform/process/redis-processes.ts";
import { isStall } from "../../platform/volumes/volumes.ts";
import type { Risk } from "../../servers/admin/doctor/risks.ts";
import type { OldFiles } from "../../servers/redis/old-files.ts";
import type { Settings } from "../../setup/resolve.ts";
import { type Logger, loggableFields } from "./logger.ts";

const pauseMs = 10_000;
/** While there are files, so that SAVE works again soon after they have been deleted. */
const foundPauseMs = 1000;

interface WatchDeps {
  readonly volumes: Pick<Volumes, "holdsFiles" | "locate">;
  readonly scheduler: Scheduler;
  readonly logger: Pick<Logger, "warn">;
}

type WatchSettings = Pick<Settings, "data-dir" | "accept-risk" | "file">;

/** @param paths - The first one is named in the command. */
function riskOf(paths: readonly string[], isRunning: boolean): Risk {
  const live =
    "copy its data with `strongroom import redis://HOST:PORT`, and leave its files alone until " +
    "your applications have moved and it has stopped";
  const stopped =
    `unless you have imported them, run \`strongroom import ${paths[0]}\`. Once no Redis uses ` +
    "them any more, delete them, and replace that job with --backup";
  return {
    name: "redis-files",
    level: "serious",
    what:
      `Redis's plaintext files still exist (${paths.join(", ")}). The node neither loads nor ` +
      "updates them, so a job that copies them makes no backup",
    todo: isRunning ? `a Redis server is running, and may need them: ${live}` : stopped,
  };
}

/**
 * The one that Redis would load comes first. The other kind may be left over from long ago.
 * @param others - Further directories to search.
 */
export function redisFilePaths(settings: WatchSettings, others: readonly string[] = []): string[] {
  const { directory, aofDirectory, aof, rdb, usesAof } = settings.file.redisFiles;
  const names = usesAof ? [aofDirectory, aof, rdb] : [rdb, aofDirectory, aof];
  // A job may also ask for the place with CONFIG GET dir, which names the data directory.
  const folders = [...(directory === null ? [] : [directory]), settings["data-dir"], ...others];
  const paths = folders.flatMap((one) => names.map((name) => resolve(one, name)));
  return [...new Set(paths)];
}

export class RedisFiles implements OldFiles {
  hasFailedSave = false;
  private readonly settings: WatchSettings;
  private readonly deps: WatchDeps;
  private readonly candidates: readonly string[];
  private readonly ending = new AbortController();
  private found: readonly string[] = [];
  private isRedisRunning = false;
  private hasWarned = false;

  constructor(settings: WatchSettings, deps: WatchDeps) {
    this.settings = settings;
    this.deps = deps;
    this.candidates = redisFilePaths(settings);
  }

  /** The read token shows risks, so this one has no paths. The log has them. */
  get risks(): Risk[] {
    const paths = this.found.map((one) => `DIR/${basename(one)}`);
    return paths.length === 0 ? [] : [riskOf(paths, this.isRedisRunning)];
  }

  failSave(): StrongroomError | null {
    if (this.found.length === 0) return null;
    this.hasFailedSave = true;
    return new StrongroomError("REDIS_FILES_OUTDATED", this.found.join(", "));
  }

  /** Searches periodically, until `close`. */
  async watch(): Promise<void> {
    const { signal } = this.ending;
    try {
      for (;;) {
        await this.search();
        const mayVanish = this.found.length > 0 && !this.isRedisRunning;
        await this.deps.scheduler.delay(mayVanish ? foundPauseMs : pauseMs, signal);
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  close(): void {
    this.ending.abort();
  }

  private async search(): Promise<void> {
    const found: string[] = [];
    for (const path of this.candidates) {
      const exists = await this.exists(path);
      if (exists === "stalled") return;
      if (exists) found.push(path);
    }
    const isNew = found.some((path) => !this.found.includes(path));
    const wasRunning = this.isRedisRunning;
    if (isNew || wasRunning) this.isRedisRunning = await this.isInUse(found);
    const hasStopped = wasRunning && !this.isRedisRunning && found.length > 0;
    this.found = found;
    this.hasFailedSave &&= found.length > 0;
    if (!(isNew || hasStopped) || this.settings["accept-risk"].includes("redis-files")) return;
    const { name, what, todo } = riskOf(found, this.isRedisRunning);
    this.deps.logger.warn({ risk: name }, `${what}: ${todo}`);
  }

  private async isInUse(paths: readonly string[]): Promise<boolean> {
    const directories: string[] = [];
    for (const directory of new Set(paths.map(dirname))) {
      // `exists` reports a directory that cannot be examined.
      const located = await this.deps.volumes.locate(directory).catch(() => null);
      directories.push(located?.path ?? directory);
    }
    return directories.length > 0 && isRedisRunningIn(directories);
  }

  /** If the path cannot be examined, the previous answer stands. */
  private async exists(path: string): Promise<boolean | "stalled"> {
    const { volumes, logger } = this.deps;
    try {
      return await volumes.holdsFiles(path, this.settings.file.redisFiles.aof);
    } catch (error) {
      if (isStall(error)) return "stalled";
      if (!this.hasWarned)
        logger.warn(
          { path, ...loggableFields(error) },
          "could not check whether Redis has left plaintext files in its directory. The node " +
            "does not need them: delete any that remain, and any backup job that copies them",
        );
      this.hasWarned = true;
      return this.found.includes(path);
    }
  }
}
