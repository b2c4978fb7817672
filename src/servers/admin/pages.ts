/**
 * Pages for GET requests: metrics for Prometheus, and health checks. They contain no key names,
 * values or secrets.
 * @module
 */
import type { ServerResponse } from "node:http";
import type { AdminResponse } from "./http-server.ts";

export interface Page {
  readonly status: number;
  readonly type: string;
  readonly text: string | Buffer;
  readonly headers?: Readonly<Record<string, string>>;
}

/** The renderer of each page, by path. */
export type Pages = Readonly<Record<string, () => Promise<Page>>>;

/** The renderer for a path, or null if there is no such page. */
export function pageOf(pages: Pages, path: string): ((method: string) => Promise<Page>) | null {
  const write = Object.hasOwn(pages, path) ? pages[path] : undefined;
  if (write === undefined) return null;
  return async (method) => {
    if (method === "GET" || method === "HEAD") return write();
    return { status: 405, type: "text/plain; charset=utf-8", text: "use GET\n" };
  };
}

export function sendPage(response: AdminResponse, page: Page): void {
  const { status, type, text } = page;
  const length = Buffer.byteLength(text);
  const headers = { "content-type": type, "content-length": length, "cache-control": "no-store" };
  (response as ServerResponse).writeHead(status, { ...headers, ...page.headers });
  response.end(text);
}
