/**
 * Combines several change observers into one.
 * @module
 */
import type { ElementObserver } from "../pages/ports.ts";
import type { ChangeObserver } from "./ports.ts";

export class ChangeObservers extends Set<ChangeObserver> implements ChangeObserver {
  /** Observers of individual collections, keyed by collection id. */
  readonly ofElements = new Map<string, ElementObserver>();
  /**
   * The observers that add to `ofElements` from within `changed`. The fast path reports a change
   * only afterwards, so it must then leave all collections with pages to the ordinary path.
   */
  readonly ofAllElements = new Set<ChangeObserver>();

  get watchesElements(): boolean {
    return this.ofAllElements.size > 0 || this.ofElements.size > 0;
  }

  changed(keyspace: number, buffer: Buffer, start: number, end: number): void {
    for (const observer of this) observer.changed(keyspace, buffer, start, end);
  }

  allChanged(): void {
    for (const observer of this) observer.allChanged();
  }
}
