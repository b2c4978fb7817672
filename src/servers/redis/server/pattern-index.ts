/**
 * Finds the patterns that may match a channel, so that a message does not cost a match for each
 * pattern. Patterns are indexed by their literal prefix and suffix.
 * @module
 */

/** The number of characters from each end that the index uses. */
const endLengthMax = 100;
/**
 * Bounds the number of lookups per channel. Any further patterns are compared with every channel.
 */
const shapesMax = 64;

/** The patterns whose literal prefix and suffix have these lengths, keyed by both. */
interface Shape<Value> {
  readonly head: number;
  readonly tail: number;
  readonly byEnds: Map<string, Set<Filed<Value>>>;
}

interface Filed<Value> {
  readonly value: Value;
  readonly shape: Shape<Value>;
  readonly number: number;
}

const shapeName = (head: number, tail: number): number => head * (endLengthMax + 1) + tail;

function endsOf(text: string, { head, tail }: Shape<unknown>): string {
  return text.slice(0, head) + text.slice(text.length - tail);
}

function plainLengths(pattern: string): [head: number, tail: number] {
  const first = pattern.search(/[*?[\\]/);
  const last = Math.max(pattern.lastIndexOf("*"), pattern.lastIndexOf("?"));
  // An unclosed bracket extends to the end.
  const tail = /[[\\]/.test(pattern) ? 0 : pattern.length - 1 - last;
  return [Math.min(first < 0 ? pattern.length : first, endLengthMax), Math.min(tail, endLengthMax)];
}

export class PatternIndex<Value> {
  private readonly filed = new Map<string, Filed<Value>>();
  private readonly shapes = new Map<number, Shape<Value>>();
  private added = 0;

  /** @param pattern - Must not be in the index yet. */
  add(pattern: string, value: Value): void {
    let [head, tail] = plainLengths(pattern);
    if (this.shapes.size >= shapesMax && !this.shapes.has(shapeName(head, tail))) head = tail = 0;
    const shape = this.shapes.getOrInsertComputed(shapeName(head, tail), () => ({
      head,
      tail,
      byEnds: new Map(),
    }));
    const filed = { value, shape, number: this.added++ };
    const ends = endsOf(pattern, shape);
    shape.byEnds.set(ends, (shape.byEnds.get(ends) ?? new Set()).add(filed));
    this.filed.set(pattern, filed);
  }

  delete(pattern: string): void {
    const filed = this.filed.get(pattern);
    if (filed === undefined) return;
    this.filed.delete(pattern);
    const { shape } = filed;
    const ends = endsOf(pattern, shape);
    shape.byEnds.get(ends)?.delete(filed);
    if (shape.byEnds.get(ends)?.size === 0) shape.byEnds.delete(ends);
    if (shape.byEnds.size === 0) this.shapes.delete(shapeName(shape.head, shape.tail));
  }

  /** A superset of the patterns that match the channel, in insertion order. */
  candidates(channel: string): Value[] {
    const found: Filed<Value>[] = [];
    for (const shape of this.shapes.values())
      for (const filed of shape.byEnds.get(endsOf(channel, shape)) ?? []) found.push(filed);
    return found.sort((one, other) => one.number - other.number).map(({ value }) => value);
  }
}
