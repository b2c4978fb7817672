/**
 * Parses the options of FT.SEARCH.
 * @module
 */

import { bytesOfStep, type Projection } from "../../search/aggregation/steps.ts";
import type { SortOrder } from "../../search/query/results.ts";
import { requireCompilable } from "../../search/schema/compiled-memory.ts";
import type { ArgumentReader } from "./arguments.ts";
import { QueryRequest, refusedOptions } from "./query-request.ts";

const flags = ["NOCONTENT", "WITHSCORES", "WITHPAYLOADS", "WITHSORTKEYS"] as const;

export class SearchOptions {
  readonly request: QueryRequest;
  readonly flags = new Set<(typeof flags)[number]>();
  /** Null returns whole documents. */
  returned: Projection[] | null = null;
  order: SortOrder | null = null;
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
