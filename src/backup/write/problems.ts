/**
 * Remembers why each kind of the backup's work fails, and raises an alarm for a failure that lasts.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { NodeSystem } from "../../replica/node-context.ts";

/** Requests to a service fail now and then, and the next attempt succeeds. */
const toleratedMs = 1500;
const remindMs = 600_000;

/** `lag`: the entries are late although nothing fails. The first kinds explain the later ones. */
const kinds = ["entries", "base", "lag", "maintenance"] as const;
export type Work = (typeof kinds)[number];

interface Problem {
  readonly error: Error;
  readonly sinceMs: number;
}

export class Problems {
  /** Number of failed attempts. */
  failures = 0;
  private readonly node: Pick<NodeSystem, "clock" | "alarm">;
  private readonly present = new Map<Work, Problem>();
  private reported = { code: "", atMs: 0 };

  constructor(node: Pick<NodeSystem, "clock" | "alarm">) {
    this.node = node;
  }

  failed(work: Work, error: Error): void {
    const sinceMs = this.present.get(work)?.sinceMs ?? this.node.clock.monotonicMs();
    this.present.set(work, { error, sinceMs });
    if (work !== "lag") this.failures++;
  }

  succeeded(work: Work): void {
    this.present.delete(work);
  }

  clear(): void {
    this.present.clear();
  }

  /** The first problem that has lasted for `ms`, among these kinds of work. */
  lasting(ms = toleratedMs, among: readonly Work[] = kinds): Error | null {
    const nowMs = this.node.clock.monotonicMs();
    const problems = among.flatMap((work) => this.present.get(work) ?? []);
    return problems.find(({ sinceMs }) => nowMs - sinceMs >= ms)?.error ?? null;
  }

  /** For the status. The message of a bug may quote user data. */
  get text(): string {
    const error = this.lasting();
    if (error === null) return "";
    if (error instanceof StrongroomError) return error.explain();
    return new StrongroomError("BACKUP_BEHIND", "the node's log has the cause").explain();
  }

  /** Call it a few times per second. */
  report(): void {
    const error = this.lasting();
    const code = isStrongroomError(error) ? error.code : (error?.name ?? "");
    const nowMs = this.node.clock.monotonicMs();
    if (code === this.reported.code && nowMs - this.reported.atMs < remindMs) return;
    this.reported = { code, atMs: nowMs };
    if (error === null) return;
    this.node.alarm("backup-failed", error, isStrongroomError(error) ? error.explain() : undefined);
  }
}
