/**
 * The path at which the console is served: `/`, or the path of `--admin-url`.
 * @module
 */

/** Ends with `/`. The node writes it into the page's reference to this script. */
export const rootPath = new URL(".", import.meta.url).pathname;

/**
 * Calls are relative to the page's path, so a page that was opened at `/db` is redirected to
 * `/db/`.
 */
export function enterRoot(): void {
  if (!location.pathname.startsWith(rootPath))
    history.replaceState(null, "", `${rootPath}${location.search}${location.hash}`);
}
