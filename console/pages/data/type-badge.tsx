/**
 * The colored label of a key's type.
 * @module
 */
import { keyTypes } from "./types.ts";

export function TypeBadge({ type }: { type: string }) {
  return <span class={`badge type ${type}`}>{keyTypes[type]?.title ?? type}</span>;
}
