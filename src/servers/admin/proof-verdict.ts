/**
 * What a proof means, in the words that both `keys proof` and the console use.
 * @module
 */

interface Counted {
  readonly clean: boolean;
  readonly counted: readonly { readonly surface: string; readonly count: number }[];
  readonly unchecked: readonly string[];
}

const heldByBackup =
  "the backup holds the key: retire it, then wait for --backup-keep or run `strongroom backup " +
  "prune --before now`; `backup list` shows whether other timelines are still in use; old " +
  "object versions need a lifecycle rule on the bucket";

/** @returns the verdict, followed by its remedy and by the places that it does not cover. */
export function verdictOf({ clean, counted, unchecked }: Counted): string[] {
  const isInBackup = counted.some(({ surface, count }) => surface.endsWith("backup") && count > 0);
  return [
    clean
      ? "CLEAN: no data is encrypted under the key"
      : "NOT CLEAN: data is still encrypted under the key",
    ...(isInBackup ? [heldByBackup] : []),
    ...unchecked.map((place) => `not checked: ${place}`),
  ];
}
