/**
 * Parses the options of FT.SEARCH.
 * @module
 */

import { bytesOfStep, type Projection } from "../../search/aggregation/steps.ts";
import type { HighlightOptions } from "../../search/query/highlighter.ts";
import type { SortOrder } from "../../search/query/results.ts";
import { requireCompilable } from "../../search/schema/compiled-memory.ts";
import { searchLimits } from "../../search/schema/definition.ts";
import type { ArgumentReader } from "./arguments.ts";
import { QueryRequest, refusedOptions } from "./query-request.ts";

const flags = ["NOCONTENT", "WITHSCORES", "WITHPAYLOADS", "WITHSORTKEYS"] as const;

function parseScope(reader: ArgumentReader): Set<string> {
  return new Set(reader.take("FIELDS") ? reader.list("FIELDS", searchLimits.fieldsMax) : []);
}

function parseHighlight(reader: ArgumentReader): HighlightOptions["highlight"] {
  const fields = parseScope(reader);
  if (!reader.take("TAGS")) return { fields, tags: ["<b>", "</b>"] };
  return { fields, tags: [reader.text("TAGS"), reader.text("TAGS")] };
}

function parseSummary(reader: ArgumentReader): HighlightOptions["summary"] {
  const fields = parseScope(reader);
  const summary = { fields, fragmentsMax: 3, contextWords: 20, separator: "... " };
  for (;;) {
    if (reader.take("FRAGS")) summary.fragmentsMax = reader.integer("FRAGS");
    else if (reader.take("LEN")) summary.contextWords = reader.integer("LEN");
    else if (reader.take("SEPARATOR")) summary.separator = reader.text("SEPARATOR");
    else return summary;
  }
}

export class SearchOptions {
  readonly request: QueryRequest;
  readonly flags = new Set<(typeof flags)[number]>();
  /** Null returns whole documents. */
  returned: Projection[] | null = null;
  order: SortOrder | null = null;
  highlight: HighlightOptions["highlight"] = null;
  summary: HighlightOptions["summary"] = null;
  offset = 0;
  count = 10;

  constructor(reader: ArgumentReader) {
    this.request = new QueryRequest(reader);
    while (reader.hasMore) if (!this.request.parseOption(reader)) this.parseOption(reader);
    if (this.returned?.length === 0) this.flags.add("NOCONTENT");
    requireCompilable(bytesOfStep({ kind: "load", projections: this.returned ?? "all" }));
  }

  private parseOption(reader: ArgumentReader): void {
    const flag = reader.takeOneOf(flags);
    if (flag !== undefined) this.flags.add(flag);
    else if (reader.take("RETURN")) this.returned = reader.projections("RETURN");
    else if (reader.take("HIGHLIGHT")) this.highlight = parseHighlight(reader);
    else if (reader.take("SUMMARIZE")) this.summary = parseSummary(reader);
    else if (reader.take("FILTER")) this.request.parseFilter(reader, "FILTER", 2);
    else if (reader.take("GEOFILTER")) this.request.parseFilter(reader, "GEOFILTER", 4);
    else if (reader.take("LIMIT")) {
      this.offset = reader.integer("LIMIT");
      this.count = reader.integer("LIMIT");
    } else if (reader.take("SORTBY")) {
      const name = reader.name("SORTBY").replace(/^@/, "");
      this.order = { name, isDescending: reader.takeOneOf(["ASC", "DESC"]) === "DESC" };
    } else throw reader.unexpected(refusedOptions);
  }
}
