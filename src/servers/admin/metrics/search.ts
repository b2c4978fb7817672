/**
 * Search metrics. Each node reports its own indexes. No label contains the name of an index.
 * @module
 */
import type { SearchMetrics } from "../../../replica/api/api.ts";
import { type Family, gauge, sample } from "./family.ts";

const total = (name: string, help: string, figure: keyof SearchMetrics): Family =>
  gauge(name, help, ({ node }) => node.search[figure]);

export const searchFamilies: readonly Family[] = [
  gauge("strongroom_search_indexes", "Search indexes", ({ node: { search } }) => [
    sample({ state: "ready" }, search.ready),
    sample({ state: "building" }, search.building),
    sample({ state: "discarded" }, search.discarded),
    sample({ state: "suspended" }, search.suspended),
  ]),
  total("strongroom_search_documents", "Documents in all search indexes", "documents"),
  total("strongroom_search_failed_documents", "Documents that cannot be indexed", "failures"),
  total("strongroom_search_backlog_keys", "Changed keys that are not indexed yet", "backlog"),
  total("strongroom_search_cursors", "Open cursors of FT.AGGREGATE", "cursors"),
  total("strongroom_search_memory_bytes", "Memory of the search indexes and cursors", "bytes"),
  total("strongroom_search_memory_limit_bytes", "The value of search-bytes-max", "bytesMax"),
];
