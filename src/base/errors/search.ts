/**
 * Error codes for search indexes and queries.
 * @module
 */
import type { ErrorRow } from "./row.ts";

export const searchErrors = {
  SEARCH_INDEX_LOADING: {
    retryable: true,
    what: "the search index is still being built, or is catching up with recent writes",
    kept: "the documents are safe, and no partial result was returned",
    todo: "try again shortly; FT.INFO shows the progress of an index that FT.CREATE has defined",
  },
  SEARCH_INDEX_DISCARDED: {
    retryable: false,
    what: "this node has discarded a search index, because the indexes exceed `search-bytes-max`",
    kept: "the documents and the definition of the index are safe",
    todo: "raise `search-bytes-max` or drop an index; the node then builds the index again",
  },
  SEARCH_INDEX_SUSPENDED: {
    retryable: false,
    what: "this node has suspended a search index",
    kept: "the documents and the definition of the index are safe, and writes continue",
    todo:
      "FT.INFO shows whether an index is suspended; drop it with FT.DROPINDEX, or remove the " +
      "cause and resume it with ACL UNBLOCK",
  },
  SEARCH_INDEXING_OFF: {
    retryable: false,
    what: "this node builds no search indexes, because it runs with `--search-indexing off`",
    kept: "the documents and the definitions of the indexes are safe, and writes continue",
    todo: "drop any harmful index with FT.DROPINDEX, and restart the node without that option",
  },
  SEARCH_MEMORY_FULL: {
    retryable: false,
    what: "the search indexes and their cursors are close to `search-bytes-max`",
    kept: "this command changed nothing, and deletes and queries without a cursor still work",
    todo: "delete indexed keys, drop an index, close cursors, or raise `search-bytes-max`",
  },
  SEARCH_CATALOG_FULL: {
    retryable: false,
    what: "the index definitions would exceed their share of `search-bytes-max`",
    kept: "nothing was changed, and the existing indexes still work",
    todo: "drop an index, use fewer fields, or raise `search-bytes-max` if it is below 1 GiB",
  },
  SEARCH_TOO_COMPLEX: {
    retryable: false,
    what: "the query, aggregation or index definition needs more than 16 MiB to be compiled",
    kept: "nothing was changed, and the documents are safe",
    todo: "use fewer or shorter clauses, expressions and JSON paths",
  },
  SEARCH_OVERLOADED: {
    retryable: true,
    what: "the node receives more vector queries than it can answer",
    kept: "nothing was changed, and no partial result was returned",
    todo: "retry later, send fewer queries at a time, or use an HNSW field instead of a FLAT one",
  },
  SEARCH_TIMED_OUT: {
    retryable: false,
    what: "the query needs more work than its timeout allows",
    kept: "nothing was changed, and no partial result was returned",
    todo: "narrow the query, request fewer results, or raise TIMEOUT or `search-timeout`",
  },
  SEARCH_GROUP_UNAVAILABLE: {
    retryable: true,
    what: "a search command needs every group of the cluster, but one of them has not answered",
    kept: "no partial result was returned, and no definition was changed",
    todo: "try again; if it keeps failing, `strongroom cluster doctor` shows which group is down",
  },
  SEARCH_GROUPS_DIFFER: {
    retryable: true,
    what: "the groups disagree about the search index, or about the owners of the hash slots",
    kept: "no partial result was returned, and no definition was changed",
    todo: "try again; if it keeps failing, run `strongroom cluster doctor`",
  },
  SEARCH_CHANGE_UNCONFIRMED: {
    retryable: true,
    what: "not every group has confirmed the change to the search index",
    kept: "if the change was made, the next search command copies it to the remaining groups",
    todo: "repeat the command; if the change was already made, its error says so",
  },
  SEARCH_RESULT_TOO_LARGE: {
    retryable: false,
    what: "the groups would have to send too much data to answer this query",
    kept: "nothing was changed, and no partial result was returned",
    todo: "request fewer results or fields, or read them in pages with FT.AGGREGATE WITHCURSOR",
  },
} as const satisfies Record<string, ErrorRow>;
