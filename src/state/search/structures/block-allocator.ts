/**
 * A slab allocator for blocks of 32-bit words. Small blocks are cut from shared pages, and are
 * reused through one free list per size class. A large block has a page of its own, which is
 * released with it.
 * @module
 */
import { assert } from "../../../base/assert.ts";
import type { MemoryMeter } from "./memory-meter.ts";

const pageWords = 1 << 14;
const sharedWordsMax = pageWords / 8;
const noWords = new Int32Array(0);
const noBytes = Buffer.alloc(0);
const endOfList = -1;

/**
 * The size of a block in words. There are two classes per doubling: 2, 3, 4, 6, 8, 12 and so on.
 */
export const capacityOf = (sizeClass: number): number => (2 + (sizeClass & 1)) << (sizeClass >> 1);

/** The smallest size class that holds this many words. */
export function sizeClassOf(words: number): number {
  if (words <= 2) return 0;
  const doublings = 30 - Math.clz32(words - 1);
  return 2 * doublings + (words <= 3 << doublings ? 1 : 2);
}

export class BlockAllocator {
  readonly meter: MemoryMeter;
  /** The pages as words, and the same memory as bytes. */
  readonly words: Int32Array[] = [];
  readonly bytes: Buffer[] = [];
  /** The location of the block that `allocate` has returned last. */
  page = 0;
  offset = 0;
  /**
   * The page and offset of the first free block of each class. A free block holds the location of
   * the next one.
   */
  private readonly freeLists = new Int32Array(2 * (sizeClassOf(sharedWordsMax) + 1));
  private readonly unusedPages: number[] = [];
  private openPage = 0;
  private openOffset = pageWords;

  constructor(meter: MemoryMeter) {
    this.meter = meter;
    this.freeLists.fill(endOfList);
  }

  /** Sets `page` and `offset` to a block whose contents are undefined. */
  allocate(sizeClass: number): void {
    const { freeLists } = this;
    const capacity = capacityOf(sizeClass);
    if (capacity > sharedWordsMax) {
      this.page = this.addPage(capacity);
      this.offset = 0;
    } else if (freeLists[2 * sizeClass] === endOfList) this.cut(capacity);
    else {
      this.page = freeLists[2 * sizeClass];
      this.offset = freeLists[2 * sizeClass + 1];
      freeLists[2 * sizeClass] = this.words[this.page][this.offset];
      freeLists[2 * sizeClass + 1] = this.words[this.page][this.offset + 1];
      this.meter.freeBytes -= 4 * capacity;
    }
  }

  free(page: number, offset: number, sizeClass: number): void {
    const { freeLists, meter } = this;
    const capacity = capacityOf(sizeClass);
    assert(offset + capacity <= this.words[page].length, "a freed block is outside its page");
    if (capacity > sharedWordsMax) {
      this.words[page] = noWords;
      this.bytes[page] = noBytes;
      this.unusedPages.push(page);
      meter.bytes -= 4 * capacity;
      return;
    }
    this.words[page][offset] = freeLists[2 * sizeClass];
    this.words[page][offset + 1] = freeLists[2 * sizeClass + 1];
    freeLists[2 * sizeClass] = page;
    freeLists[2 * sizeClass + 1] = offset;
    meter.freeBytes += 4 * capacity;
  }

  private cut(capacity: number): void {
    if (this.openOffset + capacity > pageWords) {
      this.openPage = this.addPage(pageWords);
      this.openOffset = 0;
    }
    this.page = this.openPage;
    this.offset = this.openOffset;
    this.openOffset += capacity;
  }

  private addPage(length: number): number {
    this.meter.reserve(4 * length);
    const words = new Int32Array(length);
    const page = this.unusedPages.pop() ?? this.words.length;
    this.words[page] = words;
    this.bytes[page] = Buffer.from(words.buffer);
    return page;
  }
}
