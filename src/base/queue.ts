/**
 * A FIFO queue with constant cost for each operation. `Array.shift` moves all remaining elements.
 * @module
 */

/**
 * Minimum number of removed elements before the array is compacted. They must also make up half of
 * the array.
 */
const cutMin = 1024;

export class Queue<T> {
  private items: (T | undefined)[] = [];
  private head = 0;

  get length(): number {
    return this.items.length - this.head;
  }

  get first(): T | undefined {
    return this.items[this.head];
  }

  get last(): T | undefined {
    return this.length === 0 ? undefined : this.items.at(-1);
  }

  /** The element at position `n`, counting from the front. */
  at(n: number): T | undefined {
    return this.items[this.head + n];
  }

  push(item: T): void {
    this.items.push(item);
  }

  /** Removes and returns the first element. */
  shift(): T | undefined {
    if (this.length === 0) return undefined;
    const item = this.items[this.head];
    this.items[this.head++] = undefined;
    if (this.head === this.items.length) {
      this.items.length = 0;
      this.head = 0;
    } else if (this.head >= cutMin && this.head * 2 >= this.items.length) {
      this.items = this.items.slice(this.head);
      this.head = 0;
    }
    return item;
  }

  /** Removes and returns the last element. */
  pop(): T | undefined {
    return this.length === 0 ? undefined : this.items.pop();
  }
}
