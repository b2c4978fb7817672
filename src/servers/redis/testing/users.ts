/**
 * For tests: the shared users of a node, in memory.
 * @module
 */

import type { RowChange } from "../../../state/keyspace/stored-rows.ts";
import type { SharedUsers } from "../../../stored-settings/rows.ts";

export class FakeUsers implements SharedUsers {
  readonly all = new Map<string, string>();
  onChange: (name: string) => void = () => {};

  change(changes: readonly RowChange[]): Promise<boolean> {
    const fits = changes.every(({ name, from }) => (this.all.get(name) ?? "") === from);
    if (!fits) return Promise.resolve(false);
    for (const { name, to } of changes) {
      if (to === "") this.all.delete(name);
      else this.all.set(name, to);
      this.onChange(name);
    }
    return Promise.resolve(true);
  }
}
