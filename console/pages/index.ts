/**
 * The pages, in the order of the navigation.
 * @module
 */
import type { ComponentType } from "preact";
import type { IconName } from "../ui/icon.tsx";
import { Activity } from "./activity/activity.tsx";
import { Analysis } from "./analysis/analysis.tsx";
import { Backups } from "./backups/backups.tsx";
import { Cluster } from "./cluster/cluster.tsx";
import { Data } from "./data/data.tsx";
import { Encryption } from "./encryption/encryption.tsx";
import { Overview } from "./overview/overview.tsx";
import { Queues } from "./queues/queues.tsx";
import { Search } from "./search/search.tsx";

export interface PageEntry {
  /** The page's address is `#/NAME`. */
  readonly name: string;
  readonly title: string;
  readonly icon: IconName;
  /** Without this permission, the shell shows an explanation or the ACL login form. */
  readonly needs: "status" | "user" | null;
  readonly view: ComponentType;
}

export const pages: readonly PageEntry[] = [
  { name: "overview", title: "Overview", icon: "overview", needs: "status", view: Overview },
  { name: "cluster", title: "Cluster", icon: "cluster", needs: "status", view: Cluster },
  { name: "encryption", title: "Encryption", icon: "lock", needs: "status", view: Encryption },
  { name: "backups", title: "Backups", icon: "history", needs: "status", view: Backups },
  { name: "data", title: "Data", icon: "data", needs: "user", view: Data },
  { name: "search", title: "Search", icon: "search", needs: "user", view: Search },
  { name: "analysis", title: "Analysis", icon: "chart", needs: "user", view: Analysis },
  { name: "queues", title: "Queues", icon: "queue", needs: null, view: Queues },
  { name: "activity", title: "Activity", icon: "list", needs: null, view: Activity },
];
