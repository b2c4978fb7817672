/**
 * Deletes the objects that are not needed by the oldest retained base backup or anything after it.
 * It does not touch other timelines, and can be retried after a failure. The keys are deleted
 * first, because without them the rest is unreadable and no longer exposes a data key.
 *
 * Hazard: a listing may contain more than was asked for. It only supplies names, and each name
 * must itself show that its object has expired.
 * @module
 */
import { assert } from "../../base/assert.ts";
import type { Base, BasePlace } from "../../formats/backup/content.ts";
import {
  type EpochObjectKind,
  objectName,
  parseObjectName,
  recordName,
  type TimelineName,
  timelinePrefix,
} from "../../formats/backup/names.ts";
import { forAll } from "../for-all.ts";
import { type Reader, readRecord } from "./writer-epochs.ts";

const pageNames = 10_000;

interface PrunedTimeline {
  readonly place: TimelineName;
  /** The newest base backup. */
  readonly base: Base | null;
}

export class Pruning {
  /** The number of objects deleted so far. */
  deleted = 0;
  private readonly reader: Reader;
  private readonly timeline: PrunedTimeline;
  private readonly place: TimelineName;
  private readonly oldest: BasePlace;

  constructor(reader: Reader, timeline: PrunedTimeline, oldest: BasePlace) {
    this.reader = reader;
    this.timeline = timeline;
    this.place = timeline.place;
    this.oldest = oldest;
  }

  deleteKeys(): Promise<void> {
    return this.deleteEpochObjects("keys", new Set());
  }

  async deleteRest(): Promise<void> {
    const { place, oldest } = this;
    await this.deleteEpochObjects("entries", new Set());
    await this.deleteWhile(
      timelinePrefix(place, "log"),
      recordName(place, oldest.writerEpoch),
      (name) => {
        const parsed = parseObjectName(name);
        return parsed?.kind === "log" && parsed.number < oldest.writerEpoch ? "delete" : "keep";
      },
    );
    await this.deleteEpochObjects("data", await this.partsOfOldest());
  }

  /** A base reuses parts only from the previous base, so later bases need no other old parts. */
  private async partsOfOldest(): Promise<Set<string>> {
    const { reader, place, oldest } = this;
    const { base } = this.timeline;
    const isNewest = base?.base === oldest.record;
    const content = isNewest ? base : (await readRecord(reader, place, oldest.record)).content;
    assert(content.kind === "base", "a listed record is not a base backup");
    const parts = content.segments.flatMap((segment) => segment.parts);
    return new Set(parts.map((part) => objectName(place, "data", part)));
  }

  private deleteEpochObjects(kind: EpochObjectKind, needed: ReadonlySet<string>): Promise<void> {
    return this.deleteWhile(timelinePrefix(this.place, kind), "", (name) => {
      const parsed = parseObjectName(name);
      if (parsed === null || parsed.kind === "log" || needed.has(name)) return "keep";
      return parsed.writerEpoch < this.oldest.writerEpoch ? "delete" : "stop";
    });
  }

  private async deleteWhile(
    prefix: string,
    from: string,
    verdictOf: (name: string) => "delete" | "keep" | "stop",
  ): Promise<void> {
    const classify = (name: string) => (name.startsWith(prefix) ? verdictOf(name) : "keep");
    const { objects, signal } = this.reader;
    for (let after = from; ;) {
      const page = await objects.list(prefix, { after, limit: pageNames, signal });
      const names = page.map(({ name }) => name);
      const removed = names.filter((name) => classify(name) === "delete");
      await forAll(removed, (name) => objects.delete(name, { signal }));
      this.deleted += removed.length;
      after = names[pageNames - 1];
      if (names.length < pageNames || classify(after) === "stop") return;
    }
  }
}
