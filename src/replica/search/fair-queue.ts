/**
 * Chooses the index that works next. The work for a document is mostly one step, which takes
 * from microseconds to a fraction of a second, so taking turns would give nearly all the time to
 * costly indexes. Instead, the indexes form classes by the cost of their latest documents. Each
 * class gets an equal share of the work, whatever its size, and only its members take turns.
 * @module
 */
import { quickDocumentUnitsMax } from "../../state/search/index/search-index.ts";

/** The cost of a document at which each class ends. The first is about 0.25 ms. */
const classEnds = [50_000, quickDocumentUnitsMax, Number.POSITIVE_INFINITY];

interface Member {
  readonly documentUnits: number;
  /** The number of its last turn. */
  lastTurn: number;
}

const classOf = ({ documentUnits }: Member): number =>
  classEnds.findIndex((end) => documentUnits < end);

export class FairQueue {
  /** For each class, the work by which it is ahead of the one that was chosen last. */
  private leads = classEnds.map(() => 0);
  private chosen = 0;
  private turns = 0;

  /** @param due - Must not be empty. */
  next<Index extends Member>(due: readonly Index[]): Index {
    const { leads } = this;
    const order = (one: Index, other: Index): number =>
      leads[classOf(one)] - leads[classOf(other)] || one.lastTurn - other.lastTurn;
    const first = due.reduce((one, other) => (order(one, other) <= 0 ? one : other));
    this.chosen = classOf(first);
    // A class does not save up its share while it has nothing to do.
    this.leads = leads.map((lead) => Math.max(0, lead - leads[this.chosen]));
    first.lastTurn = ++this.turns;
    return first;
  }

  /** Counts the work of the turn that `next` has begun. */
  charge(units: number): void {
    this.leads[this.chosen] += units;
  }
}
