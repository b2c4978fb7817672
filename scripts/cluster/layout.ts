/**
 * Decides which etcd holds each group's log. The choice is saved with the data, because a group
 * that is started with another etcd waits for a recovery. So a later start with more groups or
 * etcds places only the new groups.
 * @module
 */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ClusterOptions } from "./options.ts";

export interface Layout {
  /** `--groups` at the first start. The nodes must get the same number at every start. */
  readonly firstGroups: number;
  /** By group: the number of its home, counted from 1, or 0 for the directory's etcd. */
  readonly homeOf: readonly number[];
}

type Wanted = Pick<ClusterOptions, "groups" | "etcds">;

/** Gives each new group a new etcd until `etcds` of them hold logs, and then the least used one. */
export function extendLayout({ firstGroups, homeOf: saved }: Layout, wanted: Wanted): Layout {
  const homeOf = [...saved];
  const groupsIn = (home: number): number => homeOf.filter((one) => one === home).length;
  while (homeOf.length < wanted.groups) {
    const used = [...new Set(homeOf)].sort((one, other) => groupsIn(one) - groupsIn(other));
    const isNew = wanted.etcds > 1 && used.length < wanted.etcds;
    homeOf.push(isNew ? Math.max(0, ...used) + 1 : (used[0] ?? 0));
  }
  return { firstGroups, homeOf };
}

export function chooseLayout(options: ClusterOptions): Layout {
  const path = join(options.dataDir, "layout.json");
  const saved: Layout = existsSync(path)
    ? JSON.parse(readFileSync(path, "utf8"))
    : { firstGroups: options.groups, homeOf: [] };
  const layout = extendLayout(saved, options);
  writeFileSync(path, `${JSON.stringify(layout)}\n`);
  return layout;
}
