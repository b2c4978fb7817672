/**
 * All log entries that any node has proposed, as a tree: each entry names the digest of the one
 * before it. The tree tells whether one state contains another, without asking the product.
 * @module
 */
import { entryHeaderIn, logDigestOf } from "../../src/formats/codec/log-entry.ts";
import { nodePrimitives } from "../../src/platform/crypto/node.ts";
import { Finding } from "./world.ts";

/** A state: the index and the digest of its last entry. */
export interface Point {
  readonly index: number;
  readonly digest: string;
}

export const noPoint: Point = { index: 0, digest: "" };

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");

export const pointOf = (index: number, digest: Uint8Array): Point =>
  index === 0 ? noPoint : { index, digest: hex(digest) };

export class Lineage {
  private readonly parents = new Map<string, string>();
  private readonly states = new Map<string, { readonly hash: string; readonly name: string }>();

  add(bytes: Uint8Array): void {
    const entry = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    const digest = logDigestOf(entry, (data) => nodePrimitives.sha256(data));
    this.parents.set(hex(digest), hex(entryHeaderIn(entry)?.previous ?? Buffer.alloc(0)));
  }

  /** True if a node has proposed the last entry of this state. */
  knows({ index, digest }: Point): boolean {
    return index === 0 || this.parents.has(digest);
  }

  contains(newer: Point, older: Point): boolean {
    let digest: string | undefined = newer.digest;
    for (let { index } = newer; index > older.index; index--)
      digest = this.parents.get(digest ?? "");
    return older.index === 0 || digest === older.digest;
  }

  /** @throws Finding if another node had other data after the same entries. */
  compare({ index, digest }: Point, hash: string, name: string): void {
    const other = this.states.get(digest) ?? { hash, name };
    this.states.set(digest, other);
    if (other.hash !== hash)
      throw new Finding("states differ", `${other.name} and ${name} at entry ${index}`);
  }
}
