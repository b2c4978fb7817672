/**
 * Pages for GET requests: metrics for Prometheus, and health checks. They contain no key names,
 * values or secrets.
 * @module
 */

export interface Page {
  readonly status: number;
  readonly type: string;
  readonly text: string;
}

/** Path → renderer of the page. */
export type Pages = Readonly<Record<string, () => Promise<Page>>>;

/** The renderer of a path; null if there is no such page. */
export function pageOf(pages: Pages, path: string): ((method: string) => Promise<Page>) | null {
  const write = Object.hasOwn(pages, path) ? pages[path] : undefined;
  if (write === undefined) return null;
  return async (method) => {
    if (method === "GET" || method === "HEAD") return write();
    return { status: 405, type: "text/plain; charset=utf-8", text: "use GET\n" };
  };
}
