/**
 * Combines several change observers into one.
 * @module
 */
import type { ElementObserver } from "../pages/ports.ts";
import type { ChangeObserver } from "./ports.ts";

export class ChangeObservers extends Set<ChangeObserver> implements ChangeObserver {
  /** Observers of individual collections, keyed by collection id. */
  readonly ofElements = new Map<string, ElementObserver>();

  changed(keyspace: number, buffer: Buffer, start: number, end: number): void {
    for (const observer of this) observer.changed(keyspace, buffer, start, end);
  }

  allChanged(): void {
    for (const observer of this) observer.allChanged();
  }
}
