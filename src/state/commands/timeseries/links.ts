/**
 * The links between the two series of a rule. The source has the destination's name, and the
 * destination has the source's. A rule counts only while both agree, so deleting, replacing or
 * evicting either key ends it without any further step, and a new key never inherits a rule.
 * @module
 */
import type { Database } from "../../keyspace/api.ts";
import type { KeyPreload } from "../command.ts";
import { descriptionBytesMax, Head, hasLinksIn } from "./head.ts";
import { textOf } from "./labels.ts";
import type { Rule } from "./rule.ts";
import type { Sample } from "./samples.ts";
import { type Cost, Series, seriesBlobAt, tooMuchDescription } from "./series.ts";
import { later } from "./time.ts";

/**
 * Like `Series.find`, for the commands on keys of any type, whose costs older levels have fixed.
 */
export const seriesAt = (db: Database, key: Buffer): Series | null =>
  db.has("time-series") ? Series.find(db, key) : null;

/** The destination of a rule, or null if the rule no longer counts. */
export function destinationOf({ db, key }: Series, { destination }: Rule): Series | null {
  const found = destination.equals(key) ? null : Series.find(db, destination);
  return found?.head.source?.equals(key) ? found : null;
}

/** The source that writes to a series, and its rule. */
export function sourceOf({ db, key, head }: Series): { series: Series; rule: Rule } | null {
  const series =
    head.source === null || head.source.equals(key) ? null : Series.find(db, head.source);
  const rule = series?.head.rules.find(({ destination }) => destination.equals(key));
  return series && rule ? { series, rule } : null;
}

export const rulesOf = (series: Series): Rule[] =>
  series.head.rules.filter((rule) => destinationOf(series, rule) !== null);

/** The series whose links agree with those of this one. Each occurs once. */
export function partnersOf(series: Series): Series[] {
  const partners = series.head.rules.flatMap((rule) => destinationOf(series, rule) ?? []);
  const source = sourceOf(series)?.series;
  const isNew = source !== undefined && !partners.some(({ key }) => key.equals(source.key));
  return isNew ? [source, ...partners] : partners;
}

/** For LATEST: the aggregate of the open bucket of the rule that writes to a series. */
export function openSampleOf(destination: Series): Sample | null {
  const source = sourceOf(destination);
  if (source === null) return null;
  const { rule, series } = source;
  rule.include(series.head.newest);
  const { bucket, aggregator } = rule;
  const time = later(bucket.start, 0);
  const { newest } = destination.head;
  if (!bucket.hasResult(aggregator) || (newest !== null && newest.time > time)) return null;
  return { time, value: bucket.result(aggregator) };
}

/** See `PreloadHints.keys`. Loads a key, and the keys that it is linked to if it is a series. */
export function preloadLinked(db: Database, key: Buffer, needs: KeyPreload): void {
  needs.read(db, key);
  const head = seriesBlobAt(db, key)?.head;
  if (head === undefined || !hasLinksIn(head)) return;
  for (const name of Head.decode(Buffer.from(head)).links) needs.read(db, name);
}

/** Saves series whose links have changed. @throws CommandError before any change. */
export function saveAll(
  db: Database,
  changed: readonly Series[],
  change = (): unknown => null,
): void {
  const cost: Cost = { units: 0, bytes: 0 };
  for (const series of changed) {
    if (series.head.descriptionBytes > descriptionBytesMax) throw tooMuchDescription();
    series.addHeadCost(cost);
  }
  db.budget.need(cost.units, cost.bytes);
  change();
  for (const series of changed) series.save();
}

/** Like `Database.rename`. The rules of a series follow it. */
export function renameLinked(db: Database, from: Buffer, to: Buffer): boolean {
  const series = seriesAt(db, from);
  if (series === null) return db.rename(from, to);
  const partners = partnersOf(series).filter(({ key }) => !key.equals(to));
  for (const { head } of partners) {
    // A link to the value that is being replaced would duplicate the renamed one.
    head.unlink(to);
    if (head.source?.equals(from)) head.source = to;
    for (const rule of head.rules) if (rule.destination.equals(from)) rule.destination = to;
  }
  // Under the new name, a link that no longer counts could agree with the other key again.
  const names = new Set(partners.map(({ key }) => textOf(key)));
  const { head } = series;
  const linkCount = head.links.length;
  if (head.source !== null && !names.has(textOf(head.source))) head.source = null;
  head.rules = head.rules.filter(({ destination }) => names.has(textOf(destination)));
  saveAll(db, partners, () => {
    if (head.links.length < linkCount) series.save();
    db.rename(from, to);
  });
  announce(db, to);
  return true;
}

/** Must be called after a value has arrived under a name. See `Series.announce`. */
export function announce(db: Database, key: Buffer): void {
  seriesAt(db, key)?.announce();
}

/** Must be called after COPY. The copy of a series has no rules and no source. */
export function detachCopy(db: Database, key: Buffer): void {
  const series = seriesAt(db, key);
  if (series === null) return;
  series.head.unlinkAll();
  series.save();
  series.announce();
}
