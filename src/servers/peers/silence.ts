/**
 * Notices within a few hundred milliseconds that the other end of a link is silent, for streams
 * that would lose something by waiting until the link ends. It sends nothing while no stream is at
 * risk. It counts checks instead of time, so that this node's own pause is no silence.
 * @module
 */

const checkMs = 100;
const silentChecksMax = 3;
/** On a slow link, the answers to earlier pings then keep arriving when the next wait begins. */
const idleChecksMax = 20;

export interface SilenceWatcher {
  /** Once it is false, the watcher is dropped. */
  readonly isAtRisk: boolean;
  /** Called once. The link may still recover. */
  silent(): void;
}

export class SilenceWatch {
  private readonly ping: () => void;
  private readonly watchers = new Set<SilenceWatcher>();
  private timer: NodeJS.Timeout | null = null;
  private silentChecks = 0;
  private idleChecks = 0;

  constructor(ping: () => void) {
    this.ping = ping;
  }

  add(watcher: SilenceWatcher): void {
    this.watchers.add(watcher);
    this.idleChecks = 0;
    this.timer ??= setInterval(() => this.check(), checkMs).unref();
  }

  /** Call whenever bytes arrive. */
  heard(): void {
    this.silentChecks = 0;
  }

  stop(): void {
    clearInterval(this.timer ?? undefined);
    this.timer = null;
    this.silentChecks = 0;
    this.watchers.clear();
  }

  private check(): void {
    const { watchers } = this;
    const isSilent = this.silentChecks++ >= silentChecksMax;
    for (const watcher of watchers) {
      if (watcher.isAtRisk && !isSilent) break;
      watchers.delete(watcher);
      if (watcher.isAtRisk) watcher.silent();
    }
    if (watchers.size === 0 && ++this.idleChecks > idleChecksMax) this.stop();
    else this.ping();
  }
}
